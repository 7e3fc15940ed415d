import { buffer } from "node:stream/consumers";
import { isDeepStrictEqual } from "node:util";
import { isWritableMaster } from "../../../cluster/cluster-view.ts";
import { KEPT_SET_NAMES, type KeptFiles } from "../../../cluster/maintenance-status.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { NodeId } from "../../../config/topology.ts";
import type { SupervisorTask } from "../../../engine/supervisor-task.ts";
import { getTaskHardLinkDir, type DataFile } from "../../../runtimes/interface/node-data.ts";
import type { Runtime } from "../../../runtimes/runtime.ts";
import { KEPT_FILES_RECORD } from "../../../state/state-records.ts";
import {
  compareKeptFiles,
  parseFilesDescription,
  type FilesDescription,
  type ServedFiles,
} from "./compare-files.ts";

const KEPT_DIR = getTaskHardLinkDir("unclean-stop");
/** The header, and the end of the AOF; see `describe_files` in assets/lib/kept-files.sh. */
const MAX_DESCRIPTION_BYTES = 1024 + 65_536;
/** How much of a kept AOF is searched for the master's last bytes. */
const AOF_SEARCH_BYTES = 8 * 1024 ** 2;
/**
 * How often recorded files are checked again, so that a finding ends once an operator has deleted them (ms). Files that are
 * not known to be newer may stay for long, and a check starts several processes in each container.
 */
const RECHECK_INTERVAL_MS = { newer: 5_000, other: 30_000 };

/** The files with which a node became master, without having synced from another node first. */
interface MasterStart {
  node: NodeId;
  /** The name of the description. */
  name: string;
  /** Null if the description is damaged or incomplete. */
  files: ServedFiles | null;
}

/** A set of kept files on a node's disk. */
interface StoredSet {
  location: Pick<KeptFiles, "node" | "dir" | "rdbFile" | "lastWriteAt">;
  /** Null if it is damaged. */
  description: FilesDescription | null;
  hasTempAof: boolean;
}

/**
 * A supervisor task that decides about the files that nodes keep after an unclean stop. It deletes them if it has evidence
 * that no master has started with older data since, and otherwise records them for `checkKeptFiles`.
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
    const recorded = keptFiles ?? [];
    const interval =
      RECHECK_INTERVAL_MS[recorded.some(({ verdict }) => verdict === "newer") ? "newer" : "other"];
    const isRecheckDue = recorded.length > 0 && Math.abs(observedAt - this.checked.at) >= interval;
    if (runIds === this.checked.runIds && !isRecheckDue) return;

    const ids = running.map(({ node }) => node);
    const starts = await this.readMasterStarts(ids, current.node);
    const areAllUp = ids.length === nodes.length;
    const remaining = recorded.filter(({ node }) => !ids.includes(node));
    for (const node of ids)
      for (const name of KEPT_SET_NAMES) {
        const set = await this.readSet(node, `${KEPT_DIR}/${name}`);
        if (set === null) continue;
        // A verdict is final, because the description that it rests on can be replaced or lost with its node.
        const earlier = recorded.find((each) => isSameSet(each, set.location) && each.verdict !== "pending");
        const result = earlier ?? (await this.compareWithMasters(set, starts, areAllUp));
        if (result === null) await this.runtime.data.unpinFiles(node, "unclean-stop", [name]);
        else remaining.push({ ...set.location, ...result, isSetAside: false });
      }
    const missing = recorded.filter((each) => !remaining.some((other) => isSameSet(each, other)));
    if (restore) remaining.push(...missing.map((each) => ({ ...each, isSetAside: true })));
    if (!isDeepStrictEqual(remaining, recorded))
      await this.runtime.store.write(KEPT_FILES_RECORD, remaining.length === 0 ? null : remaining);
    // The descriptions stay as long as any set does, so that a lost record cannot cause its deletion.
    for (const { node, name } of areAllUp && remaining.length === 0 ? starts : [])
      if (name !== "loaded") await this.runtime.data.unpinFiles(node, "unclean-stop", [`${name}.at`, name]);
    this.checked = { runIds, at: observedAt };
  }

  private async readMasterStarts(nodes: readonly NodeId[], master: NodeId): Promise<MasterStart[]> {
    const starts: MasterStart[] = [];
    for (const node of nodes) {
      const listing = await this.runtime.data.list(node, KEPT_DIR);
      const isLoaded = listing.some(({ name }) => name === "loaded");
      const loadedAt = isLoaded ? listing.find(({ name }) => name === "loaded.at")?.modifiedAtMs : undefined;
      // After a promotion, the start script copies the time of `loaded.at` and then renames `loaded`. Any other
      // `served.N.at` without its description shows a start that the script could not describe, as on a full disk.
      const names = listing.flatMap(
        ({ name, modifiedAtMs }) =>
          (modifiedAtMs === loadedAt ? /^served\.\d$/ : /^served\.\d(?=$|\.at$)/).exec(name) ?? [],
      );
      for (const name of new Set(isLoaded && node === master ? [...names, "loaded"] : names)) {
        const files = await this.readDescription(node, KEPT_DIR, listing, name);
        const startedAt = listing.find((each) => each.name === `${name}.at`)?.modifiedAtMs;
        starts.push({
          node,
          name,
          files: files === null || startedAt === undefined ? null : { ...files, node, startedAt },
        });
      }
    }
    return starts;
  }

  /** Returns null if the start script regards the set as free. */
  private async readSet(node: NodeId, dir: string): Promise<StoredSet | null> {
    const files = await this.runtime.data.list(node, dir);
    const lastWriteAt = files.find(({ name }) => name === "description")?.modifiedAtMs;
    if (lastWriteAt === undefined) return null;
    const description = await this.readDescription(node, dir, files, "description");
    const rdbFile =
      description !== null
        ? description.rdbFile
        : (files.find(({ name }) => /(?<!\.base)\.rdb$/.test(name))?.name ?? null);
    const hasTempAof = files.some(({ name, bytes }) => /^temp-.*\.incr$/.test(name) && bytes > 0);
    return { location: { node, dir, rdbFile, lastWriteAt }, description, hasTempAof };
  }

  /** Returns null if the set can be deleted. */
  private async compareWithMasters(
    { location: { node, dir }, description, hasTempAof }: StoredSet,
    starts: readonly MasterStart[],
    areAllUp: boolean,
  ): Promise<Pick<KeptFiles, "verdict" | "master"> | null> {
    const incr = starts.length === 0 ? null : (description?.incr ?? null);
    const aofEnd =
      incr === null
        ? Buffer.alloc(0)
        : await this.read(
            node,
            `${dir}/${incr.name}`,
            Math.max(0, incr.bytes - AOF_SEARCH_BYTES),
            incr.bytes,
          );
    const compare = ({ files }: MasterStart) =>
      description === null || files === null
        ? "unknown"
        : compareKeptFiles({ ...description, node, aofEnd, hasTempAof }, files);
    const older = starts.find((start) => compare(start) === "newer");
    if (older !== undefined) return { verdict: "newer", master: older.node };
    if (!areAllUp) return { verdict: "pending", master: null };
    const uncertain = starts.find((start) => compare(start) === "unknown");
    return uncertain === undefined ? null : { verdict: "unknown", master: uncertain.node };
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
