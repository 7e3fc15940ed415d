import { readdir, stat } from "node:fs/promises";
import { freemem } from "node:os";
import { dirname, join } from "node:path";
import { VedetteError } from "../../base/errors.ts";
import { tryReadText } from "../../base/file-reads.ts";
import { computeFreeMemory, type FreeMemory } from "../../base/free-memory.ts";
import type { Context } from "../../engine/context.ts";
import type { Workspace } from "../../runtimes/interface/workspace.ts";
import type { BinaryInvocation } from "../../runtimes/runtime.ts";
import { checkRoomToContinue, checkRoomToStart, type MemoryShortage } from "./scratch-memory-policy.ts";

/** A server allocates up to about 25 MB in this time while it loads. */
const WATCH_INTERVAL_MS = 50;
const OWN_CGROUPS = "proc/self/cgroup";

/** There is too little memory for a temporary server. */
export class InsufficientMemoryError extends VedetteError {
  constructor(action: string, { reason, next }: MemoryShortage) {
    super(`${action}: ${reason}`, { next });
  }
}

/** The data that a temporary server loads. The fields are those of `ScratchServerOptions`. */
interface ScratchData {
  rdb: string;
  appendOnly?: { dir: string | null };
  memoryBytes?: number;
  action: string;
}

/** Calls `onShortage` once if memory runs low. Returns a function that ends the watch. */
export type MemoryWatch = (onShortage: (error: InsufficientMemoryError) => void) => () => void;

/**
 * Checks that the host, and every cgroup that will contain a temporary server, has room for its data. The OOM killer
 * alone would come too late: the master would swap first, and Kubernetes kills the whole container.
 *
 * @returns the watch to start with the server
 * @throws {InsufficientMemoryError}
 */
export async function requireScratchMemory(
  { topology: { runtime } }: Context,
  data: ScratchData,
  place: { binary: BinaryInvocation; workspace: Workspace | undefined },
): Promise<MemoryWatch> {
  const cgroups = await readServerCgroups(place.binary, place.workspace);
  const readFree = (): FreeMemory =>
    computeFreeMemory((path) => (path === OWN_CGROUPS ? cgroups : tryReadText(`/${path}`)), freemem(), []);
  const dataBytes = Math.max(data.memoryBytes ?? 0, await measureDataFile(data));
  const free = readFree();
  const refusal = checkRoomToStart(runtime, free, dataBytes);
  if (refusal !== null) throw new InsufficientMemoryError(data.action, refusal);
  return (onShortage) => {
    // Other systems do not count their file cache as free, so that loading any file would look like a shortage.
    if (process.platform !== "linux") return () => {};
    const timer = setInterval(() => {
      const shortage = checkRoomToContinue(runtime, readFree(), { dataBytes, freeAtStart: free.bytes });
      if (shortage === null) return;
      clearInterval(timer);
      onShortage(new InsufficientMemoryError(data.action, shortage));
    }, WATCH_INTERVAL_MS);
    return () => clearInterval(timer);
  };
}

/** Returns the future `/proc/self/cgroup` of the server, or null for a new container, which has no limit. */
async function readServerCgroups(
  binary: BinaryInvocation,
  workspace: Workspace | undefined,
): Promise<string | null> {
  if (workspace !== undefined) return (await workspace.run(["cat", `/${OWN_CGROUPS}`])).stdout;
  return binary.startsContainer === true ? null : tryReadText(`/${OWN_CGROUPS}`);
}

/** Returns the size of the RDB file or the AOF's base file, which is less than the data takes in memory, or 0 without one. */
async function measureDataFile({ rdb, appendOnly }: ScratchData): Promise<number> {
  const measure = async (path: string) => (await stat(path).catch(() => null))?.size ?? 0;
  if (appendOnly?.dir == null) return measure(rdb);
  const dir = join(dirname(rdb), appendOnly.dir);
  const bases = (await readdir(dir)).filter((name) => name.endsWith(".base.rdb"));
  return Math.max(0, ...(await Promise.all(bases.map((name) => measure(join(dir, name))))));
}
