import type { Snapshot } from "../../cluster/snapshot.ts";
import type { Topology } from "../../config/topology.ts";
import { AOF_ARCHIVE_POSITION_RECORD } from "../../state/state-records.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import type { SupervisableRuntime } from "../../runtimes/runtime.ts";
import type { Reporter } from "../../base/reporter.ts";
import { hasElapsed } from "../../base/time-window.ts";
import { ArchiveWorkerProcess } from "./worker-process.ts";
import { getReplacement } from "../../cluster/recovery/takeover-status.ts";

/**
 * A supervisor task that runs the archiver at the configured interval, and whenever a node stops,
 * starts or changes its role. A restart rewrites a replica's AOF, so the archive must move on before all nodes have
 * restarted.
 */
export class PeriodicAofArchiver implements SupervisorTask {
  readonly name = "aof-archive";
  readonly timeoutMs = 3_600_000;
  /** When the last run started, in ms since the Unix epoch. */
  private lastStartedAt = 0;
  private isFailing = false;
  /** The master and each node's process and role, as they were last known. */
  private readonly states = new Map<string, string>();

  constructor(
    private readonly topology: Topology,
    private readonly runtime: SupervisableRuntime,
    private readonly log: Reporter,
    private readonly worker: Pick<ArchiveWorkerProcess, "run" | "close"> = new ArchiveWorkerProcess(
      topology,
      `${runtime.paths.logs}/archive.log`,
    ),
  ) {}

  async run(snapshot: Snapshot): Promise<void> {
    const { observedAt, archive } = snapshot;
    const { pointInTime, archiveIntervalMs } = this.topology.backup;
    const isDue = this.noteChanges(snapshot) || hasElapsed(this.lastStartedAt, archiveIntervalMs, observedAt);
    if (!isDue || !(pointInTime || archive) || getReplacement(snapshot) !== null) return;
    this.lastStartedAt = observedAt;
    await (pointInTime ? this.archive() : this.disableArchive());
  }

  close(): void {
    this.worker.close();
  }

  /** Returns true if the nodes have changed since the last call. A timeout is no change, because a new chain is expensive. */
  private noteChanges({ master, nodes, operation }: Snapshot): boolean {
    if (master === null || operation?.kind === "restore" || operation?.kind === "stop") return false;
    const before = JSON.stringify([...this.states]);
    this.states.set("", master.node ?? "");
    for (const { node, state, runId, role } of nodes)
      if (state === "up" || state === "down") this.states.set(node, `${runId} ${role}`);
    return JSON.stringify([...this.states]) !== before;
  }

  private async archive(): Promise<void> {
    const failure = await this.worker.run();
    // The task runner logs the reason, but not if it logged the same one recently.
    if ((failure !== null) !== this.isFailing)
      this.log(failure === null ? "AOF archiving has resumed" : "AOF archiving is failing", {
        level: failure === null ? "info" : "error",
        task: this.name,
      });
    this.isFailing = failure !== null;
    if (failure !== null) throw new Error(failure);
  }

  /**
   * Releases the files held for the archive after point-in-time recovery is disabled. The record stays until every
   * node has released them, so that a node that is down is not forgotten.
   */
  private async disableArchive(): Promise<void> {
    const { data, store } = this.runtime;
    const results = await Promise.allSettled(
      this.topology.redis.nodes.map(({ id }) => data.unpinFiles(id, "archive", null)),
    );
    if (results.every(({ status }) => status === "fulfilled"))
      await store.write(AOF_ARCHIVE_POSITION_RECORD, null);
  }
}
