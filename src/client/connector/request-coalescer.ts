import { isDeepStrictEqual } from "node:util";

/**
 * Coalesces identical concurrent requests in this process into one. During a failover, all clients query at
 * once, which could exhaust the connection slots of a Sentinel or the new master.
 */
export class RequestCoalescer<Query, Result> {
  private readonly inFlight = new Set<{ query: Query; result: Promise<Result> }>();

  /**
   * @param mode `same-tick` shares a result only within one event loop iteration, so no caller gets a result
   *   that predates its request; `in-flight` shares it until the request settles
   */
  constructor(
    private readonly execute: (query: Query) => Promise<Result>,
    private readonly mode: "same-tick" | "in-flight",
  ) {}

  request(query: Query): Promise<Result> {
    for (const pending of this.inFlight) if (isDeepStrictEqual(pending.query, query)) return pending.result;
    const entry = { query, result: this.execute(query) };
    this.inFlight.add(entry);
    const forget = () => void this.inFlight.delete(entry);
    if (this.mode === "same-tick") setImmediate(forget);
    else entry.result.then(forget, forget);
    return entry.result;
  }
}
