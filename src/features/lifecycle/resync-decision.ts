import prettyMs from "pretty-ms";
import { formatBytes } from "../../base/units.ts";

const MIB = 2 ** 20;
/**
 * The factor by which a save, a transfer or a load may differ from the last one. An operation is refused only if it
 * fails when it is that much faster, and causes a warning if it fails when it is that much slower.
 */
const UNCERTAINTY = 2;

/** A quantity that is not known exactly. `least` rests only on measurements. */
export interface Estimate {
  least: number;
  expected: number;
}

/** The master's replication settings, in bytes. A limit of 0 is disabled. */
export interface ReplicationLimits {
  backlogBytes: number;
  /** The three values of `client-output-buffer-limit replica`. */
  hardBytes: number;
  softBytes: number;
  softSeconds: number;
  /** What a replica buffers itself during a full resync, as in Redis 8, before the master has to. */
  replicaBufferBytes: number;
}

export interface ResyncFacts {
  /** The growth of the master's replication offset. */
  bytesPerSecond: Estimate;
  saveMs: Estimate;
  loadMs: Estimate;
  limits: ReplicationLimits;
  /** False if the replica loses its replication offset, and so needs a full resync in any case. */
  canResume: boolean;
}

/** The reason, and the Redis directive that removes it. */
export interface ResyncProblem {
  severity: "warning" | "refusal";
  reason: string;
  directive: "client-output-buffer-limit" | "repl-backlog-size";
  value: string;
}

/**
 * Decides whether a replica can return to its master at the present write rate. Returns null if nothing is in the way.
 *
 * A replica that restarts is away for one save and one load, and the backlog must hold the writes of that time. Otherwise
 * it needs a full resync, which also takes one save and one load. The master buffers the writes meanwhile, and starts
 * over if they exceed the limit of that buffer (`checkClientOutputBufferLimits` in networking.c).
 */
export function findResyncProblem(facts: ResyncFacts): ResyncProblem | null {
  const { bytesPerSecond, saveMs, loadMs, limits, canResume } = facts;
  const [rate, seconds] = [bytesPerSecond.expected, (saveMs.expected + loadMs.expected) / 1000];
  const exceedsBacklog = (bytes: number) => !canResume || bytes > limits.backlogBytes;
  const loops = (atRate: number, forSeconds: number) =>
    exceedsBacklog(atRate * forSeconds) && exceedsBuffer(limits, atRate, forSeconds);
  const writes = `at ${formatBytes(Math.round(rate))}/s, about ${formatBytes(Math.round(rate * seconds))} are written during one save and one load (${prettyMs(seconds * 1000)})`;
  const backlog = `repl-backlog-size is ${formatBytes(limits.backlogBytes)}`;
  const suggest = (factor: number) => `${Math.ceil((factor * rate * seconds) / MIB)}mb`;
  if (loops(rate, seconds * UNCERTAINTY)) {
    const isCertain = loops(bytesPerSecond.least, (saveMs.least + loadMs.least) / 1000 / UNCERTAINTY);
    const buffer = `client-output-buffer-limit for replicas is ${formatBufferLimit(limits)}`;
    return {
      severity: isCertain ? "refusal" : "warning",
      reason: `a full resync ${isCertain ? "would" : "may"} start over without end: ${writes}, and ${canResume ? `${backlog} and ` : ""}${buffer}`,
      directive: "client-output-buffer-limit",
      // The limit must also exceed the present one, if only the soft limit is too low.
      value: `replica ${limits.hardBytes > 2 * UNCERTAINTY * rate * seconds ? `${Math.ceil(limits.hardBytes / MIB)}mb` : suggest(2 * UNCERTAINTY)} 0 0`,
    };
  }
  if (!canResume || !exceedsBacklog(rate * seconds)) return null;
  return {
    severity: "warning",
    reason: `a restarted replica will probably need a full resync, which takes longer: ${writes}, and ${backlog}`,
    directive: "repl-backlog-size",
    value: suggest(UNCERTAINTY),
  };
}

function exceedsBuffer(limits: ReplicationLimits, rate: number, seconds: number): boolean {
  const { hardBytes, softBytes, softSeconds, backlogBytes, replicaBufferBytes } = limits;
  const bytes = rate * seconds - replicaBufferBytes;
  // The buffer shares its memory with the backlog, so Redis raises a lower hard limit to that size.
  if (hardBytes > 0 && bytes > Math.max(hardBytes, backlogBytes)) return true;
  return softBytes > 0 && bytes - softBytes > rate * (softSeconds + 1);
}

function formatBufferLimit({ hardBytes, softBytes, softSeconds }: ReplicationLimits): string {
  const hard = hardBytes > 0 ? [formatBytes(hardBytes)] : [];
  const soft = softBytes > 0 ? [`${formatBytes(softBytes)} for ${softSeconds} s`] : [];
  return [...hard, ...soft].join(", or ");
}

/**
 * Reads the limits from a master's `CONFIG GET` replies. Returns null if one of them is missing.
 *
 * With `repl-rdb-channel`, a replica buffers up to `replica-full-sync-buffer-limit`, or up to its hard limit if that is 0
 * (Redis 8). With `dual-channel-replication-enabled`, it buffers up to its hard limit (Valkey 8).
 */
export function parseReplicationLimits(settings: ReadonlyMap<string, string>): ReplicationLimits | null {
  const limit = /\b(?:slave|replica) (\d+) (\d+) (\d+)/.exec(
    settings.get("client-output-buffer-limit") ?? "",
  );
  const backlogBytes = Number(settings.get("repl-backlog-size"));
  if (limit === null || Number.isNaN(backlogBytes)) return null;
  const [hardBytes, softBytes, softSeconds] = [Number(limit[1]), Number(limit[2]), Number(limit[3])];
  const isOn = (name: string) => settings.get(name) === "yes";
  // `CONFIG GET` returns the hidden `repl-rdb-channel` only for its exact name.
  const hasOwnBuffer =
    isOn("repl-diskless-sync") && (isOn("repl-rdb-channel") || isOn("dual-channel-replication-enabled"));
  const ownLimit = Number(settings.get("replica-full-sync-buffer-limit") ?? 0) || hardBytes || Infinity;
  return { backlogBytes, hardBytes, softBytes, softSeconds, replicaBufferBytes: hasOwnBuffer ? ownLimit : 0 };
}

/** The settings that `parseReplicationLimits` reads. A server omits those that it does not have. */
export const REPLICATION_LIMIT_SETTINGS = [
  "client-output-buffer-limit",
  "repl-backlog-size",
  "repl-diskless-sync",
  "repl-rdb-channel",
  "replica-full-sync-buffer-limit",
  "dual-channel-replication-enabled",
];

/** What one data node knows about its speed. A duration is null if the node has no record of one. */
export interface NodeDurations {
  /** The last background save or AOF rewrite. `INFO` reports it in whole seconds. */
  saveMs: number | null;
  loadMs: number | null;
  /** The present memory usage as a share of its peak. The data was at most that much larger at the time. */
  shareOfPeak: number;
}

/** The speed that is assumed for data that has grown since the last save, in bytes of memory per ms. */
const TYPICAL_SAVE_BYTES_PER_MS = 200e3;

/**
 * Estimates the next save and load from the last ones.
 *
 * @param nodes the master first, because it is the one that saves for a full resync
 * @param minLoadMs the result of `estimateMinLoadMs`
 */
export function estimateDurations(
  nodes: readonly NodeDurations[],
  { memoryBytes, minLoadMs }: { memoryBytes: number; minLoadMs: number },
): Pick<ResyncFacts, "saveMs" | "loadMs"> {
  const saver = nodes.find(({ saveMs }) => saveMs !== null);
  const lastSaveMs = saver?.saveMs ?? 0;
  const saveMs = {
    least: Math.max(0, lastSaveMs - 1000) * (saver?.shareOfPeak ?? 0),
    expected: Math.max(lastSaveMs, memoryBytes / TYPICAL_SAVE_BYTES_PER_MS),
  };
  // The fastest node counts, because a client can forge the log line of a load.
  const loads = nodes.flatMap(({ loadMs, shareOfPeak }) => (loadMs === null ? [] : loadMs * shareOfPeak));
  const loadMs = {
    least: Math.max(minLoadMs, loads.length === 0 ? 0 : Math.min(...loads)),
    // A node may have loaded nothing since it was empty. A load takes at least half as long as a save.
    expected: Math.max(minLoadMs, saveMs.expected / 2, ...loads),
  };
  return { saveMs, loadMs };
}
