import type { Readable } from "node:stream";
import { VedetteError } from "../errors.ts";
import type { ClusterNode, NodeId } from "../topology/model.ts";

/** The disk under a node's data. */
export interface DataDiskUsage {
  /** Tells it from other disks: nodes may share one. */
  disk: string;
  freeBytes: number;
  /** The size of the node's data now. */
  bytes: number;
  /** Data that was set aside before: absolute paths, or places in a volume. */
  aside: string[];
}

/** A file to be put into a data directory: a copy of one of this machine, or a short text. */
export interface FileToInstall {
  /** Below the data directory, with `/`. */
  path: string;
  content: { from: string } | { text: string };
}

/** A file of a node. */
export interface DataFile {
  name: string;
  bytes: number;
  /** Wall clock ms, of the second at least. */
  modifiedAtMs: number;
}

/** The files of Redis nodes. Changing any of them is refused while the node runs. */
export interface NodeData {
  getDiskUsage(node: NodeId): Promise<DataDiskUsage>;
  /** Moves everything out of the node's sight and returns where to. */
  setAside(node: NodeId, stamp: number): Promise<string>;
  /**
   * Gives all that the node holds a second name out of its sight, so that it stays there whatever the node does next. Returns
   * where; null when it holds nothing. Costs nothing while the node keeps its files.
   */
  linkAside(node: NodeId, stamp: number): Promise<string | null>;
  /**
   * Moves what was set aside then back; nothing happens when there is none. Deletes what the node holds now, unless it is
   * to be merged: then it is the part that was never moved.
   */
  restoreAside(node: NodeId, stamp: number, merge: boolean): Promise<void>;
  /** Deletes all that was ever set aside for a node. */
  deleteAside(node: NodeId): Promise<void>;
  /** Copies a file, also of a running node, to a path of this machine that is free. */
  fetch(node: NodeId, name: string, to: string): Promise<void>;
  /** The files of a directory below the data directory; none where there is no such directory. */
  list(node: NodeId, dir: string): Promise<DataFile[]>;
  /** The bytes of a file, also one that grows, from `start` up to `end`; without it to where it ends now. */
  read(node: NodeId, path: string, start: number, end?: number): Promise<Readable>;
  /**
   * Gives a file a second name in the node's directory `held/WORK`, so that it outlives its deletion by the server and
   * is the same file as long as it grows. Fine when it has one already.
   */
  pinFile(node: NodeId, task: PinningTask, path: string): Promise<void>;
  /**
   * The same for a directory of append-only files, with `prefix` before their names: its manifest and all files that it names, in
   * the place of others that the work holds by the same names.
   */
  pinAofFiles(node: NodeId, task: PinningTask, dir: string, prefix: string): Promise<void>;
  /** Takes such names away again; null: all of that work. */
  unpinFiles(node: NodeId, task: PinningTask, names: readonly string[] | null): Promise<void>;
  /** The configuration that a node or Sentinel starts with, as it has rewritten it; null while there is none. */
  readConfig(node: ClusterNode): Promise<string | null>;
  /** Puts files into an empty data directory. */
  install(node: NodeId, files: readonly FileToInstall[]): Promise<void>;
}

/** Works that hold files of a node, each its own. */
export type PinningTask = "archive" | "backup" | "lost-writes";

/** Where they are, below the data directory. */
export function getPinnedFilesDir(task: PinningTask): string {
  return `held/${task}`;
}

const rejectNoDataAccess = async (): Promise<never> => {
  throw new VedetteError("acting on the data of a node: there is none within reach from here");
};

/** For a place that sees nodes through the network alone. */
export const NO_DATA_ACCESS: NodeData = {
  getDiskUsage: rejectNoDataAccess,
  setAside: rejectNoDataAccess,
  linkAside: rejectNoDataAccess,
  restoreAside: rejectNoDataAccess,
  deleteAside: rejectNoDataAccess,
  fetch: rejectNoDataAccess,
  list: rejectNoDataAccess,
  read: rejectNoDataAccess,
  readConfig: rejectNoDataAccess,
  pinFile: rejectNoDataAccess,
  pinAofFiles: rejectNoDataAccess,
  unpinFiles: rejectNoDataAccess,
  install: rejectNoDataAccess,
};
