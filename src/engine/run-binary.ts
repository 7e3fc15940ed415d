import { spawn } from "node:child_process";
import { basename } from "node:path";
import { VedetteError } from "../base/errors.ts";
import { SKIP_HOSTNAME_OPTION } from "../render/node-start-env.ts";
import type { ProgramResult } from "../runtimes/interface/workspace.ts";
import type { BinaryInvocation } from "../runtimes/runtime.ts";
import { getRedisBinaryEnv } from "../runtimes/shared/os/child-environment.ts";

/** How long a process has to exit after SIGTERM before it is killed. */
const KILL_GRACE_PERIOD_MS = 2_000;

/**
 * The maximum output per stream; a process that prints more is killed. Some tools print the content of
 * untrusted files.
 */
const MAX_OUTPUT_CHARS = 32 * 1024 * 1024;

/** A binary has run, and has failed or was killed. */
export class BinaryFailedError extends VedetteError {
  /** The output. The message has only its last lines. */
  readonly stdout: string;

  constructor(message: string, stdout: string) {
    super(message);
    this.stdout = stdout;
  }
}

export interface RunBinaryOptions {
  /** Terminates the process when aborted. */
  signal?: AbortSignal | undefined;
}

/**
 * Runs a binary to completion and returns its stdout. The process has always exited when this function
 * returns or throws.
 * @throws {VedetteError} if it cannot be started or exits with a failure; the error includes its last output
 *   lines
 * @throws the signal's reason if `signal` aborts
 */
export async function runBinary(
  activity: string,
  binary: Pick<BinaryInvocation, "path" | "args">,
  args: readonly string[],
  { signal }: RunBinaryOptions = {},
): Promise<string> {
  signal?.throwIfAborted();
  const env = getRedisBinaryEnv();
  const { path } = binary;
  const child = spawn(path, [...binary.args, ...args], { env, stdio: ["ignore", "pipe", "pipe"] });
  const output = { stdout: "", stderr: "", isCut: false };
  const capture = (stream: "stdout" | "stderr") =>
    child[stream].setEncoding("utf8").on("data", (text: string) => {
      output.isCut ||= output[stream].length + text.length > MAX_OUTPUT_CHARS;
      if (output.isCut) child.kill("SIGKILL");
      else output[stream] += text;
    });
  capture("stdout");
  capture("stderr");
  let killTimer: NodeJS.Timeout | undefined;
  const terminate = () => {
    child.kill("SIGTERM");
    killTimer = setTimeout(() => child.kill("SIGKILL"), KILL_GRACE_PERIOD_MS);
  };
  signal?.addEventListener("abort", terminate, { once: true });
  try {
    const exit = await new Promise<Pick<ProgramResult, "code" | "exitSignal">>((resolve, reject) => {
      child.once("error", reject);
      child.once("close", (code, exitSignal) => resolve({ code, exitSignal }));
    });
    signal?.throwIfAborted();
    return requireSuccessfulExit(activity, path, { ...exit, ...output });
  } catch (error) {
    if (error instanceof VedetteError) throw error;
    throw new VedetteError(`${activity}: running ${basename(path)}`, { cause: error });
  } finally {
    clearTimeout(killTimer);
    signal?.removeEventListener("abort", terminate);
  }
}

/**
 * Returns the stdout of the binary at `path`.
 * @throws {BinaryFailedError} with its last output lines if it has failed. Incomplete output is a failure too, even
 *   if the binary exited before it could be killed.
 */
export function requireSuccessfulExit(activity: string, path: string, result: ProgramResult): string {
  const { code, exitSignal, stdout, isCut } = result;
  if (isCut === true)
    throw new BinaryFailedError(`${activity}: ${basename(path)}: its output exceeds the size limit`, stdout);
  if (code === 0) return stdout;
  const failure = exitSignal === null ? `exit code ${code}` : `killed by ${exitSignal}`;
  throw new BinaryFailedError(`${activity}: ${basename(path)}: ${failure}${formatLastLines(result)}`, stdout);
}

function formatLastLines({ stdout, stderr }: { stdout: string; stderr: string }): string {
  const lines = `${stdout}\n${stderr}`.split("\n").filter((line) => line.trim() !== "");
  return lines
    .slice(-4)
    .map((line) => `\n  ${line.slice(0, 300)}`)
    .join("");
}

/** Returns `redis-cli` or `redis-benchmark` with the TLS arguments that accept a node whose certificate lacks its address. */
export async function withoutHostnameCheck(binary: BinaryInvocation): Promise<BinaryInvocation> {
  if (binary.tlsArgs.length === 0) return binary;
  const probe = { ...binary, args: binary.args.filter((arg) => arg !== "--tty") };
  return runBinary("probing the TLS options", probe, [SKIP_HOSTNAME_OPTION, "--version"]).then(
    () => ({ ...binary, tlsArgs: [...binary.tlsArgs, SKIP_HOSTNAME_OPTION] }),
    () => binary,
  );
}
