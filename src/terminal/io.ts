import { readdirSync, writeFileSync } from "node:fs";
import { constants, setPriority, userInfo, type UserInfo } from "node:os";
import { isatty } from "node:tty";
import { getErrorCode, tryOrNull, UsageError, VedetteError } from "../base/errors.ts";
import type { ConfirmationPrompt } from "../engine/operation.ts";
import { canUseColors, createColors, type Colors } from "./colors.ts";
import { connectToRelay } from "./relayed-process.ts";

/** The terminal and process functions that a command uses. Tests inject their own implementation. */
export interface Io {
  /** Writes a result to stdout. */
  out(text: string): void;
  /** Writes progress or an error to stderr, so that results can be piped. */
  log(text: string): void;
  /** Color functions. They add color only if stdout is a terminal that supports it. */
  colors: Colors;
  /** True if the user can be prompted, that is, stdin and stderr are terminals. */
  interactive: boolean;
  /** True if stdout is a terminal. */
  terminal: boolean;
  /**
   * Lowers the CPU priority of this process and of children started later, so that they do not slow the Redis
   * nodes on the same host.
   */
  lowerPriority(): void;
  /** The name of the user for whom this process has dropped root's privileges, or null. */
  switchedUser: string | null;
}

/** The group `nogroup`, for a uid without an account. */
const NO_GROUP = 65_534;

/** Creates the `Io` for the current process and its standard streams. */
export function createProcessIo(): Io {
  return {
    out: (text) => void process.stdout.write(text.endsWith("\n") ? text : `${text}\n`),
    log: (text) => void process.stderr.write(text.endsWith("\n") ? text : `${text}\n`),
    colors: createColors(isatty(1) && canUseColors(process.env)),
    interactive: isatty(0) && isatty(2),
    terminal: isatty(1),
    lowerPriority,
    switchedUser: null,
  };
}

/** Creates the `Io` of a process that a relay may have started, and drops root's privileges if the relay says so. */
function createStartupIo(): Io {
  const relay = connectToRelay();
  const io = createProcessIo();
  if (relay === null) return io;
  return {
    ...io,
    colors: createColors(relay.terminal && canUseColors(process.env)),
    interactive: io.interactive || relay.relaysPrompts,
    terminal: relay.terminal,
    switchedUser: relay.uid === null ? null : becomeUser(relay.uid),
  };
}

/** Permanently drops root's uid and groups for those of a user. Returns the user's name. */
function becomeUser(uid: number): string {
  const account = findAccount(uid);
  const gid = account?.gid ?? NO_GROUP;
  if (account === null) process.setgroups?.([gid]);
  // missing from @types/node
  else (process as { initgroups?: (user: number, group: number) => void }).initgroups?.(uid, gid);
  process.setgid?.(gid);
  process.setuid?.(uid);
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
    // not permitted here: keep the normal priority
  }
}

/**
 * Returns the IDs to renice. On Linux each thread has its own priority, and the worker threads used for
 * compression already exist after module loading.
 */
function listOwnThreadIds(): number[] {
  return process.platform === "linux" ? readdirSync("/proc/self/task").map(Number) : [process.pid];
}

/**
 * Prompts the user to confirm a destructive action, and prints a message if the user declines.
 *
 * @param yes the `--yes` flag, which skips the prompt unless the question requires typing the name at a
 *   terminal
 * @param name the cluster's name, which some questions require the user to type
 * @throws UsageError if a prompt is needed and there is no terminal
 */
export async function confirmAction(
  io: Io,
  yes: boolean,
  { text, answer }: ConfirmationPrompt,
  name: string,
): Promise<boolean> {
  const requiresTerminal = answer === "name-interactive";
  if (yes && !requiresTerminal) return true;
  if (!io.interactive)
    throw new UsageError(`${text} (cannot ask for confirmation without a terminal)`, {
      next: requiresTerminal
        ? "run the command in an interactive terminal, because --yes is not accepted for this action; nothing was changed"
        : "add --yes (with make: YES=1) to confirm; nothing was changed",
    });
  const { promptText, promptYesNo } = await import("./prompts.ts");
  const namePrompt = `${text} Type the cluster name (${name}) to continue:`;
  const isConfirmed = answer === "yes" ? await promptYesNo(text) : (await promptText(namePrompt)) === name;
  if (!isConfirmed) io.log("nothing was changed");
  return isConfirmed;
}

/** Prints a value to stdout as indented JSON. */
export function printJson(io: Io, value: unknown): void {
  io.out(JSON.stringify(value, null, 2));
}

/** Writes an output file that the user named in an option, and logs its path. */
export function writeOutputFile(io: Io, file: string, text: string): void {
  try {
    writeFileSync(file, text);
  } catch (cause) {
    throw new VedetteError(`writing ${file}`, { cause, next: "specify a file in an existing directory" });
  }
  io.log(`wrote ${file}`);
}

/**
 * Runs a command line handler with this process's arguments and terminal, and sets the process's exit code.
 */
export async function runAsProcess(command: (argv: string[], io: Io) => Promise<number>): Promise<void> {
  // A closed pipe (`vedette restart | head`) or a dropped SSH connection must not leave a cluster half
  // restarted, so commands that finish on their own keep running. Commands that run until interrupted exit on
  // these errors through `createStopAbortSignal`.
  for (const stream of [process.stdout, process.stderr]) {
    stream.on("error", (error) => {
      if (!["EPIPE", "EIO"].includes(getErrorCode(error) ?? "")) throw error;
    });
  }
  process.on("SIGHUP", () => {});
  process.exitCode = await command(process.argv.slice(2), createStartupIo());
}

/**
 * Returns a signal that aborts on Ctrl-C, SIGTERM or SIGHUP, for commands that must clean up before they
 * exit. The abort reason is the error to exit with.
 *
 * A second Ctrl-C is ignored: every cleanup step has a timeout, and a short wait is better than a master that
 * stays frozen.
 *
 * @param activity the activity to name in the error message
 * @param cleanupMessage the message that describes the cleanup to the user
 */
export function createInterruptAbortSignal(
  io: Io,
  activity: string,
  cleanupMessage = "cleaning up, please wait",
): AbortSignal {
  const controller = new AbortController();
  const interrupt = () => {
    if (controller.signal.aborted) return;
    io.log(`interrupted: ${cleanupMessage}`);
    controller.abort(new VedetteError(`${activity}: interrupted`, { code: "INTERRUPTED" }));
  };
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(name, interrupt);
  return controller.signal;
}

/**
 * Returns a signal that aborts on Ctrl-C, SIGTERM, SIGHUP or a closed stdout
 * (`vedette logs --follow | head`). For commands that run until interrupted and then exit successfully.
 */
export function createStopAbortSignal(): AbortSignal {
  const controller = new AbortController();
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.once(name, () => controller.abort());
  process.stdout.once("error", () => controller.abort());
  return controller.signal;
}
