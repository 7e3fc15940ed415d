import type { Readable } from "node:stream";
import type { ClusterNode, NodeId } from "../../config/topology.ts";
import type { FileSystemFeature } from "../../state/file-system-features.ts";

/** The disk usage of a node's data and the free space on its disk. */
export interface DataDiskUsage {
  /** Identifies the disk, which several nodes may share. */
  disk: string;
  freeBytes: number;
  /** The current size of the node's data. */
  bytes: number;
  /** The locations of data that was set aside earlier: absolute paths, or paths in a volume. */
  asideLocations: string[];
}

/** A file to install in a data directory. Its content is a copy of a local file or a short text. */
export interface FileToInstall {
  /** The path relative to the data directory, with `/` as the separator. */
  path: string;
  content: { from: string } | { text: string };
}

/** A file to add to a node's safety copies: a hard link to a path in its data directory, or a short text. */
export interface SafetyCopyFile {
  /** The path relative to `held/copies`. */
  path: string;
  content: { link: string } | { text: string };
}

/** A file in a node's data directory. */
export interface DataFile {
  name: string;
  bytes: number;
  /** The modification time (Unix ms), accurate to one second or better. */
  modifiedAtMs: number;
}

/** File sizes in bytes, by path relative to the listed directory. */
export type FileSizes = Record<string, number>;

/** Access to the data files of Redis nodes. Methods that modify the data fail while the node is running. */
export interface NodeDataFileManager {
  getDiskUsage(node: NodeId): Promise<DataDiskUsage>;
  /** Returns a feature of `DATA_DIR_FEATURES` that the file system of a node's data is known to lack, or null. */
  findMissingFeature(node: NodeId): Promise<FileSystemFeature | null>;
  /**
   * Lists the files of a node's current data, or of the data that was set aside with `stamp`, recursively. A
   * missing directory has no files. Throws if the disk cannot be read.
   */
  listFileSizes(node: NodeId, stamp: number | null): Promise<FileSizes>;
  /**
   * Moves all of a node's data to a directory that the node does not read, and returns that location. Continues
   * an interrupted move, but throws instead of overwriting a file there.
   */
  setAside(node: NodeId, stamp: number): Promise<string>;
  /**
   * Hard-links all of a node's data into a directory that the node does not read, so that it survives
   * whatever the node does next. Returns that location, or null if the node has no data. Uses no extra space
   * while the node keeps its files, except for `temp-*.incr`. That AOF file is copied, because a full resync truncates
   * it (openNewIncrAofForAppend in the Redis source).
   */
  linkAside(node: NodeId, stamp: number): Promise<string | null>;
  /**
   * Replaces a node's current data with a copy of the data that was set aside with `stamp`. The set-aside data
   * stays unchanged, even when the node runs, so the call can be repeated.
   * @throws if that data does not exist; nothing is deleted in that case
   */
  restoreAside(node: NodeId, stamp: number): Promise<void>;
  /**
   * Adds files to a node's safety copies in this order, and syncs them. The node may be running. Skips a link whose path
   * exists, and throws if that of a text does.
   */
  addSafetyCopyFiles(node: NodeId, files: readonly SafetyCopyFile[]): Promise<void>;
  /** Deletes the data that was set aside with `stamp`, or all set-aside data if `stamp` is null. */
  deleteAside(node: NodeId, stamp: number | null): Promise<void>;
  /** Deletes a node's current data, and keeps all set-aside data. */
  deleteCurrent(node: NodeId): Promise<void>;
  /** Copies a node's file to a local path that does not exist yet. The node may be running. */
  fetch(node: NodeId, name: string, to: string): Promise<void>;
  /** Lists the files in a subdirectory of the data directory. Returns an empty list if it does not exist. */
  list(node: NodeId, dir: string): Promise<DataFile[]>;
  /** Streams a file, which may be growing, from byte `start` up to `end` (default: its current end). */
  read(node: NodeId, path: string, start: number, end?: number): Promise<Readable>;
  /**
   * Hard-links a file into the node's `held/WORK` directory, so that it survives deletion by the server and
   * still reflects later appends. Does nothing if the link exists.
   */
  pinFile(node: NodeId, task: HardLinkOwnerTask, path: string): Promise<void>;
  /** Removes the given hard links or subdirectories of a task, or all of them if `names` is null. */
  unpinFiles(node: NodeId, task: HardLinkOwnerTask, names: readonly string[] | null): Promise<void>;
  /**
   * Returns the configuration that a data node or Sentinel starts with, including its own rewrites. Returns
   * null if there is none yet.
   */
  readConfig(node: ClusterNode): Promise<string | null>;
  /** Installs files in an empty data directory. */
  install(node: NodeId, files: readonly FileToInstall[]): Promise<void>;
}

/** The tasks that keep hard links or markers below a node's `held/`. Each task has its own directory. */
export type HardLinkOwnerTask = "archive" | "backup" | "copies" | "restarts";

/** Returns the directory of a task's hard links, relative to the data directory. */
export function getTaskHardLinkDir(task: HardLinkOwnerTask): string {
  return `held/${task}`;
}
