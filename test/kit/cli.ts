import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { cpSync } from "node:fs";
import { join, resolve } from "node:path";
import { text as readAll } from "node:stream/consumers";
import { until } from "../../src/clock.ts";
import type { Io } from "../../src/cli/io.ts";
import { main } from "../../src/cli/main.ts";
import { PLAIN } from "../../src/cli/print/colours.ts";
import { WaitTimeoutError } from "./wait-timeout.ts";

export interface CliResult {
  code: number | null;
  out: string;
  err: string;
}

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

const VEDETTE = resolve("dist/vedette.js");

/** The command in a copy of the package below `dir`, for another user: only its owner may enter a checkout's directory. */
export function packageBelow(dir: string): string {
  const copy = join(dir, "package");
  for (const part of ["dist", "assets", "package.json"]) cpSync(part, join(copy, part), { recursive: true });
  return join(copy, "dist/vedette.js");
}

/** Runs the built command as a user would, without a terminal. */
export function vedette(cwd: string, ...args: string[]): CliResult {
  return ended({ cwd }, args);
}

/**
 * Waits until `vedette health` finds nothing, as after a start or a repair. On a busy machine a Sentinel may think for a moment
 * that a node is down; what stays is in the error.
 */
export async function becomesHealthy(cwd: string): Promise<void> {
  let last = "";
  const healthy = async () => {
    const { code, out, err } = await vedetteInline(cwd, "health");
    last = out + err;
    return code === 0;
  };
  if (await until(healthy, { deadlineMs: 30_000, everyMs: 500 })) return;
  throw new WaitTimeoutError(`not healthy:\n${last}`);
}

/** With other variables than ours, such as a PATH with programs of the test. */
export function vedetteWith(env: NodeJS.ProcessEnv, cwd: string, ...args: string[]): CliResult {
  return ended({ cwd, env: { ...plainEnv(), ...env } }, args);
}

/** As a user of this group, whom a firewall can tell from others. */
export function vedetteAs(gid: number, cwd: string, ...args: string[]): CliResult {
  return ended({ cwd, gid }, args);
}

function ended(options: { cwd: string; gid?: number; env?: NodeJS.ProcessEnv }, args: string[]): CliResult {
  const done = spawnSync(process.execPath, [VEDETTE, ...args], {
    env: plainEnv(),
    ...options,
    encoding: "utf8",
    maxBuffer: 64 * 1024 * 1024, // what `vedette render --program` prints
  });
  return { code: done.status, out: done.stdout, err: done.stderr };
}

/**
 * As `vedette`, typed where a further file is open, as `(flock -n 20 && vedette up) 20>lock` does. Below 16 Node itself
 * keeps files from its children.
 */
export function vedetteHolding(file: number, cwd: string, ...args: string[]): CliResult {
  const none = Array.from({ length: 17 }, () => "ignore" as const);
  const done = spawnSync(process.execPath, [VEDETTE, ...args], {
    cwd,
    encoding: "utf8",
    env: plainEnv(),
    stdio: ["ignore", "pipe", "pipe", ...none, file],
  });
  return { code: done.status, out: done.stdout, err: done.stderr };
}

/** Starts the built command and leaves it running. */
export function vedetteRunning(cwd: string, ...args: string[]): ChildProcess {
  return spawn(process.execPath, [VEDETTE, ...args], {
    cwd,
    stdio: ["ignore", "pipe", "pipe"],
    env: plainEnv(),
  });
}

/** As `vedette`, while this process goes on with what it does. */
export async function vedetteBeside(cwd: string, ...args: string[]): Promise<CliResult> {
  const child = spawn(process.execPath, [VEDETTE, ...args], {
    cwd,
    env: plainEnv(),
    stdio: ["ignore", "pipe", "pipe"],
  });
  const [out, err] = await Promise.all([readAll(child.stdout), readAll(child.stderr), once(child, "exit")]);
  return { code: child.exitCode, out, err };
}

/** Without what vitest sets: the command must behave as it does for a user. */
function plainEnv(): NodeJS.ProcessEnv {
  const { VITEST: _, NO_COLOR: __, FORCE_COLOR: ___, ...env } = process.env;
  return env;
}

/**
 * The same command line within this process, which costs a tenth of the time: a process reads Node and Vedette anew. What starts
 * programs, speaks to a terminal or is ended from outside is started as a user starts it, and so are `up`, `status`, `health` and
 * `down` once.
 */
export async function vedetteInline(cwd: string, ...args: string[]): Promise<CliResult> {
  const said = { out: "", err: "" };
  const line = (text: string) => (text.endsWith("\n") ? text : `${text}\n`);
  const before = process.cwd();
  const ears = SIGNALS.map((name) => [name, process.listeners(name)] as const);
  process.chdir(cwd);
  try {
    const code = await main(args, {
      ...silentIo(),
      out: (text) => void (said.out += line(text)),
      note: (text) => void (said.err += line(text)),
    });
    return { code, ...said };
  } finally {
    process.chdir(before);
    // Commands listen to the end of their process, which ours is not.
    for (const [name, kept] of ears)
      for (const ear of process.listeners(name)) if (!kept.includes(ear)) process.off(name, ear);
  }
}

/** Of nobody's terminal. */
export function silentIo(): Io {
  return {
    out: () => {},
    note: () => {},
    colours: PLAIN,
    interactive: false,
    terminal: false,
    lowerPriority: () => {},
    becomeUser: () => "",
  };
}
