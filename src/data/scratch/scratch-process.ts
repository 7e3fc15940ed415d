import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { basename, dirname } from "node:path";
import type { Workspace } from "../../runtimes/interface/workspace.ts";
import type { BinaryInvocation } from "../../runtimes/runtime.ts";
import { getRedisBinaryEnv } from "../../runtimes/shared/os/child-environment.ts";

const STOP_TIMEOUT_MS = 5_000;
const KEPT_OUTPUT_CHARS = 8_000;

/** How a scratch server has ended. `cause` is set if it could not be started or observed. */
export interface ScratchExit {
  code: number | null;
  exitSignal: string | null;
  output: string;
  cause?: unknown;
}

/** The process of a scratch server. */
export interface ScratchProcess {
  /** Returns null while it runs. */
  getExit(): ScratchExit | null;
  stop(): Promise<void>;
}

/** Starts a scratch server as a child of this process. */
export function spawnScratchProcess(binary: BinaryInvocation, conf: string): ScratchProcess {
  const server = spawn(binary.path, [...binary.args, conf], { env: getRedisBinaryEnv(), stdio: "pipe" });
  let output = "";
  let cause: unknown;
  for (const stream of [server.stdout, server.stderr])
    stream
      .setEncoding("utf8")
      .on("data", (chunk: string) => (output = (output + chunk).slice(-KEPT_OUTPUT_CHARS)));
  server.once("error", (error) => (cause = error));
  return {
    getExit() {
      const { exitCode: code, signalCode: exitSignal } = server;
      const hasExited = cause !== undefined || code !== null || exitSignal !== null;
      return hasExited ? { code, exitSignal, output, cause } : null;
    },
    stop: () => stopChild(server),
  };
}

/**
 * Starts a scratch server in a workspace, with copies of its files.
 * @param data the file or directory that it loads, relative to the directory of `conf`
 * @param socket the local path at which to reach it; the server's own socket has the same name
 */
export async function startScratchProcessIn(
  workspace: Workspace,
  binary: BinaryInvocation,
  { conf, data, socket }: { conf: string; data: string; socket: string },
): Promise<ScratchProcess> {
  for (const name of [basename(conf), data]) await workspace.upload(dirname(conf), name);
  await workspace.forwardSocket(socket, basename(socket));
  let exit: ScratchExit | null = null;
  workspace.run([binary.path, ...binary.args, `./${basename(conf)}`]).then(
    ({ code, exitSignal, stdout, stderr }) =>
      (exit = { code, exitSignal, output: (stdout + stderr).slice(-KEPT_OUTPUT_CHARS) }),
    (cause: unknown) => (exit = { code: null, exitSignal: null, output: "", cause }),
  );
  return { getExit: () => exit, stop: () => workspace.close() };
}

async function stopChild(server: ChildProcess): Promise<void> {
  if (server.pid === undefined || server.exitCode !== null || server.signalCode !== null) return;
  const exited = once(server, "exit");
  server.kill("SIGTERM");
  const killTimer = setTimeout(() => server.kill("SIGKILL"), STOP_TIMEOUT_MS);
  await exited;
  clearTimeout(killTimer);
}
