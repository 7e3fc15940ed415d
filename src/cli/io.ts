import { readdirSync, writeFileSync } from "node:fs";
import { constants, setPriority, userInfo, type UserInfo } from "node:os";
import picocolors from "picocolors";
import { getErrorCode, tryOrNull, UsageError, VedetteError } from "../errors.ts";
import type { ConfirmationPrompt } from "../operations/verb.ts";
import { createColors, type Colors } from "./print/colours.ts";

/** Where a command reads and writes. Tests pass their own. */
export interface Io {
  /** Results: stdout. */
  out(text: string): void;
  /** Progress and errors: stderr, so that results can be piped. */
  log(text: string): void;
  /** They paint only when stdout is a terminal that wants colour. */
  colors: Colors;
  /** True when a person can be asked. */
  interactive: boolean;
  /** True when stdout is a terminal. */
  terminal: boolean;
  /**
   * Has this process, and what it starts from now on, let everybody else on the machine go first: above all the nodes, which
   * serve clients.
   */
  lowerPriority(): void;
  /** Permanently drops root's uid, groups and environment for those of this user. Returns the user's name. */
  becomeUser(uid: number): string;
}

/** The variables that remain after root drops privileges. Any other variable may hold one of root's secrets. */
const PRESERVED_VARIABLES = /^(?:PATH|LANG|LC_\w+|TZ|TERM|COLORTERM|NO_COLOR|FORCE_COLOR|VEDETTE_VIA)$/;

/** The group `nogroup`, for a uid without an account. */
const NO_GROUP = 65_534;

export function createProcessIo(): Io {
  return {
    out: (text) => void process.stdout.write(text.endsWith("\n") ? text : `${text}\n`),
    log: (text) => void process.stderr.write(text.endsWith("\n") ? text : `${text}\n`),
    colors: createColors(isTerminal(process.stdout) && picocolors.isColorSupported),
    interactive: isTerminal(process.stdin) && isTerminal(process.stderr),
    terminal: isTerminal(process.stdout),
    lowerPriority,
    becomeUser,
  };
}

function becomeUser(uid: number): string {
  const account = findAccount(uid);
  const gid = account?.gid ?? NO_GROUP;
  if (account === null) process.setgroups?.([gid]);
  else (process as { initgroups?: (user: number, group: number) => void }).initgroups?.(uid, gid); // @types/node lacks it
  process.setgid?.(gid);
  process.setuid?.(uid);
  for (const name of Object.keys(process.env)) if (!PRESERVED_VARIABLES.test(name)) delete process.env[name];
  // Without an account and without HOME, os.homedir() throws.
  process.env["HOME"] = account?.homedir ?? "/nonexistent";
  if (account === null) return `user ${uid}`;
  Object.assign(process.env, { USER: account.username, LOGNAME: account.username });
  return account.username;
}

/** Returns the account of a uid, or null if it has none. Needs root: Node.js can only look up the effective user. */
function findAccount(uid: number): UserInfo<string> | null {
  process.seteuid?.(uid);
  const account = tryOrNull(() => userInfo());
  process.seteuid?.(0);
  return account;
}

function lowerPriority(): void {
  try {
    for (const thread of listOwnThreadIds()) setPriority(thread, constants.priority.PRIORITY_BELOW_NORMAL);
  } catch {
    // not allowed here: then we are as quick as everybody
  }
}

/** On Linux each thread has a priority of its own, and those that pack were started when our modules were read. */
function listOwnThreadIds(): number[] {
  return process.platform === "linux" ? readdirSync("/proc/self/task").map(Number) : [process.pid];
}

/** Off a terminal isTTY is undefined, which would leave colour to picocolors: it colours wherever CI is set. */
function isTerminal(stream: { isTTY?: boolean }): boolean {
  return stream.isTTY ?? false;
}

/** Asks before something is destroyed, and answers a no. Without a person to ask only `--yes` goes on. `name` is the cluster's. */
export async function confirmAction(
  io: Io,
  yes: boolean,
  { text, answer }: ConfirmationPrompt,
  name: string,
): Promise<boolean> {
  const requiresTerminal = answer === "name-by-hand";
  if (yes && !requiresTerminal) return true;
  if (!io.interactive)
    throw new UsageError(`${text} (there is no terminal to ask at)`, {
      next: requiresTerminal
        ? "--yes does not do here: type the command at a terminal; nothing was touched"
        : "add --yes (with make: YES=1) if this is what you want; nothing was touched",
    });
  const { promptText, promptYesNo } = await import("./prompts.ts");
  const namePrompt = `${text} Type the cluster's name, ${name}, to go on:`;
  const isConfirmed = answer === "yes" ? await promptYesNo(text) : (await promptText(namePrompt)) === name;
  if (!isConfirmed) io.log("nothing was touched");
  return isConfirmed;
}

export function printJson(io: Io, value: unknown): void {
  io.out(JSON.stringify(value, null, 2));
}

/** Writes a file that an option names, and says so. */
export function writeOutputFile(io: Io, file: string, text: string): void {
  try {
    writeFileSync(file, text);
  } catch (cause) {
    throw new VedetteError(`writing ${file}`, { cause, next: "name a file in a directory that exists" });
  }
  io.log(`wrote ${file}`);
}

/** Has a command line be this process: with its arguments, its terminal and its exit code. */
export async function runAsProcess(command: (argv: string[], io: Io) => Promise<number>): Promise<void> {
  // `vedette restart | head`, or a connection to this machine that breaks, must not leave a cluster half restarted: whatever ends
  // by itself goes on unread. What does not end by itself listens for this, too (`untilInterrupted`).
  for (const stream of [process.stdout, process.stderr]) {
    stream.on("error", (error) => {
      if (!["EPIPE", "EIO"].includes(getErrorCode(error) ?? "")) throw error;
    });
  }
  process.on("SIGHUP", () => {});
  process.exitCode = await command(process.argv.slice(2), createProcessIo());
}

/**
 * A signal that aborts at Ctrl-C, SIGTERM or a closed terminal, for commands that have something to put back
 * before they end. Its reason is the error to end with. Pressing Ctrl-C again changes nothing: all clean-up has
 * deadlines, and a master left frozen is worse than a second of waiting. `first` says what happens before the end.
 */
export function createInterruptSignal(
  io: Io,
  activity: string,
  cleanupMessage = "putting things back, a moment",
): AbortSignal {
  const controller = new AbortController();
  const interrupt = () => {
    if (controller.signal.aborted) return;
    io.log(`interrupted: ${cleanupMessage}`);
    controller.abort(new VedetteError(`${activity}: interrupted`));
  };
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(name, interrupt);
  return controller.signal;
}

/**
 * Aborts at the first Ctrl-C or SIGTERM, with the terminal, and when nobody reads any more (`vedette logs --follow | head`):
 * for commands that go on until then and end well.
 */
export function createStopSignal(): AbortSignal {
  const controller = new AbortController();
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.once(name, () => controller.abort());
  process.stdout.once("error", () => controller.abort());
  return controller.signal;
}
