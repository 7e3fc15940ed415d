import { randomUUID } from "node:crypto";
import { createReadStream, existsSync, renameSync, rmSync, statSync } from "node:fs";
import { get, type RequestOptions } from "node:http";
import { join } from "node:path";
import { Readable } from "node:stream";
import { writeStreamToFile } from "../../base/stream-to-file.ts";
import { readDiskSpace } from "../../base/disk-space.ts";
import { tryOrNull } from "../../base/errors.ts";
import type { Progress } from "../../cluster/snapshot.ts";
import type { LogSettings } from "../../config/settings/log-settings.ts";
import type { NodeId } from "../../config/topology.ts";
import { ensureLogDir, listLogFiles, rotateLog, rotateOpenLog, shareLogFile } from "../../state/log-files.ts";
import { isProcessAlive } from "../../state/process-identity.ts";
import { createPrivateDir, readText, removeTree, replaceFile } from "../../state/state-files.ts";
import { resolveRealPath } from "../../state/state-marker.ts";
import { getLogDir, type StatePaths } from "../../state/state-paths.ts";
import { applyLogDirSettings } from "../control-plane/log-directory.ts";
import type { NodeDataFileManager } from "../interface/node-data.ts";
import { findServerPid, isAppendingToAof, readLoadOrSaveProgress } from "../shared/os/process-progress.ts";
import { identifyRunningBinary, type RunningBinary } from "./local-binaries.ts";
import { LocalNodeDataFileManager, type DataLayout } from "./local-data.ts";
import { aofContainsCommand, getPathSize, readFileHead } from "./data-file-probes.ts";
import {
  listNodesWithPidFile,
  readPidFile,
  readProcessFacts,
  signalProcess,
  type ProcessFacts,
} from "./pid-files.ts";
import { formatLogTail } from "./process-launcher.ts";

/** A log file. `identity` stays the same when the file is rotated. */
export interface LogFile {
  path: string;
  identity: string;
  bytes: number;
  modifiedAtMs: number;
}

/**
 * Everything that the local runtime does to the servers' files and processes. On a plain host, the server agent
 * runs these methods as the server user, so a link or a PID that a server has planted gains it nothing. Arguments
 * and results are JSON or a stream, and arguments must contain no secret that the servers may not know.
 */
export interface ServerAccess {
  files: {
    /** Returns null if the file does not exist. */
    read(path: string): Promise<string | null>;
    exists(path: string): Promise<boolean>;
    /** Replaces a private file atomically and durably. */
    replace(path: string, content: string): Promise<void>;
    remove(path: string): Promise<void>;
    rename(from: string, to: string): Promise<void>;
    createDir(path: string): Promise<void>;
    getDiskSpace(dir: string): Promise<{ freeBytes: number; totalBytes: number } | null>;
    // See `DataFileProbes`.
    getSize(path: string): Promise<number>;
    resolvePath(path: string): Promise<string>;
    readHead(path: string): Promise<string>;
    containsCommand(dir: string, command: string): Promise<boolean>;
  };
  processes: {
    inspect(id: NodeId): Promise<ProcessFacts>;
    /** Lists the processes that have a PID file. */
    list(): Promise<NodeId[]>;
    /** Returns true if the process in a file with the format of a PID file is alive. */
    isRecordedAlive(file: string): Promise<boolean>;
    signal(pid: number, name: NodeJS.Signals): Promise<void>;
    /** Kills the group of a process, if there is one. */
    killGroup(pid: number): Promise<void>;
    getProgress(pid: number): Promise<Progress | null>;
    isAppendingToAof(pid: number, name: string): Promise<boolean>;
    identifyBinary(pid: number): Promise<RunningBinary | null>;
    /** Returns the status code of a GET request to a local service, or null if it does not reply. */
    probeHttp(target: Pick<RequestOptions, "socketPath" | "host" | "port" | "path">): Promise<number | null>;
  };
  logs: {
    ensureDir(): Promise<void>;
    /** Makes `logs.dir` and `logs.group` effective. */
    applySettings(settings: LogSettings): Promise<void>;
    /** Returns the log files of a process, oldest first. */
    list(id: NodeId): Promise<LogFile[]>;
    /** Streams one of those files from byte `start`. */
    read(id: NodeId, identity: string, start: number): Promise<Readable>;
    formatTail(id: NodeId): Promise<string>;
    /**
     * Rotates a log that is too large. Returns true if it was discarded for lack of space.
     * @param isKeptOpen false if the writer opens the log for every line
     */
    rotate(id: NodeId, settings: LogSettings, isKeptOpen: boolean): Promise<boolean>;
  };
  data: Omit<NodeDataFileManager, "fetch">;
  uploads: {
    /** Stores a stream in a temporary file in `getUploadDir`, and returns the file's path. */
    create(content: Readable): Promise<string>;
    deleteAll(): Promise<void>;
  };
}

/** Returns the access to the files and processes of the user that runs the process `id`. */
export type GetAccess = (id: NodeId) => ServerAccess;

const PROBE_TIMEOUT_MS = 2_000;

/** Returns the directory of the files that wait to be installed in a data directory. */
export function getUploadDir(paths: StatePaths): string {
  return join(paths.serverRoot, "uploads");
}

/**
 * Creates the access that acts with this process's own permissions.
 * @param root the directory with this user's PID files and logs
 */
export function createDirectAccess(layout: DataLayout, paths: StatePaths, root = paths.root): ServerAccess {
  return {
    files: createFileAccess(),
    processes: createProcessAccess(paths, root),
    logs: createLogAccess({ ...paths, root, logs: getLogDir(root) }),
    data: new LocalNodeDataFileManager(layout, paths),
    uploads: {
      create: async (content) => {
        createPrivateDir(getUploadDir(paths));
        const file = join(getUploadDir(paths), randomUUID());
        await writeStreamToFile(content, file);
        return file;
      },
      deleteAll: () => removeTree(getUploadDir(paths)),
    },
  };
}

function createFileAccess(): ServerAccess["files"] {
  return {
    read: async (path) => readText(path),
    exists: async (path) => existsSync(path),
    replace: async (path, content) => replaceFile(path, content),
    remove: async (path) => rmSync(path, { force: true }),
    rename: async (from, to) => renameSync(from, to),
    createDir: async (path) => createPrivateDir(path),
    getDiskSpace: readDiskSpace,
    getSize: async (path) => getPathSize(path),
    resolvePath: async (path) => resolveRealPath(path),
    readHead: async (path) => readFileHead(path),
    containsCommand: async (dir, command) => aofContainsCommand(dir, command),
  };
}

function createProcessAccess(paths: StatePaths, root: string): ServerAccess["processes"] {
  return {
    inspect: async (id) => readProcessFacts(id, paths),
    list: async () => listNodesWithPidFile({ run: join(root, "run") }),
    isRecordedAlive: async (file) => {
      const identity = readPidFile(file);
      return identity !== null && isProcessAlive(identity);
    },
    signal: async (pid, name) => signalProcess(pid, name),
    killGroup: async (pid) => void tryOrNull(() => process.kill(-pid, "SIGKILL")),
    getProgress: async (pid) => readLoadOrSaveProgress(findServerPid(pid) ?? pid),
    isAppendingToAof: async (pid, name) => isAppendingToAof(findServerPid(pid) ?? pid, name),
    identifyBinary: async (pid) => identifyRunningBinary(pid),
    probeHttp: (target) =>
      new Promise((resolve) => {
        const options = { ...target, agent: false, signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) };
        get(options, (response) => resolve(response.resume().statusCode ?? null)).on("error", () =>
          resolve(null),
        );
      }),
  };
}

function createLogAccess(paths: StatePaths): ServerAccess["logs"] {
  const list = async (id: NodeId): Promise<LogFile[]> =>
    listLogFiles(paths.log(id)).flatMap((path) => {
      const stats = statSync(path, { throwIfNoEntry: false });
      if (stats === undefined) return [];
      // The file system reuses the inode of a deleted file.
      const identity = `${stats.ino}-${Math.round(stats.birthtimeMs)}`;
      return { path, identity, bytes: stats.size, modifiedAtMs: stats.mtimeMs };
    });
  return {
    ensureDir: async () => ensureLogDir(paths.logs),
    applySettings: async (settings) => applyLogDirSettings(settings, paths),
    list,
    read: async (id, identity, start) => {
      const file = (await list(id)).find((each) => each.identity === identity);
      return file === undefined ? Readable.from([]) : createReadStream(file.path, { start });
    },
    formatTail: async (id) => formatLogTail(id, paths),
    rotate: async (id, { maxBytes, keep }, isKeptOpen) => {
      const log = paths.log(id);
      ensureLogDir(paths.logs);
      if (!existsSync(log)) return false;
      const isDiscarded = isKeptOpen && (await rotateOpenLog(log, maxBytes, keep)) === "discarded";
      if (!isKeptOpen) rotateLog(log, maxBytes, keep);
      shareLogFile(log);
      return isDiscarded;
    },
  };
}
