import { buffer, text } from "node:stream/consumers";
import type { SafetyCopy, SafetyCopyLabel } from "../../cluster/recovery/safety-copy.ts";
import type { NodeId } from "../../config/topology.ts";
import { isEmptyRdb } from "../../redis/rdb-keys.ts";
import {
  getTaskHardLinkDir,
  type DataFile,
  type NodeDataFileManager,
} from "../../runtimes/interface/node-data.ts";
import type { Runtime } from "../../runtimes/runtime.ts";
import { SAFETY_COPIES_RECORD } from "../../state/state-records.ts";
import { formatIdTime } from "../../cluster/incident.ts";

// assets/lib/safety-copies.sh writes these files, and describes them. They are untrusted input.
const COPIES_DIR = getTaskHardLinkDir("copies");
const HELD_AOF_DIR = "held/current/aof";
const NAME_PATTERN = "[1-9][0-9]{0,10}";
const MAX_LABEL_BYTES = 512;
const MAX_RDB_HEADER_BYTES = 512;
const LABEL_PATTERN =
  /^([0-9a-f]{40}|-) (\d{1,16}) (\d{1,16}) (master|replica) (running|exited|outdated|power-cut) *\n(?:(yes|no|unknown) (\d{1,16}) (\d{1,16})\n|replaced-by (restore|rollback)\n)?$/;

type DataReader = Pick<NodeDataFileManager, "list" | "read">;

/** A safety copy with its files, which are in `dir`, relative to the node's data directory. */
export interface StoredSafetyCopy extends SafetyCopy {
  dir: string;
  files: DataFile[];
  /** True if the node had no keys, and its files have neither a key nor a command. */
  isEmpty: boolean;
}

/** Parses the label of a node's held files, or of a safety copy. Returns null if it is damaged. */
export function parseSafetyCopyLabel(content: string): SafetyCopyLabel | null {
  const [, replId, offset, keys, role, end, isAhead, missingKeys, aheadBytes, replacedBy] =
    LABEL_PATTERN.exec(content) ?? [];
  if (replId === undefined) return null;
  return {
    replId: replId === "-" ? null : replId,
    offset: Number(offset),
    keys: Number(keys),
    role: role === "master" ? "master" : "replica",
    end: (["running", "exited", "power-cut"] as const).find((each) => each === end) ?? "outdated",
    isAhead: isAhead === "yes",
    aheadBytes: Number(aheadBytes ?? 0),
    missingKeys: Number(missingKeys ?? 0),
    ...((replacedBy === "restore" || replacedBy === "rollback") && { replacedBy }),
  };
}

/** Formats the label of a safety copy that a restore or its rollback creates. */
export function formatReplacedDataLabel(
  role: SafetyCopyLabel["role"],
  replacedBy: NonNullable<SafetyCopyLabel["replacedBy"]>,
): string {
  return `- 0 0 ${role} exited\nreplaced-by ${replacedBy}\n`;
}

/**
 * Lists the safety copies of a node, oldest first.
 * @throws if its files cannot be read; a container or pod must be running
 */
export async function listSafetyCopies(data: DataReader, node: NodeId): Promise<StoredSafetyCopy[]> {
  const copies: StoredSafetyCopy[] = [];
  for (const name of await listCopyNames(data, node, "label")) {
    const dir = `${COPIES_DIR}/${name}`;
    const files = await data.list(node, dir);
    const label = await readLabel(data, node, `${dir}.label`);
    copies.push({
      ...identifyCopy(node, name),
      format: files.some((each) => /\.(manifest|aof)$/.test(each.name)) ? "aof" : "rdb",
      bytes: files.reduce((sum, { bytes }) => sum + bytes, 0),
      label,
      dir,
      files,
      isEmpty: label?.keys === 0 && !(await hasData(data, node, dir, files)),
    });
  }
  return copies;
}

/** Returns the IDs of the safety copies that have files among these paths, which are relative to a node's data directory. */
export function findCopyIds(node: NodeId, paths: readonly string[]): string[] {
  const pattern = new RegExp(`(?<=^${COPIES_DIR}/)${NAME_PATTERN}(?=/)`);
  const names = new Set(paths.flatMap((path) => pattern.exec(path) ?? []));
  return [...names].toSorted().map((name) => identifyCopy(node, name).id);
}

/** Lists the copies that a node has deleted early to bound their space, until `forgetDroppedCopy` is called. */
export async function listDroppedCopies(data: DataReader, node: NodeId): Promise<CopyIdentity[]> {
  return (await listCopyNames(data, node, "dropped")).map((name) => identifyCopy(node, name));
}

/** Removes the note that a node has left about a dropped copy. */
export function forgetDroppedCopy(
  data: Pick<NodeDataFileManager, "unpinFiles">,
  { node, createdAt }: CopyIdentity,
): Promise<void> {
  return data.unpinFiles(node, "copies", [`${createdAt / 1000}.dropped`]);
}

/** Deletes a safety copy. The label goes last, so that an interrupted deletion is still listed. */
export async function deleteSafetyCopy(
  { data, store }: Pick<Runtime, "data" | "store">,
  { id, node, createdAt }: CopyIdentity,
): Promise<void> {
  await data.unpinFiles(node, "copies", [`${createdAt / 1000}`, `${createdAt / 1000}.label`]);
  await store.update(SAFETY_COPIES_RECORD, (copies) => copies?.filter((each) => each.id !== id) ?? null);
}

/**
 * Returns true if a node with an AOF has labeled its current files with `replId`. Any files that a resync has replaced
 * are then a safety copy already.
 */
export async function holdsFilesOf(data: DataReader, node: NodeId, replId: string | null): Promise<boolean> {
  const label = await readLabel(data, node, `${HELD_AOF_DIR}.label`).catch(() => null);
  return label?.end === "running" && label.replId === replId;
}

type CopyIdentity = Pick<SafetyCopy, "id" | "node" | "createdAt">;

/** Returns the identity of the copy whose files are named after the Unix time `name`, in seconds. */
export function identifyCopy(node: NodeId, name: string): CopyIdentity {
  const createdAt = Number(name) * 1000;
  return { id: `${formatIdTime(createdAt)}-copy-${node}`, node, createdAt };
}

async function listCopyNames(data: DataReader, node: NodeId, suffix: string): Promise<string[]> {
  const pattern = new RegExp(`^${NAME_PATTERN}(?=\\.${suffix}$)`);
  const names = (await data.list(node, COPIES_DIR)).flatMap(({ name }) => pattern.exec(name) ?? []);
  return names.toSorted((a, b) => Number(a) - Number(b));
}

async function hasData(
  data: DataReader,
  node: NodeId,
  dir: string,
  files: readonly DataFile[],
): Promise<boolean> {
  for (const { name, bytes } of files) {
    if (bytes === 0 || name.endsWith(".manifest")) continue;
    if (!name.endsWith(".rdb") || bytes > MAX_RDB_HEADER_BYTES) return true;
    if (!isEmptyRdb(await buffer(await data.read(node, `${dir}/${name}`, 0, bytes)))) return true;
  }
  return false;
}

async function readLabel(data: DataReader, node: NodeId, path: string): Promise<SafetyCopyLabel | null> {
  return parseSafetyCopyLabel(await text(await data.read(node, path, 0, MAX_LABEL_BYTES)));
}
