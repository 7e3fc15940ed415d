import { execFile, type ChildProcess, type StdioOptions } from "node:child_process";
import { closeSync, readFileSync } from "node:fs";
import { promisify } from "node:util";
import { getErrorCode } from "../base/errors.ts";
import { spawnDetached } from "../runtimes/control-plane/processes/detached-process.ts";
import { resolvePackageFile } from "../runtimes/control-plane/package-files.ts";
import type { Topology } from "../config/topology.ts";
import { openLogFile } from "../state/log-files.ts";
import { parseLocalErrorDocument } from "../base/reported-error.ts";

/** The topology fields that identify a cluster on the command line. */
type ClusterRef = Pick<Topology, "file" | "runtime" | "baseDir">;

const MAX_ERROR_LENGTH = 300;
const MAX_OUTPUT_BYTES = 10_000_000;

/**
 * Runs a `vedette` command in a detached process, which continues if the supervisor exits. The command's
 * stderr goes to the log file.
 * @returns null on success, otherwise the reason for the failure
 */
export async function runDetachedCliCommand(
  topology: Topology,
  logFile: string,
  ...command: string[]
): Promise<string | null> {
  return waitForCommand(spawnSupervisedCommand(topology, logFile, command, "ignore"), logFile);
}

/** Starts a `vedette` command like `runDetachedCliCommand`, with pipes for stdin and stdout if `io` says so. */
export function spawnSupervisedCommand(
  topology: Topology,
  logFile: string,
  command: readonly string[],
  io: "ignore" | "pipe",
  nodeOptions: readonly string[] = [],
): ChildProcess {
  const logFd = openLogFile(logFile, "w");
  const stdio = [io, io, logFd] satisfies StdioOptions;
  const options = { cwd: topology.baseDir, stdio, env: { ...process.env, VEDETTE_VIA: "supervisor" } };
  const child = spawnDetached(
    process.execPath,
    [...nodeOptions, ...buildCliArgs(topology, command)],
    options,
  );
  closeSync(logFd);
  return child;
}

/** Waits until a command has exited. Returns null on success, otherwise the reason for the failure. */
export async function waitForCommand(child: ChildProcess, logFile: string): Promise<string | null> {
  const failure = await new Promise<string | null>((resolve) => {
    child.once("error", (error) => resolve(error.message));
    child.once("close", (code, signal) => {
      resolve(signal === null ? (code === 0 ? null : `exit code ${code}`) : `killed by ${signal}`);
    });
  });
  // The last line that a killed command logged is only its progress.
  return failure === null || child.signalCode !== null ? failure : (readErrorFromLog(logFile) ?? failure);
}

/** Returns true if the supervisor started the current command. */
export function isStartedBySupervisor(): boolean {
  return process.env["VEDETTE_VIA"] === "supervisor";
}

/**
 * Runs a short `vedette` command in a child process and returns its stdout, even if the exit code reports an
 * unhealthy cluster. Throws if the command fails without a result. `signal` terminates the command.
 */
export async function captureCliOutput(
  topology: ClusterRef,
  command: readonly string[],
  signal?: AbortSignal,
): Promise<string> {
  const options = { cwd: topology.baseDir, maxBuffer: MAX_OUTPUT_BYTES, signal };
  try {
    return (await promisify(execFile)(process.execPath, buildCliArgs(topology, command), options)).stdout;
  } catch (error) {
    const stdout = error instanceof Error && "stdout" in error ? error.stdout : "";
    if (typeof stdout !== "string" || stdout === "") throw error;
    const reported = parseLocalErrorDocument(stdout);
    if (reported !== null) throw reported;
    return stdout;
  }
}

/** Returns the Node.js arguments that run a `vedette` command against this cluster. */
export function buildCliArgs({ file, runtime }: ClusterRef, command: readonly string[]): string[] {
  const fileArgs = file === null ? [] : ["-f", file];
  return [resolvePackageFile("dist/vedette.js"), ...fileArgs, "--runtime", runtime, ...command];
}

/**
 * Returns the failed command's error message from its log file, or else the last nonempty line. Returns null
 * if there is neither.
 */
function readErrorFromLog(logFile: string): string | null {
  try {
    const lines = readFileSync(logFile, "utf8").split("\n");
    const message = lines.find((line) => line.startsWith("vedette: "))?.replace("vedette: ", "");
    return (
      (message ?? lines.findLast((line) => line.trim() !== "")?.trim())?.slice(0, MAX_ERROR_LENGTH) ?? null
    );
  } catch (error) {
    if (getErrorCode(error) === null) throw error;
    return null;
  }
}
