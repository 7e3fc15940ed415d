import {
  ACTIVITY_REFRESH_MS,
  type ActivityCondition,
  type ActivityReport,
} from "../../../cluster/resources/node-activity-report.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { withNodeConnection, type ObservingContext } from "../../../engine/context.ts";
import type { SupervisorTask } from "../../../engine/supervisor-task.ts";
import { ConnectionPool } from "../../../redis/connection-pool.ts";
import { estimateClientTables } from "../../../redis/memory-overhead.ts";
import type { RedisConnection } from "../../../redis/connection.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import { MASTER_ACTIVITY_RECORD } from "../../../state/state-records.ts";
import { ACTIVITY_TIMEOUT_MS, ActivityMeter } from "./activity-meter.ts";
import { canDelayClients, extendStreaks, listConditions, NO_STREAKS } from "./activity-policy.ts";

const SAMPLE_INTERVAL_MS = 3_500;
/** How much of the interval is spent probing while the master has work, in ms. Otherwise one probe is enough. */
const PROBE_MS = 3_000;
/** The shortest time between two writes of the record, in ms. Each one runs `CLIENT LIST` and may update a ConfigMap. */
const MIN_WRITE_INTERVAL_MS = 7_000;

/**
 * Samples the master, and records a report while it is overloaded, close to `maxclients` or has large client buffers.
 *
 * The task keeps a connection of its own. It is open before the master reaches `maxclients`, and a slow or huge
 * `CLIENT LIST` reply on it cannot disturb an observation.
 */
export class MasterActivityTask implements SupervisorTask {
  readonly name = "master-activity";
  readonly timeoutMs = 5 * ACTIVITY_TIMEOUT_MS;
  private pool = new ConnectionPool();
  private meter: ActivityMeter | null = null;
  private streaks = NO_STREAKS;
  private probeMs = 0;
  private sampledAt = -Infinity;
  private written: { key: string; at: number } | null = null;

  /** @param onSample receives every sample, without clients, or null if the master could not be measured */
  constructor(
    private readonly ctx: ObservingContext,
    private readonly onSample: (report: ActivityReport | null) => void,
  ) {}

  async run({ master }: Snapshot, signal: AbortSignal): Promise<void> {
    const node = master?.node;
    if (node == null) return this.onSample(null);
    if (this.meter?.node !== node) {
      this.pool.close();
      [this.pool, this.meter] = [new ConnectionPool(), new ActivityMeter(node, this.ctx.clock)];
      [this.streaks, this.probeMs] = [NO_STREAKS, PROBE_MS]; // the first sample covers only its probes
    }
    const { meter, ctx } = this;
    if (ctx.clock.monotonic() - this.sampledAt < SAMPLE_INTERVAL_MS - this.probeMs) return;
    try {
      const use = (redis: RedisConnection) =>
        this.sample(meter, redis, signal).catch((error: unknown) => {
          if (error instanceof RedisError && error.kind === "timeout") this.pool.markUnresponsive(redis);
          if (error instanceof RedisError && error.kind === "auth") this.pool.drop(redis);
          throw error;
        });
      await withNodeConnection({ ...ctx, connections: this.pool }, node, use);
    } catch (error) {
      // Other findings report a master that does not reply.
      if (!(error instanceof RedisError)) throw error;
      this.onSample(null);
    } finally {
      this.sampledAt = ctx.clock.monotonic();
    }
  }

  close(): void {
    this.pool.close();
  }

  private async sample(meter: ActivityMeter, redis: RedisConnection, signal: AbortSignal): Promise<void> {
    const report = await meter.measure(redis, this.probeMs);
    this.onSample(report);
    this.streaks = report === null ? NO_STREAKS : extendStreaks(this.streaks, report);
    if (report === null) return;
    this.probeMs = canDelayClients(report) ? PROBE_MS : 0;
    const tables = Object.values(estimateClientTables((name) => meter.getMetric(name)));
    const conditions = listConditions(this.streaks, report, {
      bufferBytes: tables.reduce((sum, bytes) => sum + bytes, meter.getMetric("mem_clients_normal")),
      maxBytes: meter.getMetric("maxmemory"),
    });
    // A normal sample does not describe the overload that it may be ending.
    if (conditions.some((each) => (each === "busy" || each === "latency") && this.streaks[each].misses > 0))
      return;
    const key = getChangeKey(conditions, report);
    if (!this.isWriteDue(key)) return;
    const record =
      conditions.length === 0 ? null : { conditions, report: await meter.addClients(redis, report) };
    const { store } = this.ctx.runtime;
    if (signal.aborted) return;
    if (record !== null || (await store.read(MASTER_ACTIVITY_RECORD)) !== null)
      await store.write(MASTER_ACTIVITY_RECORD, record, { synced: false });
    this.written = { key, at: this.ctx.clock.monotonic() };
  }

  private isWriteDue(key: string): boolean {
    if (this.written === null) return true;
    const ageMs = this.ctx.clock.monotonic() - this.written.at;
    if (key === this.written.key) return key !== "" && ageMs >= ACTIVITY_REFRESH_MS;
    return this.written.key === "" || ageMs >= MIN_WRITE_INTERVAL_MS;
  }
}

/** Returns a text that changes when the record should be renewed early. It is empty if there is nothing to record. */
function getChangeKey(conditions: readonly ActivityCondition[], report: ActivityReport): string {
  const isFull = report.maxClients !== null && report.clients >= report.maxClients;
  return conditions.length === 0 ? "" : [report.node, ...conditions, isFull].join(" ");
}
