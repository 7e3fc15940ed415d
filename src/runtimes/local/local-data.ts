import {
  copyFileSync,
  linkSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  statfsSync,
  constants,
  existsSync,
} from "node:fs";
import { copyFile, link, mkdir, open, readdir, rm, writeFile, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { Readable } from "node:stream";
import { isDeepStrictEqual } from "node:util";
import * as z from "zod";
import { syncToDisk } from "../../base/disk-sync.ts";
import { VedetteError, getErrorCode, fallbackOnErrorCode } from "../../base/errors.ts";
import type { ClusterNode, NodeId, RedisNode, Topology } from "../../config/topology.ts";
import { readText, createPrivateDir, readJson, replaceJson } from "../../state/state-files.ts";
import { isInsideDir, readStateDirMarker, resolveRealPath } from "../../state/state-marker.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { findClusterByPath, formatOwningClusterSuffix } from "../control-plane/other-clusters.ts";
import {
  getTaskHardLinkDir,
  type DataFile,
  type DataDiskUsage,
  type HardLinkOwnerTask,
  type FileSizes,
  type FileToInstall,
  type NodeDataFileManager,
  type SafetyCopyFile,
} from "../interface/node-data.ts";
import { findLiveProcess } from "./pid-files.ts";
import {
  DATA_DIR_FEATURES,
  findMissingFileSystemFeature,
  PROBE_FILE_PREFIX,
  type FileSystemFeature,
} from "../../state/file-system-features.ts";
import { restoreDirDirective } from "./unprivileged-servers.ts";
import { GIT_IGNORE_FILE, ignoreInGit } from "../../state/git-ignore.ts";

/** The data directory of each node. A topology has this shape. */
export interface DataLayout {
  redis: { nodes: readonly NodeDataDir[] };
}
type NodeDataDir = Pick<RedisNode, "id" | "dataDir">;

/** The second hard links that a node holds to its current files (assets/lib/safety-copies.sh and archive-links.sh). */
const HELD_FILE_PATTERN = /^held\/(?:current|archive)\//;

/** Access to node data in local directories. */
export class LocalNodeDataFileManager implements NodeDataFileManager {
  constructor(
    private readonly layout: DataLayout,
    private readonly paths: StatePaths,
  ) {}

  async getDiskUsage(id: NodeId): Promise<DataDiskUsage> {
    const node = this.requireRedisNode(id);
    createPrivateDir(node.dataDir);
    const { bavail, bsize } = statfsSync(node.dataDir);
    const names = readdirSync(node.dataDir);
    return {
      disk: String(statSync(node.dataDir).dev),
      freeBytes: bavail * bsize,
      bytes: listDataTree(node.dataDir)
        .filter(([path]) => !HELD_FILE_PATTERN.test(path))
        .reduce((sum, [, bytes]) => sum + bytes, 0),
      asideLocations: names.filter((name) => isAsideDirName(name)).map((name) => join(node.dataDir, name)),
    };
  }

  async findMissingFeature(id: NodeId): Promise<FileSystemFeature | null> {
    return findMissingFileSystemFeature(this.requireRedisNode(id).dataDir, DATA_DIR_FEATURES);
  }

  async listFileSizes(id: NodeId, stamp: number | null): Promise<FileSizes> {
    const { dataDir } = this.requireRedisNode(id);
    return Object.fromEntries(listDataTree(stamp === null ? dataDir : join(dataDir, `aside-${stamp}`)));
  }

  async setAside(id: NodeId, stamp: number): Promise<string> {
    const node = this.requireStoppedNode(id, "moving aside the data of");
    const to = join(node.dataDir, `aside-${stamp}`);
    createPrivateDir(to);
    // Safe start would otherwise take the emptied directory for a missing disk.
    await rm(this.paths.lastSeen(id), { force: true });
    await syncToDisk(this.paths.redis(id)).catch(fallbackOnErrorCode("ENOENT", undefined));
    for (const name of listDataNames(node.dataDir)) {
      if (existsSync(join(to, name)))
        throw new VedetteError(`moving aside the data of ${id}: ${join(to, name)} already exists`, {
          next: `move ${join(node.dataDir, name)}, which was created later, out of the data directory`,
        });
      renameSync(join(node.dataDir, name), join(to, name));
    }
    // A rollback relies on this directory, also after a power failure.
    for (const dir of [to, node.dataDir]) await syncToDisk(dir);
    return to;
  }

  async linkAside(id: NodeId, stamp: number): Promise<string | null> {
    const node = this.requireRedisNode(id);
    if ((await this.getDiskUsage(id)).bytes === 0) return null;
    const to = join(node.dataDir, `aside-${stamp}`);
    for (const name of listDataNames(node.dataDir)) linkRecursively(join(node.dataDir, name), join(to, name));
    await syncDataTree(to);
    await syncToDisk(node.dataDir);
    return to;
  }

  async restoreAside(id: NodeId, stamp: number): Promise<void> {
    const { dataDir } = this.requireStoppedNode(id, "restoring the previous data of");
    const from = join(dataDir, `aside-${stamp}`);
    if (!existsSync(from))
      throw new VedetteError(`restoring the previous data of ${id}: ${from} does not exist`);
    await this.deleteCurrent(id);
    for (const [path] of listDataTree(from)) {
      if (HELD_FILE_PATTERN.test(path)) continue; // the node holds the new files at its next start
      const [source, target] = [join(from, path), join(dataDir, path)];
      await mkdir(dirname(target), { recursive: true, mode: 0o700 });
      // The server appends to its AOF, which would change the set-aside data through a hard link.
      const isImmutable = path.endsWith(".rdb") || path.startsWith("held/");
      await (isImmutable ? linkOrCopyFile : copyToNewFile)(source, target);
    }
    await syncDataTree(dataDir);
  }

  async addSafetyCopyFiles(id: NodeId, files: readonly SafetyCopyFile[]): Promise<void> {
    const { dataDir } = this.requireRedisNode(id);
    const dir = join(dataDir, getTaskHardLinkDir("copies"));
    const changed = new Set([dataDir, dirname(dir), dir]);
    await mkdir(dir, { recursive: true, mode: 0o700 });
    for (const { path, content } of files) {
      const to = join(dir, path);
      await mkdir(dirname(to), { recursive: true, mode: 0o700 });
      if ("text" in content) await writeFile(to, content.text, { mode: 0o600, flag: "wx" });
      else await link(join(dataDir, content.link), to).catch(fallbackOnErrorCode("EEXIST", undefined));
      changed.add(to).add(dirname(to));
    }
    // A running node may drop a relinked earlier copy to limit their number. It never drops a new one, whose label is a text.
    const newCopies = files.flatMap(({ path, content }) =>
      "text" in content ? join(dir, basename(path, ".label")) : [],
    );
    for (const path of changed) {
      const mayVanish = path.startsWith(`${dir}/`) && !newCopies.some((copy) => path.startsWith(copy));
      await (mayVanish ? syncToDisk(path).catch(fallbackOnErrorCode("ENOENT", undefined)) : syncToDisk(path));
    }
  }

  async deleteAside(id: NodeId, stamp: number | null): Promise<void> {
    for (const path of (await this.getDiskUsage(id)).asideLocations) {
      if (stamp === null || basename(path) === `aside-${stamp}`)
        rmSync(path, { recursive: true, force: true });
    }
  }

  async deleteCurrent(id: NodeId): Promise<void> {
    const { dataDir } = this.requireStoppedNode(id, "deleting the data of");
    for (const name of listDataNames(dataDir)) await rm(join(dataDir, name), { recursive: true });
  }

  /**
   * Hard-links the file if possible, which costs neither time nor space. This is safe because the server
   * replaces such a file by renaming and never modifies it.
   */
  async fetch(id: NodeId, name: string, to: string): Promise<void> {
    await linkOrCopyFile(join(this.requireRedisNode(id).dataDir, name), to);
  }

  async list(id: NodeId, dir: string): Promise<DataFile[]> {
    const path = join(this.requireRedisNode(id).dataDir, dir);
    const names = await readdir(path).catch(fallbackOnErrorCode<string[]>("ENOENT", []));
    const files = await Promise.all(
      names.map(async (name) => {
        const stats = await stat(join(path, name)).catch(fallbackOnErrorCode("ENOENT", null)); // deleted concurrently
        return stats?.isFile() === true ? [{ name, bytes: stats.size, modifiedAtMs: stats.mtimeMs }] : [];
      }),
    );
    return files.flat();
  }

  async read(id: NodeId, path: string, start: number, end?: number): Promise<Readable> {
    const { dataDir } = this.requireRedisNode(id);
    if (end !== undefined && end <= start) return Readable.from([]);
    const file = await open(join(dataDir, path));
    return file.createReadStream({
      start,
      ...(end !== undefined && { end: end - 1 }),
      highWaterMark: 1024 * 1024,
    });
  }

  async pinFile(id: NodeId, task: HardLinkOwnerTask, path: string): Promise<void> {
    const { dataDir } = this.requireRedisNode(id);
    const dir = join(dataDir, getTaskHardLinkDir(task));
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await link(join(dataDir, path), join(dir, basename(path))).catch(
      fallbackOnErrorCode("EEXIST", undefined),
    );
  }

  async unpinFiles(id: NodeId, task: HardLinkOwnerTask, names: readonly string[] | null): Promise<void> {
    const dir = join(this.requireRedisNode(id).dataDir, getTaskHardLinkDir(task));
    if (names === null) return rm(dir, { recursive: true, force: true });
    for (const name of names) await rm(join(dir, name), { recursive: true, force: true });
  }

  async readConfig(node: ClusterNode): Promise<string | null> {
    return restoreDirDirective(readText(this.paths.conf(node)));
  }

  async install(id: NodeId, files: readonly FileToInstall[]): Promise<void> {
    const node = this.requireStoppedNode(id, "installing data on");
    await mkdir(node.dataDir, { recursive: true, mode: 0o700 });
    const existingFiles = listDataNames(node.dataDir);
    if (existingFiles.length > 0)
      throw new VedetteError(
        `installing data in ${node.dataDir}: the directory is not empty (it contains ${existingFiles.join(", ")})`,
      );
    for (const { path, content } of files) {
      const to = join(node.dataDir, path);
      await mkdir(dirname(to), { recursive: true, mode: 0o700 });
      if ("text" in content) await writeFile(to, content.text, { mode: 0o600, flag: "wx" });
      else await copyToNewFile(content.from, to);
    }
    await syncDataTree(node.dataDir);
  }

  private requireStoppedNode(id: NodeId, action: string): NodeDataDir {
    const node = this.requireRedisNode(id);
    if (findLiveProcess(id, this.paths) === null) return node;
    throw new VedetteError(`${action} ${id}: the node must be stopped first`);
  }

  private requireRedisNode(id: NodeId): NodeDataDir {
    const node = this.layout.redis.nodes.find((each) => each.id === id);
    if (node === undefined) throw new VedetteError(`accessing the data of ${id}: ${id} is not a Redis node`);
    return node;
  }
}

/**
 * Returns true for the name of a directory with set-aside data. It is inside the data directory, which may be
 * a mount point, because a rename cannot cross file systems.
 */
function isAsideDirName(name: string): boolean {
  return /^aside-\d+$/.test(name);
}

/**
 * Lists the entries of a directory except for set-aside data, probe files, `.gitignore` and the root-owned `lost+found` of a mount point. A
 * missing directory has none.
 */
function listDataNames(dir: string): string[] {
  try {
    return readdirSync(dir).filter(
      (name) =>
        !isAsideDirName(name) &&
        !["lost+found", GIT_IGNORE_FILE].includes(name) &&
        !name.startsWith(PROBE_FILE_PREFIX),
    );
  } catch (error) {
    if (getErrorCode(error) === "ENOENT") return [];
    throw error;
  }
}

/** Lists all files below a directory except for set-aside data, with their relative paths and sizes. */
function listDataTree(root: string, dir = ""): [path: string, bytes: number][] {
  return listDataNames(join(root, dir)).flatMap((name): [string, number][] => {
    const path = join(dir, name);
    const stats = statSync(join(root, path), { throwIfNoEntry: false }); // a running server deletes files
    if (stats?.isDirectory()) return listDataTree(root, path);
    return stats?.isFile() ? [[path, stats.size]] : [];
  });
}

/** Flushes the files of `listDataTree` and their directories to disk. */
async function syncDataTree(root: string): Promise<void> {
  const files = listDataTree(root).map(([path]) => join(root, path));
  for (const path of new Set([...files, ...files.map((file) => dirname(file)), root])) await syncToDisk(path);
}

function copyToNewFile(from: string, to: string): Promise<void> {
  return copyFile(from, to, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);
}

async function linkOrCopyFile(from: string, to: string): Promise<void> {
  try {
    await link(from, to);
  } catch (error) {
    if (getErrorCode(error) === "ENOENT") throw error;
    await copyToNewFile(from, to);
  }
}

function linkRecursively(from: string, to: string): void {
  const stat = statSync(from, { throwIfNoEntry: false });
  if (stat === undefined) return; // a running server renames and deletes its files
  createPrivateDir(dirname(to));
  if (stat.isDirectory())
    for (const name of readdirSync(from)) linkRecursively(join(from, name), join(to, name));
  else if (/^temp-.*\.incr$/.test(basename(from))) copyFileSync(from, to, constants.COPYFILE_EXCL);
  else linkSync(from, to);
}

/**
 * The file in a data directory that identifies the owning cluster. Two configuration files may specify the
 * same directory.
 */
export const OWNER_FILE = "vedette-owner";

const ownerSchema = z.object({ id: z.string(), root: z.string() });

/**
 * Marks a node's data directory as owned by this cluster, unless it is inside the cluster's state directory.
 */
export function markDataDirOwnerCluster({ dataDir }: RedisNode, paths: StatePaths): void {
  const id = readStateDirMarker(paths)?.id;
  if (id === undefined || isInsideDir(dataDir, paths.root)) return;
  ignoreInGit(dataDir);
  const file = join(dataDir, OWNER_FILE);
  const owner = { id, root: resolveRealPath(paths.root) };
  // Write only on a change. On a full disk the write would fail and prevent all other nodes from starting.
  if (!isDeepStrictEqual(readJson(file), owner)) replaceJson(file, owner);
}

/**
 * Describes the other cluster that owns a data directory, as ` of cluster NAME in DIRECTORY`. Returns null if
 * this cluster owns it or it has no owner. A moved state directory keeps its data, but a copy does not own
 * the original's data.
 */
export function describeForeignDataDirOwner(dataDir: string, paths: StatePaths): string | null {
  const file = join(dataDir, OWNER_FILE);
  const owner = ownerSchema.safeParse(readJson(file)).data;
  if (owner === undefined || owner.root === resolveRealPath(paths.root)) return null;
  const cluster = findClusterByPath(owner.root);
  const copyHint =
    owner.id === readStateDirMarker(paths)?.id
      ? ` (if this cluster is a copy of that one, delete ${file})`
      : "";
  if (cluster?.marker.id === owner.id) return `${formatOwningClusterSuffix(cluster)}${copyHint}`;
  if (owner.id === readStateDirMarker(paths)?.id) return null;
  return ` of a cluster that was previously in ${owner.root} (if that cluster no longer exists, delete ${file})`;
}

/** Returns one sentence for each node whose data directory belongs to another cluster. */
export function findDataDirConflicts({ redis }: Topology, paths: StatePaths): string[] {
  return redis.nodes.flatMap(({ id, dataDir }) => {
    const owner = describeForeignDataDirOwner(dataDir, paths);
    return owner === null
      ? []
      : [
          `${id} would use ${dataDir}, which holds the data${owner}: set redis.dataDir to a different directory`,
        ];
  });
}

/**
 * Returns the absolute paths of a cluster's existing local directories. Omits directories inside the state
 * directory, and other clusters' data.
 */
export function listOwnedDirs(topology: Topology, paths: StatePaths): string[] {
  const dirs = [paths.root, ...topology.redis.nodes.map((node) => node.dataDir)];
  return [...new Set(dirs)].filter(
    (dir) =>
      existsSync(dir) && !isInsideDir(dir, paths.root) && describeForeignDataDirOwner(dir, paths) === null,
  );
}
