import { describeError } from "../base/errors.ts";
import type { WriteAvailability } from "../cluster/availability/availability.ts";
import type { EndpointAvailability } from "../cluster/availability/endpoint-availability.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { ConnectionPool } from "../redis/connection-pool.ts";
import type { ObservingContext } from "./context.ts";
import { probeEndpoints } from "./probe-availability.ts";

/** New connections cost far more CPU time than a write on an open one. */
export const ENDPOINT_INTERVAL_MS = 5_000;
/** The age (ms) at which a result no longer counts. */
const MAX_RESULT_AGE_MS = 15_000;

/** Probes the clients' addresses in the background, so that a hung one never delays the answer about the master. */
export class EndpointWatcher {
  private readonly pool = new ConnectionPool();
  private probing: Promise<unknown> | null = null;
  private last: { at: number; node: string | null; endpoints: EndpointAvailability[] } | null = null;
  /** When the master last failed a write (monotonic ms). That may be why an earlier probe failed. */
  private failedAt = -Infinity;

  constructor(
    private readonly ctx: ObservingContext,
    private readonly probe = probeEndpoints,
  ) {}

  /** Starts a probe if one is due, and returns the latest results for the master of `writes`, if there are any. */
  poll(snapshot: Snapshot, writes: WriteAvailability): EndpointAvailability[] {
    const { last, ctx, pool } = this;
    const at = ctx.clock.monotonic();
    if (writes.ok === false) {
      this.failedAt = at;
      return [];
    }
    const isValid = last?.node === writes.node && last.at > this.failedAt && at - last.at < MAX_RESULT_AGE_MS;
    if (this.probing === null && (!isValid || at - last.at >= ENDPOINT_INTERVAL_MS)) {
      this.probing = this.probe({ ...ctx, pool }, snapshot, writes)
        .then((endpoints) => (this.last = { at, node: writes.node, endpoints }))
        .catch((error: unknown) =>
          ctx.report(`could not probe the clients' addresses: ${describeError(error)}`),
        )
        .finally(() => (this.probing = null));
    }
    return isValid ? last.endpoints : [];
  }

  /** Like `poll`, but waits for the probe if none has run recently. Use it if calls can be far apart. */
  async query(snapshot: Snapshot, writes: WriteAvailability): Promise<EndpointAvailability[]> {
    const endpoints = this.poll(snapshot, writes);
    const usedAt = Math.max(this.failedAt, this.last?.at ?? -Infinity);
    if (this.ctx.clock.monotonic() - usedAt < MAX_RESULT_AGE_MS) return endpoints;
    await this.probing;
    return this.poll(snapshot, writes);
  }

  close(): void {
    this.pool.close();
  }
}
