import { describeError, VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { getCurrentActivity, type ActivityReport } from "../../../cluster/resources/node-activity-report.ts";
import type { NodeId } from "../../../config/topology.ts";
import { withNodeConnection, type ObservingContext } from "../../../engine/context.ts";
import type { RedisConnection } from "../../../redis/connection.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import { MASTER_ACTIVITY_RECORD } from "../../../state/state-records.ts";
import { ACTIVITY_TIMEOUT_MS, ActivityMeter } from "./activity-meter.ts";

const FIRST_PROBE_MS = 1_000;
const LATER_PROBE_MS = 300;
/** An average over a longer interval would hide an overload that has just begun (ms). */
const MAX_INTERVAL_MS = 15_000;

/** Samples a node's activity for the CLI and the console. It keeps no connection between calls. */
export class ActivitySampler {
  private meter: ActivityMeter | null = null;
  private measuredAt = -Infinity;

  constructor(private readonly ctx: ObservingContext) {}

  /**
   * Reports the interval since the previous call. Without a recent call for that node, it measures for about a second. If
   * the node refuses the connection or does not reply, returns the supervisor's report, with `source: "supervisor"`.
   *
   * @throws {VedetteError} if the supervisor has no current report either
   */
  async sample(node: NodeId): Promise<ActivityReport> {
    const { ctx } = this;
    try {
      return await withNodeConnection(ctx, node, (redis) => this.measure(node, redis), ACTIVITY_TIMEOUT_MS);
    } catch (error) {
      if (!(error instanceof RedisError)) throw error;
      const recorded = await ctx.runtime.store.read(MASTER_ACTIVITY_RECORD);
      const current = getCurrentActivity({ masterActivity: recorded, observedAt: ctx.clock.now() }, node);
      if (current !== null) return { ...current.report, source: "supervisor" };
      throw new VedetteError(`measuring the activity of ${node}: ${describeError(error)}`, {
        next: advise`run ${vedette`status`} to check the node and the supervisor`,
      });
    }
  }

  private async measure(node: NodeId, redis: RedisConnection): Promise<ActivityReport> {
    const isFirst =
      this.meter?.node !== node || this.ctx.clock.monotonic() - this.measuredAt > MAX_INTERVAL_MS;
    const meter = (this.meter = (isFirst ? null : this.meter) ?? new ActivityMeter(node, this.ctx.clock));
    const report =
      (await meter.measure(redis, isFirst ? FIRST_PROBE_MS : LATER_PROBE_MS)) ??
      (await meter.measure(redis, FIRST_PROBE_MS));
    if (report === null)
      throw new VedetteError(`measuring the activity of ${node}: its clock did not advance`);
    this.measuredAt = this.ctx.clock.monotonic();
    return meter.addClients(redis, report);
  }
}
