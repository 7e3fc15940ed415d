import { linkSync, readdirSync, renameSync, rmSync, statSync, statfsSync, constants } from "node:fs";
import { basename, dirname, join } from "node:path";
import {
  copyFile,
  link,
  mkdir,
  open,
  readdir,
  rename,
  rm,
  writeFile,
  readFile,
  stat,
} from "node:fs/promises";
import { Readable } from "node:stream";
import { VedetteError, errorCode, unless } from "../../errors.ts";
import type { ClusterNode, NodeId, RedisNode, Topology } from "../../topology/model.ts";
import {
  heldDir,
  type DataFile,
  type DataRoom,
  type HoldingWork,
  type InstalledFile,
  type NodeData,
} from "../node-data.ts";
import { readText, makeDir } from "../state/files.ts";
import type { StatePaths } from "../state/paths.ts";
import { livingProcess } from "./process-table.ts";
import { syncToDisk } from "../disk-sync.ts";

/** Says that what lay in the place of the old data is gone, so that a second attempt deletes none of what is back. */
const RETURNING = ".returning";

/** A server does not write its files anew so often. */
const MOST_TRIES = 5;

/** Data directories of this machine. */
export class LocalData implements NodeData {
  constructor(
    private readonly topology: Topology,
    private readonly paths: StatePaths,
  ) {}

  async room(id: NodeId): Promise<DataRoom> {
    const node = this.node(id);
    makeDir(node.dataDir);
    const { bavail, bsize } = statfsSync(node.dataDir);
    const names = readdirSync(node.dataDir);
    const own = names.filter((name) => !isAside(name));
    return {
      disk: String(statSync(node.dataDir).dev),
      freeBytes: bavail * bsize,
      bytes: own.reduce((sum, name) => sum + sizeOf(join(node.dataDir, name)), 0),
      aside: names.filter((name) => isAside(name)).map((name) => join(node.dataDir, name)),
    };
  }

  async setAside(id: NodeId, stamp: number): Promise<string> {
    const node = this.stopped(id, "setting aside the data of");
    const to = join(node.dataDir, `aside-${stamp}`);
    makeDir(to);
    for (const name of readdirSync(node.dataDir)) {
      if (!isAside(name)) renameSync(join(node.dataDir, name), join(to, name));
    }
    return to;
  }

  async keepAside(id: NodeId, stamp: number): Promise<string | null> {
    const node = this.node(id);
    if ((await this.room(id)).bytes === 0) return null;
    const to = join(node.dataDir, `aside-${stamp}`);
    for (const name of readdirSync(node.dataDir))
      if (!isAside(name)) linkAll(join(node.dataDir, name), join(to, name));
    return to;
  }

  async takeBack(id: NodeId, stamp: number, merge: boolean): Promise<void> {
    const node = this.stopped(id, "taking back the data of");
    const from = join(node.dataDir, `aside-${stamp}`);
    const back = await readdir(from).catch(unless("ENOENT", null));
    if (back === null) return;
    if (!merge && !back.includes(RETURNING)) {
      for (const name of await readdir(node.dataDir))
        if (!isAside(name)) await rm(join(node.dataDir, name), { recursive: true });
      await writeFile(join(from, RETURNING), "");
    }
    for (const name of back.filter((each) => each !== RETURNING))
      await rename(join(from, name), join(node.dataDir, name));
    await rm(from, { recursive: true });
    await syncToDisk(node.dataDir);
  }

  async deleteAside(id: NodeId): Promise<void> {
    for (const path of (await this.room(id)).aside) {
      if (isAside(basename(path))) rmSync(path, { recursive: true, force: true });
    }
  }

  /** A server replaces such a file by renaming, and never changes it: another name for it is enough, and costs neither time nor room. */
  async fetch(id: NodeId, name: string, to: string): Promise<void> {
    const from = join(this.node(id).dataDir, name);
    try {
      await link(from, to);
    } catch (error) {
      if (errorCode(error) === "ENOENT") throw error;
      await copyFile(from, to, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);
    }
  }

  async list(id: NodeId, dir: string): Promise<DataFile[]> {
    const path = join(this.node(id).dataDir, dir);
    const names = await readdir(path).catch(unless<string[]>("ENOENT", []));
    const files = await Promise.all(
      names.map(async (name) => {
        const found = await stat(join(path, name)).catch(unless("ENOENT", null)); // deleted meanwhile
        return found?.isFile() === true ? [{ name, bytes: found.size, changedMs: found.mtimeMs }] : [];
      }),
    );
    return files.flat();
  }

  async read(id: NodeId, path: string, start: number, end?: number): Promise<Readable> {
    const { dataDir } = this.node(id);
    if (end !== undefined && end <= start) return Readable.from([]);
    const file = await open(join(dataDir, path));
    return file.createReadStream({
      start,
      ...(end !== undefined && { end: end - 1 }),
      highWaterMark: 1024 * 1024,
    });
  }

  async hold(id: NodeId, work: HoldingWork, path: string): Promise<void> {
    const { dataDir } = this.node(id);
    const dir = join(dataDir, heldDir(work));
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await link(join(dataDir, path), join(dir, basename(path))).catch(unless("EEXIST", undefined));
  }

  async holdAll(id: NodeId, work: HoldingWork, from: string, prefix: string): Promise<void> {
    const { dataDir } = this.node(id);
    const dir = join(dataDir, heldDir(work));
    const isManifest = (name: string) => name.endsWith(".manifest");
    const names = () => readdir(join(dataDir, from)).catch(unless<string[]>("ENOENT", []));
    const textOf = (path: string) => readFile(path, "utf8").catch(unless("ENOENT", null));
    const second = async (name: string) => {
      await rm(join(dir, prefix + name), { force: true });
      await link(join(dataDir, from, name), join(dir, prefix + name))
        .catch(unless("ENOENT", undefined)) // deleted meanwhile
        .catch(unless("EEXIST", undefined)); // the start script has just created the same link
    };
    await mkdir(dir, { recursive: true, mode: 0o700 });
    for (let tries = 0; tries < MOST_TRIES; tries++) {
      const manifest = (await names()).find(isManifest);
      const before = manifest === undefined ? null : await textOf(join(dataDir, from, manifest));
      for (const name of await names()) if (!isManifest(name)) await second(name);
      if (manifest === undefined) return;
      // Last, for whoever finds it takes the others for whole.
      await second(manifest);
      // Written anew meanwhile, it names files that were not there yet.
      if (before !== null && (await textOf(join(dir, prefix + manifest))) === before) return;
    }
  }

  async release(id: NodeId, work: HoldingWork, names: readonly string[] | null): Promise<void> {
    const dir = join(this.node(id).dataDir, heldDir(work));
    if (names === null) return rm(dir, { recursive: true, force: true });
    for (const name of names) await rm(join(dir, name), { force: true });
  }

  async configuration(node: ClusterNode): Promise<string | null> {
    return readText(this.paths.conf(node));
  }

  async install(id: NodeId, files: readonly InstalledFile[]): Promise<void> {
    const node = this.stopped(id, "putting data into");
    await mkdir(node.dataDir, { recursive: true, mode: 0o700 });
    const there = (await readdir(node.dataDir)).filter((name) => !isAside(name));
    if (there.length > 0)
      throw new VedetteError(`putting data into ${node.dataDir}: it holds ${there.join(", ")}`);
    for (const { path, content } of files) {
      const to = join(node.dataDir, path);
      await mkdir(dirname(to), { recursive: true, mode: 0o700 });
      if ("text" in content) await writeFile(to, content.text, { mode: 0o600, flag: "wx" });
      else await copyFile(content.from, to, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);
      await syncToDisk(to);
    }
    await syncToDisk(node.dataDir);
  }

  private stopped(id: NodeId, doing: string): RedisNode {
    const node = this.node(id);
    if (livingProcess(id, this.paths) === null) return node;
    throw new VedetteError(`${doing} ${id}: it runs`);
  }

  private node(id: NodeId): RedisNode {
    const node = this.topology.redis.nodes.find((each) => each.id === id);
    if (node === undefined) throw new VedetteError(`looking for the data of ${id}: it is no Redis node`);
    return node;
  }
}

/** Data that was set aside lies below the data directory itself: it may be a mount, and a rename stays within one. */
function isAside(name: string): boolean {
  return /^aside-\d+$/.test(name);
}

function linkAll(from: string, to: string): void {
  const stat = statSync(from, { throwIfNoEntry: false });
  if (stat === undefined) return; // a running server renames and deletes its files
  makeDir(dirname(to));
  if (stat.isDirectory()) for (const name of readdirSync(from)) linkAll(join(from, name), join(to, name));
  else linkSync(from, to);
}

function sizeOf(path: string): number {
  try {
    const stat = statSync(path);
    if (!stat.isDirectory()) return stat.size;
    return readdirSync(path).reduce((sum, name) => sum + sizeOf(join(path, name)), 0);
  } catch (error) {
    if (errorCode(error) === "ENOENT") return 0; // a running server renames and deletes its files
    throw error;
  }
}
