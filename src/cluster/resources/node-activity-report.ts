import * as z from "zod";
import { pluralize } from "../../base/units.ts";

/** What connections hold outside keys, summed over a group. The defaults read a record of an earlier version. */
const ClientHoldings = z.object({
  /** Subscriptions to channels and shard channels. */
  channels: z.number().default(0),
  /** Subscriptions to patterns. */
  patterns: z.number().default(0),
  /** Null if the server does not report them, as before Redis 7.4 and Valkey 8. */
  watchedKeys: z.number().nullable().default(null),
  /** The connections with `CLIENT TRACKING` on. */
  trackingClients: z.number().default(0),
  /** The commands that wait for `EXEC`. */
  queuedCommands: z.number().default(0),
  /** The connections that wait in a command such as `BLPOP`. */
  blockedClients: z.number().default(0),
});
export type ClientHoldings = z.infer<typeof ClientHoldings>;
export const CLIENT_HOLDINGS = ClientHoldings.keyof().options;

/** The connections with the same name pattern, user and source host. Replication links belong to no group. */
const ClientGroup = z.object({
  /**
   * The fixed parts of the client name, or null if the connections have no name.
   *
   * The result of `toNamePattern`.
   */
  name: z.string().nullable(),
  /** `unknown` if only the slow log names the client. */
  user: z.string(),
  host: z.string(),
  /**
   * The address of one typical connection. Null if only the slow log names the client.
   *
   * An address such as `10.0.0.5:50412` identifies the process. The slow log alone names a client whose connections
   * are short-lived.
   */
  address: z.string().nullable(),
  count: z.number(),
  /** How many of the connections have sent nothing for 10 s. */
  idleCount: z.number(),
  /** The memory of the connections, including their query and output buffers. */
  bufferBytes: z.number(),
  /** The most common last command, or null if most have sent none. */
  lastCommand: z.string().nullable(),
  ...ClientHoldings.shape,
  /**
   * The address of the connection that holds the most of the resources below, or null if none holds any.
   *
   * Unnamed connections from one host can belong to several processes, so this can be another process than that of
   * `address`.
   */
  holderAddress: z.string().nullable().default(null),
});
export type ClientGroup = z.infer<typeof ClientGroup>;

const CommandUsage = z.object({
  /** Such as `KEYS` or `CLIENT LIST`. */
  name: z.string(),
  callsPerSecond: z.number(),
  /** The fraction of the interval. That of a script or `EXEC` includes its inner commands, which are also listed. */
  share: z.number(),
  meanMs: z.number(),
  /** The part of `share` that is listed in `causes`, because the command's own clients do not cause it. */
  causeShare: z.number().default(0),
  /**
   * The active connections whose last command this was, the most likely cause first.
   *
   * Redis records no time per client.
   */
  likelyClients: z.array(ClientGroup),
});
export type CommandUsage = z.infer<typeof CommandUsage>;

/** Work of the main thread other than a command's own cost. */
const LoadCause = z.object({
  kind: z.enum([
    "patterns",
    "notifications",
    "subscribers",
    "monitors",
    "tracking",
    "blocked-clients",
    "connections",
    "requests",
    "replies",
    "uploads",
    "expiration",
    "eviction",
    "defragmentation",
    "forks",
    "aof",
  ]),
  /** The fraction of the interval. Most kinds are estimated from counters. */
  share: z.number(),
  /** The part of `share` that the server counts as the time of commands. */
  commandShare: z.number(),
  /**
   * The count or rate per second that the finding prints.
   *
   * Its unit depends on `kind` (`LOAD_CAUSES`).
   */
  amount: z.number(),
  /** Only the connections that take part in the work, the most likely cause first. */
  likelyClients: z.array(ClientGroup),
});
export type LoadCause = z.infer<typeof LoadCause>;
export type LoadCauseKind = LoadCause["kind"];

/** What used a node's main thread and connections during an interval. It contains only the fixed parts of client names. */
export const ActivityReport = z.object({
  node: z.string(),
  /**
   * `supervisor` if the node refused the connection. The values are then the last ones that the supervisor recorded.
   */
  source: z.enum(["node", "supervisor"]),
  /** The end of the interval (Unix ms). */
  time: z.number(),
  intervalMs: z.number(),
  /** The fraction of the interval in which the main thread was working, from 0 to 1. */
  busyFraction: z.number(),
  /** The part of `busyFraction` that is spent outside commands. `causes` can explain it. */
  unexplainedFraction: z.number(),
  /** The mean round-trip time of a `PING`. Null if the measuring process was itself too busy. */
  latencyMs: z.number().nullable(),
  /** The commands that took the most time, in descending order. */
  commands: z.array(CommandUsage),
  /** [Other work](docs/runbooks/overload.md#diagnosis) of the main thread, in descending order. */
  causes: z.array(LoadCause).default([]),
  clients: z.number(),
  maxClients: z.number().nullable(),
  /**
   * The most notable groups, by descending count. Null if the clients could not be listed.
   *
   * These are the groups with the most connections, the largest buffers, the most of a holding or the top commands.
   */
  clientGroups: z.array(ClientGroup).nullable(),
});
export type ActivityReport = z.infer<typeof ActivityReport>;

/**
 * Why the supervisor records a report: the main thread stays busy, the latency stays high, the master is close to
 * `maxclients`, or its clients have large buffers.
 */
const ActivityCondition = z.enum(["busy", "latency", "clients", "buffers"]);
export type ActivityCondition = z.infer<typeof ActivityCondition>;

/** The supervisor's last report about the master. It exists only while there is a condition. */
export const MasterActivity = z.object({ conditions: z.array(ActivityCondition), report: ActivityReport });
export type MasterActivity = z.infer<typeof MasterActivity>;

/** The largest client groups of each replica and Sentinel that is close to `maxclients`. `time` is in Unix ms. */
export const CrowdedNodes = z.array(
  z.object({ node: z.string(), time: z.number(), clients: z.number(), clientGroups: z.array(ClientGroup) }),
);
export type CrowdedNodes = z.infer<typeof CrowdedNodes>;

/**
 * The fraction of `maxclients` above which a node is reported. The remaining slots fill quickly when a
 * failover makes all clients reconnect.
 */
export const CLIENT_WARNING_FRACTION = 0.8;

/** How often the supervisor renews an unchanged record, in ms. */
export const ACTIVITY_REFRESH_MS = 30_000;

/** Returns the recorded activity of a node, or null if there is none or the supervisor has stopped renewing it. */
export function getCurrentActivity(
  { masterActivity, observedAt }: { masterActivity?: MasterActivity | null; observedAt: number },
  node: string | null | undefined,
): MasterActivity | null {
  if (masterActivity == null || masterActivity.report.node !== node) return null;
  return isActivityCurrent(masterActivity.report.time, observedAt) ? masterActivity : null;
}

/** Returns true if the supervisor is still renewing a record of that time. Both times are in Unix ms. */
export const isActivityCurrent = (time: number, now: number): boolean =>
  Math.abs(now - time) < 3 * ACTIVITY_REFRESH_MS;

/** Names a group, such as `worker-* (user app, 30 connections from 10.0.0.5)`. */
export function describeClientGroup({ name, user, host, count }: ClientGroup): string {
  return `${name ?? "an unnamed client"} (user ${user}, ${pluralize(count, "connection")} from ${host})`;
}

/** Names a group without its size, which would create a new series with each change of a metric's label. */
export function toClientLabel({ name, user, host }: ClientGroup): string {
  return `${name ?? "unnamed"} (user ${user}, from ${host})`;
}

/** Formats a fraction as a whole percentage. */
export const formatShare = (fraction: number): string => `${Math.round(fraction * 100)}%`;

/** Formats a duration that may be far below a millisecond, such as `0.004 ms` or `47 ms`. */
export const formatLatency = (ms: number): string =>
  `${ms >= 10 ? Math.round(ms) : Number(ms.toPrecision(2))} ms`;
