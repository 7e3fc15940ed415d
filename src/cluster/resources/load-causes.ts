import { advise, APPLY_CONFIG, CONFIG_FILE, setting, type Advice } from "../../base/remedy.ts";
import { formatBytes, pluralize } from "../../base/units.ts";
import {
  formatLatency,
  type ActivityReport,
  type CommandUsage,
  type LoadCause,
  type LoadCauseKind,
} from "./node-activity-report.ts";

const formatRate = (perSecond: number) => perSecond.toFixed(perSecond < 10 ? 1 : 0);

/** `label` is short and constant, for metrics and tables. `describe` receives the cause's `amount`. */
export const LOAD_CAUSES: Record<
  LoadCauseKind,
  { label: string; describe: (amount: number) => string; cure: Advice }
> = {
  patterns: {
    label: "pattern subscriptions",
    describe: (count) =>
      `matching each published message against ${pluralize(count, "pattern subscription")}`,
    cure: "make the subscriber use SUBSCRIBE or a few simple patterns, or stop it",
  },
  notifications: {
    label: "keyspace notifications",
    describe: (count) =>
      `matching each keyspace notification against ${pluralize(count, "pattern subscription")}`,
    cure: "make the subscriber use SUBSCRIBE or a few simple patterns, or stop it",
  },
  subscribers: {
    label: "messages to subscribers",
    describe: (count) => `sending messages to ${pluralize(count, "subscriber")}`,
    cure: "make the subscribers share connections, or subscribe on a replica",
  },
  monitors: {
    label: "MONITOR",
    describe: (count) => `copying every command to ${pluralize(count, "MONITOR session")}`,
    cure: "stop the client that runs MONITOR",
  },
  tracking: {
    label: "client tracking",
    describe: (count) =>
      `invalidating client-side caches${count === 0 ? "" : ` for ${count} BCAST prefix${count === 1 ? "" : "es"}`}`,
    cure: "make the client track fewer prefixes on fewer connections, or stop it",
  },
  "blocked-clients": {
    label: "blocked clients",
    describe: (count) => `checking ${pluralize(count, "blocked client")} after each write`,
    cure: "let fewer connections wait for the same key, or stop the client",
  },
  connections: {
    label: "new connections",
    describe: (rate) => `accepting ${formatRate(rate)} new connections/s`,
    cure: "make the client keep its connections open, or stop it",
  },
  requests: {
    label: "network I/O",
    describe: (rate) => `reading and answering ${formatRate(rate)} commands/s`,
    cure: "stop or throttle the client, or make it combine its commands",
  },
  replies: {
    label: "large replies",
    describe: (rate) => `sending ${formatBytes(rate)}/s of replies`,
    cure: "stop or throttle the client, or make it read less data",
  },
  uploads: {
    label: "large requests",
    describe: (rate) => `receiving ${formatBytes(rate)}/s of requests`,
    cure: "stop or throttle the client, or make it send less data",
  },
  expiration: {
    label: "expiration",
    describe: (rate) => `expiring ${formatRate(rate)} keys/s`,
    cure: "this ends when the keys have expired; to prevent it, add a random part to the TTLs",
  },
  eviction: {
    label: "eviction",
    describe: (rate) => `evicting ${formatRate(rate)} keys/s`,
    cure: advise`write less new data, or raise ${setting("redis.config.maxmemory")} in ${CONFIG_FILE} and run ${APPLY_CONFIG}`,
  },
  defragmentation: {
    label: "defragmentation",
    describe: () => "active defragmentation",
    cure: advise`lower ${setting("redis.config.active-defrag-cycle-max")} in ${CONFIG_FILE} and run ${APPLY_CONFIG}`,
  },
  forks: {
    label: "forks",
    describe: (ms) => `forking for saves, AOF rewrites or full resyncs (${formatLatency(ms)} each)`,
    cure: "save and rewrite less often, and check the replicas for repeated full resyncs",
  },
  aof: {
    label: "AOF writes",
    describe: () => "waiting for the disk to write the AOF",
    cure: "move the data to a faster disk, or stop other work on this one",
  },
};

/** A cause, or a command with the time that no cause explains. */
export type LoadItem = { share: number } & ({ cause: LoadCause } | { command: CommandUsage });

/** Returns what takes the main thread's time, the largest first. */
export function listLoadItems({ causes, commands }: ActivityReport): LoadItem[] {
  return [
    ...causes.map((cause) => ({ share: cause.share, cause })),
    ...commands.map((command) => ({ share: command.share - command.causeShare, command })),
  ].sort((a, b) => b.share - a.share);
}

/** Returns the fraction of the interval in which the main thread worked on neither a command nor a known cause. */
export function getUnknownFraction({ unexplainedFraction, causes }: ActivityReport): number {
  const known = causes.reduce((sum, { share, commandShare }) => sum + share - commandShare, 0);
  return Math.max(0, unexplainedFraction - known);
}

/** Returns what takes the most time, or null if most of the work is unexplained, so that any name would be a guess. */
export function findLoadCulprit(report: ActivityReport): LoadItem | null {
  return getUnknownFraction(report) > report.busyFraction / 2 ? null : (listLoadItems(report)[0] ?? null);
}

/** Returns the clients of a cause or command, the most likely first. */
export const getLikelyClients = (item: LoadItem) =>
  ("cause" in item ? item.cause : item.command).likelyClients;
