import { buffer } from "node:stream/consumers";
import { MAX_HISTORY_BYTES, readNodeHistory } from "../../../engine/actions/node-history.ts";
import type { KeptFiles } from "../../../cluster/maintenance-status.ts";
import type { NodeId } from "../../../config/topology.ts";
import {
  getTaskHardLinkDir,
  type DataFile,
  type NodeDataFileManager,
} from "../../../runtimes/interface/node-data.ts";
import {
  parseFilesDescription,
  TAIL_BYTES,
  type FilesDescription,
  type KeptSet,
  type ServedFiles,
} from "./compare-files.ts";
import { parseHistoryOrigins, type HistoryOrigin } from "./history-origins.ts";

const KEPT_DIR = getTaskHardLinkDir("unclean-stop");
/** The header, and the end of the AOF. */
const MAX_DESCRIPTION_BYTES = 1024 + TAIL_BYTES;
/** How much of a kept AOF is searched for the master's last bytes. */
const AOF_SEARCH_BYTES = 8 * 1024 ** 2;

type DataReader = Pick<NodeDataFileManager, "list" | "read">;

/** A set of kept files on a node's disk. */
export interface StoredSet {
  location: Pick<KeptFiles, "node" | "dir" | "rdbFile" | "lastWriteAt">;
  /** The name of its directory. */
  name: string;
  files: DataFile[];
  /** Null if it is lost or damaged. */
  description: FilesDescription | null;
}

/** Lists the sets on a running node. `kept_dir` in assets/lib/kept-files.sh describes the directory. */
export async function listStoredSets(data: DataReader, node: NodeId): Promise<StoredSet[]> {
  const sets: StoredSet[] = [];
  for (const { name: marker } of await data.list(node, KEPT_DIR)) {
    const [, number] = /^set\.(\d+)$/.exec(marker) ?? [];
    if (number === undefined) continue;
    const dir = `${KEPT_DIR}/${number}`;
    const files = await data.list(node, dir);
    if (files.length === 0) continue;
    const description = await readDescription(data, node, dir, files, "description");
    const rdbFile =
      description !== null
        ? description.rdbFile
        : (files.find(({ name }) => /(?<!\.base)\.rdb$/.test(name))?.name ?? null);
    const lastWriteAt = description?.lastWriteAt ?? Math.max(...files.map((file) => file.modifiedAtMs));
    sets.push({ location: { node, dir, rdbFile, lastWriteAt }, name: number, files, description });
  }
  return sets;
}

/** Reads what a comparison needs of a set. Returns null if its description, or the AOF that it describes, is lost. */
export async function readKeptSet(
  data: DataReader,
  { location: { node, dir }, files, description }: StoredSet,
): Promise<KeptSet | null> {
  if (description === null) return null;
  const { incr } = description;
  const hasTempAof = files.some(({ name, bytes }) => /^temp-.*\.incr$/.test(name) && bytes > 0);
  if (incr === null) return { ...description, node, aofEnd: Buffer.alloc(0), hasTempAof };
  if (!files.some(({ name }) => name === incr.name)) return null;
  const start = Math.max(0, incr.bytes - AOF_SEARCH_BYTES);
  const aofEnd = await buffer(await data.read(node, `${dir}/${incr.name}`, start, incr.bytes));
  return { ...description, node, aofEnd, hasTempAof };
}

/** Reads the origins of the replication histories that these running nodes began, by replication ID. */
export async function readHistoryOrigins(
  data: DataReader,
  nodes: readonly NodeId[],
): Promise<Map<string, HistoryOrigin>> {
  const origins = new Map<string, HistoryOrigin>();
  for (const node of nodes) {
    const listing = await data.list(node, KEPT_DIR);
    if (!listing.some(({ name, bytes }) => name === "history" && bytes < MAX_HISTORY_BYTES)) continue;
    const history = await readNodeHistory(data, node);
    const readServedFiles = async (name: string | null): Promise<ServedFiles | null> => {
      if (name === null) return null;
      const files = await readDescription(data, node, KEPT_DIR, listing, name);
      const startedAt = listing.find((each) => each.name === `${name}.at`)?.modifiedAtMs;
      return files === null || startedAt === undefined ? null : { ...files, node, startedAt };
    };
    for (const [id, origin] of parseHistoryOrigins(history))
      origins.set(
        id,
        origin.kind === "files" ? { ...origin, files: await readServedFiles(origin.files) } : origin,
      );
  }
  return origins;
}

/** Returns null if `files` has no such description, or if it is damaged. */
async function readDescription(
  data: DataReader,
  node: NodeId,
  dir: string,
  files: readonly DataFile[],
  name: string,
): Promise<FilesDescription | null> {
  const file = files.find((each) => each.name === name);
  if (file === undefined) return null;
  const content = await buffer(await data.read(node, `${dir}/${name}`, 0, MAX_DESCRIPTION_BYTES));
  return parseFilesDescription(content, file.modifiedAtMs);
}
