import type { Snapshot } from "../cluster/snapshot.ts";
import type { Topology } from "../topology/model.ts";
import type { OwnRuntime } from "./open-runtime.ts";
import { runVedette } from "./steward-child.ts";
import { ARCHIVE } from "../runtimes/notes.ts";
import { Chore } from "../steward/chore.ts";

/** Adds to the archive at its interval, in a process of its own that goes on should the steward end. */
export class StewardArchive {
  private readonly adding = new Chore((why) => this.log(`could not add to the archive: ${why}`));
  /** Wall clock ms of the last time that one was begun. */
  private begun = 0;
  /** Told once, however long it lasts. */
  private told: string | null = null;

  constructor(
    private readonly topology: Topology,
    private readonly runtime: OwnRuntime,
    private readonly log: (line: string) => void,
  ) {}

  looked({ observedAt, archive }: Snapshot): void {
    if (this.adding.isUnderWay) return;
    const { pointInTime, archiveEveryMs } = this.topology.backup;
    if (pointInTime ? observedAt - this.begun < archiveEveryMs : !archive) return;
    this.begun = observedAt;
    void this.adding.run(() => (pointInTime ? this.archive() : this.leaveOff()));
  }

  private async archive(): Promise<void> {
    const log = `${this.runtime.paths.logs}/archive.log`;
    const failed = await runVedette(this.topology, log, "backup", "archive");
    if (failed !== this.told)
      this.log(failed === null ? "the archive grows again" : `the archive: ${failed}`);
    this.told = failed;
  }

  /** Nobody wants an archive any more: what we held would stay on the nodes' disks. */
  private async leaveOff(): Promise<void> {
    for (const { id } of this.topology.redis.nodes)
      await this.runtime.data.release(id, "archive", null).catch(() => {});
    await this.runtime.store.write(ARCHIVE, null);
  }
}
