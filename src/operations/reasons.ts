import type { CompanionSeen, Complaints, RedisSeen, SentinelSeen, Snapshot } from "../cluster/snapshot.ts";
import { LogReader } from "../runtimes/logs/log-reader.ts";
import type { LogLine } from "../runtimes/logs/log-lines.ts";
import {
  appendWords,
  companionWords,
  damagedParts,
  lastWords,
  linkWords,
  saveWords,
} from "../runtimes/logs/complaints.ts";
import type { Runtime } from "../runtimes/runtime.ts";
import type { NodeId } from "../topology/model.ts";

type Logs = Pick<Runtime, "logFiles">;

/** A server that crashes writes some 400 lines of where it was. */
const LINES = 1_000;

/** Adds what nodes in trouble have written of it in their own logs. */
export async function withComplaints(logs: Logs, snapshot: Snapshot): Promise<Snapshot> {
  const [nodes, sentinels] = await Promise.all([
    Promise.all(snapshot.nodes.map((node) => complaining(logs, node, troubles(node)))),
    Promise.all(snapshot.sentinels.map((node) => complaining(logs, node, ended(node) ? ["end"] : []))),
  ]);
  const companions = await Promise.all(snapshot.companions.map((each) => withLastWords(logs, each)));
  return { ...snapshot, nodes, sentinels, companions };
}

/** Of one that is meant to be up and could be: its exit code tells nobody what to mend. */
async function withLastWords(logs: Logs, seen: CompanionSeen): Promise<CompanionSeen> {
  if (seen.pid !== null || !seen.wanted || (seen.missing ?? seen.blocked) !== null || seen.failing)
    return seen;
  const words = await whyCompanionEnded(logs, seen.node);
  return words === null
    ? seen
    : { ...seen, reason: seen.reason === null ? words : `${seen.reason}: ${words}` };
}

/** Why the node's last process ended before it was of use, or in a crash; null when nobody can tell. */
export async function whyEnded(logs: Logs, node: NodeId): Promise<string | null> {
  return lastWords(await read(logs, node));
}

/** As `whyEnded`, of what watches the cluster: for one that ends again and again, since its last error may be an old one. */
export async function whyCompanionEnded(logs: Logs, companion: NodeId): Promise<string | null> {
  return companionWords(await read(logs, companion));
}

/** The parts of its own data that a companion has ended on, as names below its data directory. */
export async function whatCompanionCannotRead(logs: Logs, companion: NodeId): Promise<string[]> {
  return damagedParts(await read(logs, companion));
}

const WORDS: Record<keyof Complaints, (lines: readonly LogLine[]) => string | null> = {
  end: lastWords,
  link: linkWords,
  save: saveWords,
  append: appendWords,
};

/** The troubles of a node that need explaining. */
function troubles(node: RedisSeen): (keyof Complaints)[] {
  if (ended(node)) return ["end"];
  if (node.state !== "up") return [];
  const { persistence, role, link } = node;
  const found: (keyof Complaints)[] = role === "replica" && link !== "up" ? ["link"] : [];
  if (persistence?.lastSaveOk === false) found.push("save");
  if (persistence?.lastAofWriteOk === false || persistence?.lastAofRewriteOk === false) found.push("append");
  return found;
}

/** A node that was stopped on request has no reason but that. */
function ended({ pid, wanted, foreign }: RedisSeen | SentinelSeen): boolean {
  return pid === null && wanted && foreign === null;
}

async function complaining<T extends RedisSeen | SentinelSeen>(
  logs: Logs,
  seen: T,
  about: readonly (keyof Complaints)[],
): Promise<T> {
  if (about.length === 0) return seen;
  const lines = await read(logs, seen.node);
  const complaints: Complaints = {};
  for (const trouble of about) {
    const words = WORDS[trouble](lines);
    if (words !== null) complaints[trouble] = words;
  }
  // The log's last words beat an exit code, or that somebody else at its port does not answer. The steward has quoted them.
  const { end } = complaints;
  const reason = end === undefined || seen.reason?.includes(end) ? seen.reason : end;
  return { ...seen, complaints, reason };
}

async function read(logs: Logs, node: NodeId): Promise<LogLine[]> {
  try {
    return await new LogReader(node, () => logs.logFiles(node)).tail(LINES);
  } catch {
    return []; // a look never fails, and whoever follows its advice to read the log is told why he cannot
  }
}
