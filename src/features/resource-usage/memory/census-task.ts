import { describeError } from "../../../base/errors.ts";
import { HOUR_MS } from "../../../base/units.ts";
import { forecastMsUntilFull, getMasterMemory } from "../../../cluster/resources/memory-usage.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { ObservingContext } from "../../../engine/context.ts";
import { ErrorDeduplicator, type SupervisorTask } from "../../../engine/supervisor-task.ts";
import { findCensusObstacle, isCensusDue, selectCensusReplica, type CensusAttempt } from "./census-policy.ts";
import { takeCensus } from "./take-census.ts";

/** Takes a paced key census on a replica whenever one is due. It never uses the master. */
export class KeyCensusTask implements SupervisorTask {
  readonly name = "key-census";
  readonly timeoutMs = 6 * HOUR_MS;
  private latest: Snapshot | null = null;
  private attempt: CensusAttempt | null = null;
  private readonly failures: ErrorDeduplicator;

  constructor(private readonly ctx: ObservingContext) {
    this.failures = new ErrorDeduplicator((reason) => ctx.report(reason, { level: "warn" }));
  }

  observe(snapshot: Snapshot): void {
    this.latest = snapshot;
  }

  async run(snapshot: Snapshot, signal: AbortSignal): Promise<void> {
    const { topology, clock } = this.ctx;
    const memory = getMasterMemory(snapshot);
    // An operation restarts nodes or replaces their data. A drill expects the supervisor to work as usual.
    if (memory === null || (snapshot.operation?.kind ?? "drill") !== "drill") return;
    const node = isCensusDue(topology, snapshot, this.attempt) ? selectCensusReplica(snapshot) : null;
    if (node === null) return;
    const isGrowing = forecastMsUntilFull(snapshot) !== null;
    this.attempt = await takeCensus(
      this.ctx,
      node,
      { memory, isGrowing },
      {
        mayRunOnMaster: false,
        onStep: async ({ stepMs }) => {
          // The pause is as long as the step, so a slow replica or host slows the census.
          await clock.sleep(stepMs, signal);
          return signal.aborted
            ? "the supervisor stopped"
            : findCensusObstacle(this.latest ?? snapshot, node);
        },
      },
    ).catch((error: unknown) => ({ time: clock.now(), durationMs: 0, stopReason: describeError(error) }));
    const { stopReason } = this.attempt;
    if (stopReason === null) this.failures.reset();
    else if (!signal.aborted) this.failures.reportOnce(`the key census on ${node} stopped: ${stopReason}`);
  }
}
