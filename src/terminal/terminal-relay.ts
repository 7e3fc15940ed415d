import { spawnSync, type ChildProcess, type StdioOptions } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:os";
import { Duplex, type Readable } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { isatty } from "node:tty";
import { tryOrNull, VedetteError } from "../base/errors.ts";
import { tryReadText } from "../base/file-reads.ts";
import { shellQuote } from "../base/shell-quote.ts";
import { spawnDetached } from "../runtimes/control-plane/processes/detached-process.ts";
import { canUseColors } from "./colors.ts";
import { RAW_MODE_ON, RELAY_ENV, RELAY_FD, type RelaySettings } from "./relayed-process.ts";

// Root's side of a command that runs as another user. That user can control the command, and a process that has root's
// terminal can type into root's shell (TIOCSTI) and read root's later input. See docs/decisions/terminal-relay.md.

const RELAYED_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const;

/** The descriptors of the spawned process, and the shell redirections that give the command its own. */
interface RelayLayout {
  stdio: Extract<StdioOptions, unknown[]>;
  redirections: string;
}

/**
 * Runs a command in a new session, without any descriptor of this process's terminal, and relays its input, output and
 * signals. Descriptors that are not terminals are passed on. The command must drop its privileges itself.
 *
 * @param uid the user that a `vedette` command switches to before it reads any file
 * @returns the command's exit code, or 128 plus the number of the signal that ended it
 * @throws {VedetteError} if the command cannot be started
 */
export async function runWithoutOwnTerminal(
  command: readonly string[],
  env: NodeJS.ProcessEnv,
  uid: number | null = null,
): Promise<number> {
  const [stdin, stdout, stderr] = [isatty(0), isatty(1), isatty(2)];
  const usesPty = stdin && stdout && isInForeground() && hasScriptCommand();
  const settings: RelaySettings = {
    uid,
    terminal: stdout,
    // With a terminal as stdout, an interactive command could start `ssh -t` or `kubectl exec -t`, which need a real one.
    relaysPrompts: stdin && stderr && !stdout,
  };
  const { stdio, redirections } = usesPty ? getPtyLayout(stderr) : getPipeLayout(stdin, stdout, stderr);
  const line = `echo $$ >&${RELAY_FD} && exec ${command.map(shellQuote).join(" ")} ${redirections}`;
  const child = spawnDetached(usesPty ? "script" : "/bin/sh", usesPty ? getScriptArgs(line) : ["-c", line], {
    stdio,
    env: {
      ...env,
      ...(stdout && canUseColors(process.env) && { FORCE_COLOR: "1" }),
      SHELL: "/bin/sh", // for `script`
      [RELAY_ENV]: JSON.stringify(settings),
    },
  });
  const stopRelaying = relaySignalsAndPrompts(child, settings.relaysPrompts);
  child.stdout?.on("data", (chunk: Buffer) => process.stdout.write(chunk));
  child.stderr?.on("data", (chunk: Buffer) => process.stderr.write(chunk));
  try {
    const [code, signal] = (await once(child, "exit")) as [number | null, NodeJS.Signals];
    return code ?? 128 + constants.signals[signal];
  } catch (cause) {
    throw new VedetteError(`starting ${command[0]}`, { cause });
  } finally {
    stopRelaying();
    await Promise.all([child.stdout, child.stderr].map(drainAndClose));
  }
}

/** `script` keeps this terminal, and gives the command a new one. It would also send a redirected stderr there. */
function getPtyLayout(isStderrTerminal: boolean): RelayLayout {
  return isStderrTerminal
    ? { stdio: [0, 1, 2, "pipe"], redirections: "" }
    : { stdio: [0, 1, 2, "pipe", 2], redirections: "2>&4 4>&-" };
}

/** Two pipes to one terminal would reorder the lines, so stdout and stderr then share one. */
function getPipeLayout(stdin: boolean, stdout: boolean, stderr: boolean): RelayLayout {
  return {
    stdio: [stdin ? "ignore" : 0, stdout ? "pipe" : 1, stderr ? "pipe" : 2, "pipe"],
    redirections: stdout && stderr ? "2>&1" : "",
  };
}

function getScriptArgs(line: string): string[] {
  return process.platform === "linux"
    ? ["-qec", line, "/dev/null"]
    : ["-q", "/dev/null", "/bin/sh", "-c", line];
}

/** The `script` of BusyBox has no `-V`, and does not return the command's exit code. */
function hasScriptCommand(): boolean {
  return process.platform === "darwin" || spawnSync("script", ["-V"], { stdio: "ignore" }).status === 0;
}

/** A background job must leave the terminal's input and mode to the shell. */
function isInForeground(): boolean {
  const fields = tryReadText("/proc/self/stat")?.split(") ").at(-1)?.split(" ") ?? [];
  const [group, foregroundGroup] = [fields[2], fields[5]]; // pgrp and tpgid in proc(5)
  return foregroundGroup === group || foregroundGroup === "-1";
}

/**
 * Serves the socket `RELAY_FD`. Its first line is the command's process group, which a shell of this user wrote. The
 * rest is untrusted, and can only switch the input for a prompt on and off.
 *
 * @returns a function that ends the relay
 */
function relaySignalsAndPrompts(child: ChildProcess, relaysPrompts: boolean): () => void {
  const socket = child.stdio[RELAY_FD];
  if (!(socket instanceof Duplex)) return () => {}; // the `error` event follows
  const group = new Promise<number>((resolve) =>
    socket.once("data", (chunk: Buffer) => resolve(Number.parseInt(chunk.toString(), 10))),
  );
  let isPrompting = false;
  const setPrompting = (isOn: boolean) => {
    if (isOn === isPrompting) return;
    isPrompting = isOn;
    tryOrNull(() => process.stdin.setRawMode(isOn)); // fails after a hangup
    if (isOn) process.stdin.pipe(socket, { end: false });
    else process.stdin.unpipe(socket).pause();
  };
  socket.on("error", () => {}); // the command has exited
  if (relaysPrompts)
    socket.on("data", (chunk: Buffer) => setPrompting(chunk.toString().endsWith(RAW_MODE_ON)));
  const sendSignal = (signal: NodeJS.Signals) =>
    void group.then((id) => tryOrNull(() => process.kill(-id, signal)));
  const resize = () => void child.kill("SIGWINCH");
  for (const signal of RELAYED_SIGNALS) process.on(signal, sendSignal);
  process.on("SIGWINCH", resize);
  return () => {
    for (const signal of RELAYED_SIGNALS) process.off(signal, sendSignal);
    process.off("SIGWINCH", resize);
    setPrompting(false);
    socket.destroy();
  };
}

/** Reads what the command has written. Does not wait for the end, because a daemon may have inherited the pipe. */
async function drainAndClose(output: Readable | null): Promise<void> {
  if (output === null) return;
  let hasRead = true;
  output.on("data", () => (hasRead = true));
  while (hasRead) {
    hasRead = false;
    await setImmediate();
    await setImmediate(); // the event loop polls between the two
  }
  output.destroy();
}
