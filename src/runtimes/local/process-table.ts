import { existsSync, readdirSync, rmSync, statSync } from "node:fs";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../topology/model.ts";
import { PROXY } from "../../topology/proxy.ts";
import { readText } from "../state/files.ts";
import { isAlive, type ProcessIdentity } from "../state/identity.ts";
import { isOfOriginal } from "../state/other-clusters.ts";
import type { StatePaths } from "../state/paths.ts";
import { failingIn, type Supervision } from "../state/supervision.ts";
import type { Clock } from "../../clock.ts";
import { errorCode, VedetteError } from "../../errors.ts";

/** Processes that were alive when last asked, by pid file: it cannot change while its process lives. */
const lastSeen = new Map<string, ProcessIdentity>();

/** The process that a node's pid file names, if it is alive, the same one, and not that of a directory copied here. */
export function livingProcess(node: NodeId, paths: StatePaths): ProcessIdentity | null {
  const file = paths.pid(node);
  const known = lastSeen.get(file);
  if (known !== undefined && isAlive(known)) return known;
  const identity = livingIn(file);
  if (identity === null || isOfOriginal(identity.pid, paths.root)) {
    lastSeen.delete(file);
    return null;
  }
  // A proxy that was retired lives on beside the next one, and another process than this one may have disowned it.
  if (node !== PROXY) lastSeen.set(file, identity);
  return identity;
}

/** Forgets a process that is to end by itself, so that another one may take its place before. */
export function disown(id: NodeId, paths: StatePaths): void {
  rmSync(paths.pid(id), { force: true });
  lastSeen.delete(paths.pid(id));
}

/** Deletes a pid file that came here with a copy of a directory: the start script would take its process for the node's. */
export function dropCopiedClaim(node: NodeId, paths: StatePaths): void {
  const file = paths.pid(node);
  const identity = livingIn(file);
  if (identity !== null && isOfOriginal(identity.pid, paths.root)) rmSync(file, { force: true });
}

function livingIn(file: string): ProcessIdentity | null {
  const identity = namedIn(file);
  return identity !== null && isAlive(identity) ? identity : null;
}

/** The process that a pid file names, whether it still lives or not. */
export function namedIn(file: string): ProcessIdentity | null {
  const [pid, start, boot] = (readText(file) ?? "").trim().split(" ");
  const identity = { pid: Number(pid), start: start ?? "", boot: boot ?? "" };
  return Number.isInteger(identity.pid) && identity.pid > 1 ? identity : null;
}

/** The nodes that have a pid file, whether the topology still names them or not. */
export function pidFiles(paths: StatePaths): NodeId[] {
  if (!existsSync(paths.run)) return [];
  return readdirSync(paths.run).flatMap((name) =>
    name.endsWith(".pid") ? [name.slice(0, -".pid".length)] : [],
  );
}

/** The state of a node's process, as far as it is known without asking Redis. */
export function processOf(
  node: { id: NodeId },
  paths: StatePaths,
  wanted: Record<NodeId, boolean>,
  supervision: Supervision,
): NodeProcess {
  const process = livingProcess(node.id, paths);
  const waiting = process === null ? null : readText(paths.wait(node.id));
  const noted = supervision[node.id];
  return {
    node: node.id,
    state: process === null ? "stopped" : waiting === null ? "running" : "waiting",
    pid: process?.pid ?? null,
    startedAt: process === null ? null : modified(paths.pid(node.id)),
    reason: waiting?.trim() ?? noted?.reason ?? null,
    wanted: wanted[node.id] === true,
    ...failingIn(noted, process?.pid ?? null),
    serves: process?.pid ?? null, // the start script becomes the server
  };
}

function modified(path: string): number | null {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? null;
}

export const SIGNALS = { kill: "SIGKILL", stop: "SIGTERM", hang: "SIGSTOP", continue: "SIGCONT" } as const;

/** ms. */
const REMIND_EVERY_MS = 1_000;

/**
 * Asks a process to end once more whenever a second has passed, and is to be called until it has. A replica that writes its first
 * append-only file, as after a copy of all data, does not end then, and forgets that it was asked (prepareForShutdown).
 */
export function reminder(pid: number, clock: Clock): () => void {
  let askedAt = clock.monotonic();
  return () => {
    if (clock.monotonic() - askedAt < REMIND_EVERY_MS) return;
    askedAt = clock.monotonic();
    signal(pid, "SIGTERM");
  };
}

/** Sends a signal; to a process that is gone already it is no error. */
export function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch (error) {
    if (errorCode(error) === "ESRCH") return;
    if (errorCode(error) !== "EPERM") throw error;
    throw new VedetteError(`sending ${name} to pid ${pid}: it belongs to another user`, {
      cause: error,
      next: "type the command again as the user who started the cluster",
    });
  }
}
