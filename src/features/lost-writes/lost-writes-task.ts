import type { Snapshot } from "../../cluster/snapshot.ts";
import { runDetachedCliCommand } from "../../engine/cli-subprocess.ts";
import type { Context } from "../../engine/context.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import type { SupervisableRuntime } from "../../runtimes/runtime.ts";
import { findDueWork, hasWork } from "./collect-lost-writes.ts";
import { EVIDENCE_WAIT_MS } from "./failover-evidence.ts";
import { hasElapsed } from "../../base/time-window.ts";

/** The delay before a retry after a failure, in ms. */
const RETRY_DELAY_MS = 30_000;
/** How long to look for work after a change of roles, in ms. Evidence and files arrive late. */
const SETTLE_MS = 2 * EVIDENCE_WAIT_MS + 5_000;
/** How often to look for work otherwise, in ms. Listing a node's files runs a command in its container. */
const IDLE_INTERVAL_MS = 10 * 60_000;

/**
 * A supervisor task that runs `vedette lost-writes` when a failover can be checked. Uses a separate process, because
 * there may be gigabytes to read and the supervisor must stay ready for the next failover.
 */
export class LostWritesExtractionTask implements SupervisorTask {
  readonly name = "lost-writes-extraction";
  readonly timeoutMs = 3_600_000;
  private roles = "";
  private activeUntil = 0;
  private lastRunAt = 0;
  private failedAt: number | null = null;

  constructor(
    private readonly ctx: Context,
    private readonly runtime: SupervisableRuntime,
    private readonly runCommand: typeof runDetachedCliCommand = runDetachedCliCommand,
  ) {}

  async run(snapshot: Snapshot): Promise<void> {
    const { observedAt: now, epoch, master, nodes, operation } = snapshot;
    if (this.failedAt !== null && !hasElapsed(this.failedAt, RETRY_DELAY_MS, now)) return;
    // The old master's safety copy appears when the AOF rewrite after its resync ends.
    const states = nodes.map((each) => [each.role, each.link, each.runId, each.persistence?.firstAofPending]);
    const roles = JSON.stringify([epoch, master?.node, operation?.kind, states, snapshot.scriptProblems]);
    if (roles !== this.roles) [this.roles, this.activeUntil] = [roles, now + SETTLE_MS];
    this.activeUntil = Math.min(this.activeUntil, now + SETTLE_MS); // the clock may have been set back
    // The last run starts after `activeUntil`, however long a busy host delays it.
    if (this.lastRunAt > this.activeUntil && !hasElapsed(this.lastRunAt, IDLE_INTERVAL_MS, now)) return;
    this.failedAt = now;
    if (hasWork(await findDueWork(this.ctx, snapshot))) {
      const logFile = `${this.runtime.paths.logs}/lost-writes.log`;
      const failure = await this.runCommand(this.ctx.topology, logFile, "lost-writes");
      if (failure !== null) throw new Error(failure);
    } else this.lastRunAt = now;
    this.failedAt = null;
  }
}
