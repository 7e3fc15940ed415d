import { isDeepStrictEqual } from "node:util";

/**
 * Lets those in this process who ask the same thing at the same time share one answer: a failover makes all clients ask at
 * once, which would fill a Sentinel or the new master.
 */
export class RequestCoalescer<Query, Result> {
  private readonly inFlight = new Set<{ query: Query; result: Promise<Result> }>();

  /**
   * @param shared `at-once`: by those who ask in the same moment, so that nobody gets an answer that was given before the
   * question; `under-way`: by whoever asks until it is there
   */
  constructor(
    private readonly execute: (query: Query) => Promise<Result>,
    private readonly mode: "at-once" | "under-way",
  ) {}

  request(query: Query): Promise<Result> {
    for (const pending of this.inFlight) if (isDeepStrictEqual(pending.query, query)) return pending.result;
    const entry = { query, result: this.execute(query) };
    this.inFlight.add(entry);
    const forget = () => void this.inFlight.delete(entry);
    if (this.mode === "at-once") setImmediate(forget);
    else entry.result.then(forget, forget);
    return entry.result;
  }
}
