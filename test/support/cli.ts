import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { cpSync } from "node:fs";
import { join, resolve } from "node:path";
import { text as readAll } from "node:stream/consumers";
import { listProgramWords, PROGRAM_VARIABLE } from "../../src/base/program-name.ts";
import type { Io } from "../../src/terminal/io.ts";
import { runCli } from "../../src/cli/main.ts";
import { NO_COLORS } from "../../src/terminal/colors.ts";
import { waitFor } from "./wait-timeout.ts";

/** The exit code, stdout and stderr of a CLI run. */
export interface CliResult {
  code: number | null;
  out: string;
  err: string;
}

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

const CLI_PATH = resolve("dist/vedette.js");

/**
 * Copies the built package into `dir` and returns the path of its CLI entry point. Tests that run as another
 * user need the copy, because only the owner can enter the checkout's directory.
 */
export function copyPackageTo(dir: string): string {
  const copy = join(dir, "package");
  for (const part of ["dist", "assets", "package.json"]) cpSync(part, join(copy, part), { recursive: true });
  return join(copy, "dist/vedette.js");
}

/** Runs the built CLI synchronously in a child process, without a terminal. */
export function runVedetteSync(cwd: string, ...args: string[]): CliResult {
  return spawnCliSync({ cwd }, args);
}

/**
 * Waits until `vedette health` succeeds, for example after a start or a repair. Polling is needed because on
 * a busy host a Sentinel can briefly consider a node down.
 * @throws {WaitTimeoutError} after 30 s, with the command's last output
 */
export async function waitForHealthSuccess(cwd: string): Promise<void> {
  let lastOutput = "";
  const isHealthy = async () => {
    const { code, out, err } = await runVedetteInProcess(cwd, "health");
    lastOutput = out + err;
    return code === 0;
  };
  await waitFor(`\`vedette health\` to succeed`, isHealthy, {
    timeoutMs: 30_000,
    intervalMs: 500,
    describeState: () => lastOutput,
  });
}

/** Runs the built CLI with additional environment variables, such as a PATH that contains stub binaries. */
export function runVedetteWithEnv(env: NodeJS.ProcessEnv, cwd: string, ...args: string[]): CliResult {
  return spawnCliSync({ cwd, env: { ...getUserEnv(), ...env } }, args);
}

/** Runs the built CLI with the given group ID, so that a firewall rule can match its packets. */
export function runVedetteAsGroup(gid: number, cwd: string, ...args: string[]): CliResult {
  return spawnCliSync({ cwd, gid }, args);
}

function spawnCliSync(
  options: { cwd: string; gid?: number; env?: NodeJS.ProcessEnv },
  args: string[],
): CliResult {
  const result = spawnSync(process.execPath, [CLI_PATH, ...args], {
    env: getUserEnv(),
    ...options,
    encoding: "utf8",
    maxBuffer: 64 * 1024 * 1024,
  });
  return { code: result.status, out: result.stdout, err: result.stderr };
}

/**
 * Runs the built CLI with an extra inherited file descriptor, as `(flock -n 20 && vedette up) 20>lock` does.
 * Uses descriptor 20, because Node.js already keeps child processes from inheriting descriptors below 16.
 */
export function runVedetteWithOpenFd(fd: number, cwd: string, ...args: string[]): CliResult {
  const unusedFds = Array.from({ length: 17 }, () => "ignore" as const);
  const result = spawnSync(process.execPath, [CLI_PATH, ...args], {
    cwd,
    encoding: "utf8",
    env: getUserEnv(),
    stdio: ["ignore", "pipe", "pipe", ...unusedFds, fd],
  });
  return { code: result.status, out: result.stdout, err: result.stderr };
}

/** Starts the built CLI in a child process and returns without waiting for it to exit. */
export function spawnVedette(cwd: string, ...args: string[]): ChildProcess {
  return spawn(process.execPath, [CLI_PATH, ...args], {
    cwd,
    stdio: ["ignore", "pipe", "pipe"],
    env: getUserEnv(),
  });
}

/** Runs the built CLI in a child process without blocking the test's event loop. */
export async function runVedetteAsync(cwd: string, ...args: string[]): Promise<CliResult> {
  const child = spawn(process.execPath, [CLI_PATH, ...args], {
    cwd,
    env: getUserEnv(),
    stdio: ["ignore", "pipe", "pipe"],
  });
  const [out, err] = await Promise.all([readAll(child.stdout), readAll(child.stderr), once(child, "exit")]);
  return { code: child.exitCode, out, err };
}

/**
 * Returns the environment without the variables that vitest sets, so that the CLI behaves as it does for a
 * user.
 */
function getUserEnv(): NodeJS.ProcessEnv {
  const { VITEST: _, NO_COLOR: __, FORCE_COLOR: ___, ...env } = process.env;
  return env;
}

/**
 * Runs a CLI command inside the test process. This takes a tenth of the time of `runVedetteSync`, which loads
 * Node.js and Vedette on every call.
 *
 * Use a child process for commands that launch other programs, use a terminal or are killed by a signal.
 * `up`, `status`, `health` and `down` are also each tested once as a child process.
 */
export async function runVedetteInProcess(cwd: string, ...args: string[]): Promise<CliResult> {
  const output = { out: "", err: "" };
  const ensureNewline = (text: string) => (text.endsWith("\n") ? text : `${text}\n`);
  const originalCwd = process.cwd();
  const originalListeners = SIGNALS.map((name) => [name, process.listeners(name)] as const);
  process.chdir(cwd);
  try {
    const code = await runCli(args, {
      ...createSilentIo(),
      out: (text) => void (output.out += ensureNewline(text)),
      log: (text) => void (output.err += ensureNewline(text)),
    });
    return { code, ...output };
  } finally {
    process.chdir(originalCwd);
    // Overlapping commands would leave one command's `-f FILE` in the suggestions of all later tests.
    if (listProgramWords().length > 1) delete process.env[PROGRAM_VARIABLE];
    // Remove the signal handlers that the command installed, because the test process keeps running.
    for (const [name, listeners] of originalListeners)
      for (const listener of process.listeners(name))
        if (!listeners.includes(listener)) process.off(name, listener);
  }
}

/** Returns a non-interactive `Io` that discards all output. */
export function createSilentIo(): Io {
  return {
    out: () => {},
    log: () => {},
    colors: NO_COLORS,
    interactive: false,
    terminal: false,
    lowerPriority: () => {},
    switchedUser: null,
  };
}
