import type { Snapshot } from "../cluster/snapshot.ts";
import type { Topology } from "../topology/model.ts";
import type { ManagedRuntime } from "./open-runtime.ts";
import { runDetachedCliCommand } from "./steward-child.ts";
import { ARCHIVE_RECORD } from "../runtimes/notes.ts";
import { BackgroundTask } from "../steward/chore.ts";

/** Adds to the archive at its interval, in a process of its own that goes on should the steward end. */
export class ArchiveTask {
  private readonly archiveJob = new BackgroundTask((reason) =>
    this.log(`could not add to the archive: ${reason}`),
  );
  /** Wall clock ms of the last time that one was begun. */
  private lastStartedAt = 0;
  /** Told once, however long it lasts. */
  private lastFailure: string | null = null;

  constructor(
    private readonly topology: Topology,
    private readonly runtime: ManagedRuntime,
    private readonly log: (line: string) => void,
  ) {}

  onObservation({ observedAt, archive }: Snapshot): void {
    if (this.archiveJob.isRunning) return;
    const { pointInTime, archiveEveryMs } = this.topology.backup;
    if (pointInTime ? observedAt - this.lastStartedAt < archiveEveryMs : !archive) return;
    this.lastStartedAt = observedAt;
    void this.archiveJob.run(() => (pointInTime ? this.archive() : this.disableArchive()));
  }

  private async archive(): Promise<void> {
    const logFile = `${this.runtime.paths.logs}/archive.log`;
    const failure = await runDetachedCliCommand(this.topology, logFile, "backup", "archive");
    if (failure !== this.lastFailure)
      this.log(failure === null ? "the archive grows again" : `the archive: ${failure}`);
    this.lastFailure = failure;
  }

  /** Nobody wants an archive any more: what we held would stay on the nodes' disks. */
  private async disableArchive(): Promise<void> {
    for (const { id } of this.topology.redis.nodes)
      await this.runtime.data.unpinFiles(id, "archive", null).catch(() => {});
    await this.runtime.store.write(ARCHIVE_RECORD, null);
  }
}
