import { buffer } from "node:stream/consumers";
import { isDeepStrictEqual } from "node:util";
import { isWritableMaster } from "../../../cluster/cluster-view.ts";
import type { KeptFiles } from "../../../cluster/maintenance-status.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { NodeId } from "../../../config/topology.ts";
import type { SupervisorTask } from "../../../engine/supervisor-task.ts";
import { getTaskHardLinkDir, type DataFile } from "../../../runtimes/interface/node-data.ts";
import type { Runtime } from "../../../runtimes/runtime.ts";
import { KEPT_FILES_RECORD } from "../../../state/state-records.ts";
import {
  hasNewerData,
  parseFilesDescription,
  type FilesDescription,
  type ServedFiles,
} from "./compare-files.ts";

const KEPT_DIR = getTaskHardLinkDir("unclean-stop");
/** The sets of kept files; see `keep_files` in assets/lib/kept-files.sh. */
const SET_NAMES = ["1", "2"];
const MAX_DESCRIPTION_BYTES = 1024;
/** How much of a kept AOF is searched for the master's last bytes. */
const AOF_SEARCH_BYTES = 8 * 1024 ** 2;
/** How often reported files are checked again, so that the finding ends once an operator has deleted them (ms). */
const RECHECK_INTERVAL_MS = 5_000;

/** The files with which a node became master, without having synced from another node first. */
interface MasterStart {
  node: NodeId;
  /** The name of the description. */
  name: string;
  /** Null if the description is damaged or incomplete. */
  files: ServedFiles | null;
}

/**
 * A supervisor task that decides about the files that nodes keep after an unclean stop. It deletes them if no master has
 * started with older data since, and otherwise records them for the finding `NEWER_DATA_KEPT`.
 *
 * It deletes nothing until every data node is up, because any of them may have been that master.
 */
export class KeptFilesMonitor implements SupervisorTask {
  readonly name = "kept-files";
  readonly timeoutMs = 60_000;
  /** The server processes at the last check. Only a start creates kept files. */
  private checked = { runIds: "", at: 0 };

  constructor(private readonly runtime: Pick<Runtime, "store" | "data">) {}

  async run({ nodes, master, operation, observedAt, keptFiles, restore }: Snapshot): Promise<void> {
    const running = nodes.filter(({ state }) => state === "up");
    const current = running.find((each) => each.node === master?.node && isWritableMaster(each));
    if (current === undefined || operation !== null) return;
    const runIds = running.map(({ runId }) => runId).join();
    const reported = keptFiles ?? [];
    const isRecheckDue = reported.length > 0 && Math.abs(observedAt - this.checked.at) >= RECHECK_INTERVAL_MS;
    if (runIds === this.checked.runIds && !isRecheckDue) return;

    const ids = running.map(({ node }) => node);
    const starts = await this.readMasterStarts(ids, current.node);
    const canDelete = ids.length === nodes.length && starts.every(({ files }) => files !== null);
    const newer = reported.filter(({ node }) => !ids.includes(node));
    for (const node of ids)
      for (const set of SET_NAMES) {
        const dir = `${KEPT_DIR}/${set}`;
        const files = await this.runtime.data.list(node, dir);
        const kept = await this.readDescription(node, dir, files, "description");
        if (kept === null) continue;
        // A verdict is final, because the description that it rests on is deleted below.
        const verdict =
          reported.find((each) => isSameSet(each, { node, dir, lastWriteAt: kept.lastWriteAt })) ??
          (await this.compareWithMasters({ node, dir, kept }, starts));
        if (verdict !== null) newer.push({ ...verdict, isSetAside: false });
        else if (canDelete) await this.runtime.data.unpinFiles(node, "unclean-stop", [set]);
      }
    const missing = reported.filter((each) => !newer.some((other) => isSameSet(each, other)));
    if (restore) newer.push(...missing.map((each) => ({ ...each, isSetAside: true })));
    if (!isDeepStrictEqual(newer, reported))
      await this.runtime.store.write(KEPT_FILES_RECORD, newer.length === 0 ? null : newer);
    for (const { node, name } of canDelete ? starts : [])
      if (name !== "loaded") await this.runtime.data.unpinFiles(node, "unclean-stop", [name]);
    this.checked = { runIds, at: observedAt };
  }

  private async readMasterStarts(nodes: readonly NodeId[], master: NodeId): Promise<MasterStart[]> {
    const starts: MasterStart[] = [];
    for (const node of nodes) {
      const listing = await this.runtime.data.list(node, KEPT_DIR);
      // The start script renames `loaded` up to a second after a promotion.
      const isStart = (name: string) => /^served\.\d$/.test(name) || (name === "loaded" && node === master);
      for (const { name } of listing.filter((each) => isStart(each.name))) {
        const files = await this.readDescription(node, KEPT_DIR, listing, name);
        const startedAt = listing.find((each) => each.name === `${name}.at`)?.modifiedAtMs;
        starts.push({
          node,
          name,
          files: files === null || startedAt === undefined ? null : { ...files, startedAt },
        });
      }
    }
    return starts;
  }

  private async compareWithMasters(
    { node, dir, kept }: { node: NodeId; dir: string; kept: FilesDescription },
    starts: readonly MasterStart[],
  ): Promise<KeptFiles | null> {
    const { incr, lastWriteAt, rdbFile } = kept;
    const aofEnd =
      incr === null
        ? Buffer.alloc(0)
        : await this.read(
            node,
            `${dir}/${incr.name}`,
            Math.max(0, incr.bytes - AOF_SEARCH_BYTES),
            incr.bytes,
          );
    const older = starts.find((start) => start.files !== null && hasNewerData(kept, aofEnd, start.files));
    if (older === undefined) return null;
    return { node, dir, rdbFile, lastWriteAt, master: older.node, isSetAside: false };
  }

  /** Returns null if `files` has no such description, or if it is damaged. */
  private async readDescription(
    node: NodeId,
    dir: string,
    files: readonly DataFile[],
    name: string,
  ): Promise<FilesDescription | null> {
    const file = files.find((each) => each.name === name);
    if (file === undefined) return null;
    const content = await this.read(node, `${dir}/${name}`, 0, MAX_DESCRIPTION_BYTES);
    return parseFilesDescription(content, file.modifiedAtMs);
  }

  private async read(node: NodeId, path: string, start: number, end: number): Promise<Buffer> {
    return buffer(await this.runtime.data.read(node, path, start, end));
  }
}

function isSameSet(a: KeptFiles, b: Pick<KeptFiles, "node" | "dir" | "lastWriteAt">): boolean {
  return a.node === b.node && a.dir === b.dir && a.lastWriteAt === b.lastWriteAt;
}
