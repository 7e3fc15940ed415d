import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { cpSync } from "node:fs";
import { join, resolve } from "node:path";
import { text as readAll } from "node:stream/consumers";
import { pollUntil } from "../../src/clock.ts";
import type { Io } from "../../src/cli/io.ts";
import { runCli } from "../../src/cli/main.ts";
import { NO_COLORS } from "../../src/cli/print/colours.ts";
import { WaitTimeoutError } from "./wait-timeout.ts";

export interface CliResult {
  code: number | null;
  out: string;
  err: string;
}

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

const CLI_PATH = resolve("dist/vedette.js");

/** The command in a copy of the package below `dir`, for another user: only its owner may enter a checkout's directory. */
export function copyPackageTo(dir: string): string {
  const copy = join(dir, "package");
  for (const part of ["dist", "assets", "package.json"]) cpSync(part, join(copy, part), { recursive: true });
  return join(copy, "dist/vedette.js");
}

/** Runs the built command as a user would, without a terminal. */
export function runVedetteSync(cwd: string, ...args: string[]): CliResult {
  return spawnCliSync({ cwd }, args);
}

/**
 * Waits until `vedette health` finds nothing, as after a start or a repair. On a busy machine a Sentinel may think for a moment
 * that a node is down; what stays is in the error.
 */
export async function waitForHealthSuccess(cwd: string): Promise<void> {
  let lastOutput = "";
  const isHealthy = async () => {
    const { code, out, err } = await runVedetteInProcess(cwd, "health");
    lastOutput = out + err;
    return code === 0;
  };
  if (await pollUntil(isHealthy, { timeoutMs: 30_000, intervalMs: 500 })) return;
  throw new WaitTimeoutError(`not healthy:\n${lastOutput}`);
}

/** With other variables than ours, such as a PATH with programs of the test. */
export function runVedetteWithEnv(env: NodeJS.ProcessEnv, cwd: string, ...args: string[]): CliResult {
  return spawnCliSync({ cwd, env: { ...getUserEnv(), ...env } }, args);
}

/** As a user of this group, whom a firewall can tell from others. */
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
    maxBuffer: 64 * 1024 * 1024, // what `vedette render --program` prints
  });
  return { code: result.status, out: result.stdout, err: result.stderr };
}

/**
 * As `vedette`, typed where a further file is open, as `(flock -n 20 && vedette up) 20>lock` does. Below 16 Node itself
 * keeps files from its children.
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

/** Starts the built command and leaves it running. */
export function spawnVedette(cwd: string, ...args: string[]): ChildProcess {
  return spawn(process.execPath, [CLI_PATH, ...args], {
    cwd,
    stdio: ["ignore", "pipe", "pipe"],
    env: getUserEnv(),
  });
}

/** As `vedette`, while this process goes on with what it does. */
export async function runVedetteAsync(cwd: string, ...args: string[]): Promise<CliResult> {
  const child = spawn(process.execPath, [CLI_PATH, ...args], {
    cwd,
    env: getUserEnv(),
    stdio: ["ignore", "pipe", "pipe"],
  });
  const [out, err] = await Promise.all([readAll(child.stdout), readAll(child.stderr), once(child, "exit")]);
  return { code: child.exitCode, out, err };
}

/** Without what vitest sets: the command must behave as it does for a user. */
function getUserEnv(): NodeJS.ProcessEnv {
  const { VITEST: _, NO_COLOR: __, FORCE_COLOR: ___, ...env } = process.env;
  return env;
}

/**
 * The same command line within this process, which costs a tenth of the time: a process reads Node and Vedette anew. What starts
 * programs, speaks to a terminal or is ended from outside is started as a user starts it, and so are `up`, `status`, `health` and
 * `down` once.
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
    // Commands listen to the end of their process, which ours is not.
    for (const [name, listeners] of originalListeners)
      for (const listener of process.listeners(name))
        if (!listeners.includes(listener)) process.off(name, listener);
  }
}

/** Of nobody's terminal. */
export function createSilentIo(): Io {
  return {
    out: () => {},
    log: () => {},
    colors: NO_COLORS,
    interactive: false,
    terminal: false,
    lowerPriority: () => {},
    becomeUser: () => "",
  };
}
