import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, symlinkSync } from "node:fs";
import { mkdir, open, rm } from "node:fs/promises";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { PassThrough, type Readable } from "node:stream";
import prettyBytes from "pretty-bytes";
import { writeStreamToFile } from "../../base/stream-to-file.ts";
import { readDiskSpace, RESERVED_DISK_BYTES } from "../../base/disk-space.ts";
import { tryOrNull, VedetteError } from "../../base/errors.ts";
import { getServerEnv } from "../shared/os/child-environment.ts";
import type { ProgramResult } from "../interface/workspace.ts";

/** The server agent's side of a `Workspace`. The caller chooses the ID. */
export interface WorkspaceService {
  /** Creates a workspace, which exists until the returned stream is destroyed, as it is when the caller disconnects. */
  open(id: string, holdsData: boolean): Promise<Readable>;
  write(content: Readable, id: string, name: string, bytes: number): Promise<void>;
  read(id: string, name: string): Promise<Readable>;
  run(id: string, command: readonly string[]): Promise<ProgramResult>;
  /** Sends `input` to a Unix socket, and returns the replies. */
  connect(input: Readable, id: string, name: string): Promise<Readable>;
  /** Resolves when the programs have exited and the files are deleted. */
  close(id: string): Promise<void>;
}

/** How much of the end of each output stream of a program is kept. */
export const MAX_OUTPUT_CHARS = 2 * 1024 * 1024;

interface OpenWorkspace {
  /** May be a link, because the path of a socket is limited to about 100 characters. */
  dir: string;
  ownedDirs: string[];
  running: Map<ChildProcess, Promise<unknown>>;
}

/** Creates the service. It keeps data sets in `dataRoot`, where it first deletes those of a killed predecessor. */
export function createWorkspaceService(dataRoot: string): WorkspaceService {
  const workspaces = new Map<string, OpenWorkspace>();
  const deleteDir = (dir: string) => rm(dir, { recursive: true, force: true }).catch(() => {});
  const leftoversDeleted = deleteDir(dataRoot);
  const get = (id: string) => {
    const workspace = workspaces.get(id);
    if (workspace === undefined) throw new VedetteError("the server agent has closed the workspace");
    return workspace;
  };
  const close = async (id: string) => {
    const workspace = workspaces.get(id);
    if (workspace === undefined) return;
    workspaces.delete(id);
    for (const { pid } of workspace.running.keys())
      if (pid !== undefined) tryOrNull(() => process.kill(-pid, "SIGKILL"));
    await Promise.allSettled(workspace.running.values());
    for (const dir of workspace.ownedDirs) await deleteDir(dir);
  };
  return {
    async open(id, holdsData) {
      await leftoversDeleted;
      const dataDir = join(dataRoot, id);
      if (holdsData) mkdirSync(dataDir, { recursive: true, mode: 0o700 });
      const shortDir = mkdtempSync(join(tmpdir(), "vedette-"));
      const dir = join(shortDir, "d");
      if (holdsData) symlinkSync(dataDir, dir);
      else mkdirSync(dir);
      workspaces.set(id, { dir, ownedDirs: [dataDir, shortDir], running: new Map() });
      const lifetime = new PassThrough().once("close", () => void close(id));
      lifetime.write("\n"); // Node.js sends the reply's headers with its first byte
      return lifetime;
    },

    async write(content, id, name, bytes) {
      const { dir } = get(id);
      // The data node may share the volume, and stops accepting writes if it is full.
      const neededBytes = bytes + Math.min(bytes, RESERVED_DISK_BYTES);
      const freeBytes = (await readDiskSpace(dir))?.freeBytes ?? 0;
      if (freeBytes < neededBytes)
        throw new VedetteError(
          `a temporary copy of ${name} needs ${prettyBytes(neededBytes)}, but only ${prettyBytes(freeBytes)} is free`,
          { next: `free some space on the volume of ${dirname(dataRoot)}` },
        );
      await mkdir(dirname(join(dir, name)), { recursive: true });
      await writeStreamToFile(content, join(dir, name));
    },

    read: async (id, name) => (await open(join(get(id).dir, name))).createReadStream(),

    async run(id, [program = "", ...args]) {
      const { dir, running } = get(id);
      // `detached` creates a process group, so that `close` also kills the program's children.
      const child = spawn(program, args, { cwd: dir, env: getServerEnv(), detached: true });
      const output = { stdout: "", stderr: "", isCut: false };
      for (const name of ["stdout", "stderr"] as const)
        child[name].setEncoding("utf8").on("data", (text: string) => {
          output.isCut ||= output[name].length + text.length > MAX_OUTPUT_CHARS;
          output[name] = (output[name] + text).slice(-MAX_OUTPUT_CHARS);
        });
      const closed = once(child, "close").finally(() => running.delete(child));
      running.set(child, closed);
      await closed;
      return { code: child.exitCode, exitSignal: child.signalCode, ...output };
    },

    async connect(input, id, name) {
      const socket = connect(join(get(id).dir, name));
      await once(socket, "connect");
      return input.pipe(socket);
    },

    close,
  };
}
