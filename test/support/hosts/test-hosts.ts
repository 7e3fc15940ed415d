import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { resolve } from "node:path";
import { text as readAll } from "node:stream/consumers";
import { shellQuote } from "../../../src/base/shell-quote.ts";
import type { CliResult } from "../cli.ts";

// Access to the Linux hosts of `make test-hosts`. test/README.md documents the variables.

const { TEST_HOSTS = "", TEST_HOSTS_SSH_CONFIG = "", TEST_HOSTS_MACHINE = "" } = process.env;
/** All hosts. The overlapping faults use five, and a standby and its source use six. */
export const ALL_HOSTS: readonly string[] = TEST_HOSTS.split(/[\s,]+/).filter(Boolean);
const busyHosts = new Set<string>();

/** The absolute path of the SSH configuration that defines the hosts. */
export const SSH_CONFIG = resolve(TEST_HOSTS_SSH_CONFIG);
/** The three hosts of a test cluster. */
export const HOST_NAMES: readonly string[] = ALL_HOSTS.slice(0, 3);
/** A fourth host, for tests that add or replace one. */
export const SPARE_HOST = ALL_HOSTS[3];
/** True if the environment names enough hosts. Use it with `describe.runIf`. */
export const HAS_HOSTS = TEST_HOSTS_SSH_CONFIG !== "" && HOST_NAMES.length === 3;
/** True if the environment also has a command that causes host faults. */
export const CAN_INJECT_FAULTS = HAS_HOSTS && TEST_HOSTS_MACHINE !== "";

/** `stop` cuts the power, and `wipe` replaces the host with a newly installed one. */
export type HostAction =
  | "stop"
  | "start"
  | "reboot"
  | "cut"
  | "heal"
  | "wipe"
  | "freeze"
  | "thaw"
  | `${"limit" | "unlimit"}-${"cpu" | "disk"}`;

/**
 * Runs the command in `TEST_HOSTS_MACHINE`. `start`, `reboot` and `wipe` return when the host accepts SSH.
 * @param hosts one host; `cut` and `heal` also take two, and then affect only the link between them
 * @throws if the command fails
 */
export async function controlHost(action: HostAction, ...hosts: string[]): Promise<void> {
  for (const host of hosts) busyHosts.add(host);
  const result = await collectResult(spawnFaultCommand(action, ...hosts));
  for (const host of hosts) busyHosts.delete(host);
  requireSuccess(`${action} ${hosts.join(" ")}`, result);
}

/** Returns true while `controlHost` acts on a host. A command that starts then could keep the host from stopping. */
export function isHostBusy(host: string): boolean {
  return busyHosts.has(host);
}

/** Starts a command as root on a host. If there is a fault command, this also works while the host is cut off. */
export function spawnOnHost(host: string, command: readonly string[]): ChildProcessWithoutNullStreams {
  if (CAN_INJECT_FAULTS) return spawnFaultCommand("exec", host, ...command);
  const remoteCommand = ["sudo", ...command].map(shellQuote).join(" ");
  return spawn("ssh", ["-F", SSH_CONFIG, "-o", "BatchMode=yes", host, remoteCommand]);
}

/** Runs a command as root on a host, and returns its result even if it fails. */
export function runOnHost(host: string, ...command: string[]): Promise<CliResult> {
  return collectResult(spawnOnHost(host, command));
}

/**
 * Runs a shell script as root on a host, and returns its trimmed stdout.
 * @throws if the script fails
 */
export async function runScriptOnHost(host: string, script: string): Promise<string> {
  return requireSuccess(`${script} on ${host}`, await runOnHost(host, "sh", "-ec", script));
}

/** Reconnects the hosts, and starts those that are off. Does nothing without a fault command. */
export async function restoreHosts(hosts = HOST_NAMES): Promise<void> {
  if (!CAN_INJECT_FAULTS) return;
  const restoreHost = async (host: string, index: number) => {
    if ((await runOnHost(host, "true")).code !== 0) await controlHost("start", host);
    await controlHost("heal", host);
    for (const other of hosts.slice(index + 1)) await controlHost("heal", host, other);
  };
  await Promise.all(hosts.map(restoreHost));
}

/**
 * Returns the trimmed stdout of a command.
 * @throws with all of its output if it failed
 */
export function requireSuccess(description: string, { code, out, err }: CliResult): string {
  if (code === 0) return out.trim();
  throw new Error(`${description} exited with ${code}:\n${out}${err}`);
}

function spawnFaultCommand(...args: string[]): ChildProcessWithoutNullStreams {
  return spawn("sh", ["-c", `${TEST_HOSTS_MACHINE} "$@"`, "sh", ...args]);
}

async function collectResult(child: ChildProcessWithoutNullStreams): Promise<CliResult> {
  child.stdin.end();
  const [out, err] = await Promise.all([readAll(child.stdout), readAll(child.stderr), once(child, "exit")]);
  return { code: child.exitCode, out, err };
}
