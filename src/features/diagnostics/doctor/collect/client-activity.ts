import { queryNodeBatch, type BatchCommand } from "../../../../cluster/status/batch-query.ts";
import type { Snapshot } from "../../../../cluster/snapshot.ts";
import { WRITE_COMMANDS } from "../../../../render/monitoring/write-commands.ts";
import type { NodeId, RedisNode } from "../../../../config/topology.ts";
import { QUERY_TIMEOUT_MS, type Context } from "../../../../engine/context.ts";
import {
  parseInfoMetrics,
  parseClientList,
  parseSlowCommands,
} from "../../../../engine/parse-diagnostics.ts";
import { parseSlowlog } from "../../../../redis/diagnostic-replies.ts";
import { toNamePattern } from "../../../../base/untrusted-names.ts";
import { HOUR_MS } from "../../../../base/units.ts";

/**
 * A client that writes to a replica, because it kept its connection to a former master or does not use master
 * discovery.
 */
export interface ClientWritingToReplica {
  /** The client's address, such as `10.0.0.5:50412`, followed by the fixed parts of its name if it has one. */
  client: string;
  command: string;
}

export interface ClientRejectionCount {
  node: NodeId;
  /** The error code, such as `READONLY`, or `maxclients` for rejected connections. */
  reason: string;
  count: number;
}

export interface ClientErrorDiagnostics {
  /** Rejections in the last hour, limited to the time during which the nodes were polled. */
  rejections: ClientRejectionCount[];
  /** Clients that are currently writing to a replica. */
  misdirected: (ClientWritingToReplica & { node: NodeId })[];
}

/** Returns the clients in a replica's `CLIENT LIST` reply whose last command was a write. */
export function findClientsWritingToReplica(reply: unknown): ClientWritingToReplica[] {
  const writes = new Set(WRITE_COMMANDS);
  return parseClientList(reply)
    .filter(({ cmd = "", flags = "" }) => writes.has(cmd.toLowerCase()) && !/[MS]/.test(flags))
    .map(({ addr = "?", name = "", cmd = "" }) => ({
      client: name === "" ? addr : `${addr} (${toNamePattern(name)})`,
      command: cmd.toUpperCase(),
    }));
}

/**
 * Matches the `errorstats` counters for commands that the server rejected. Errors caused by an invalid
 * command are the client's problem and do not count.
 */
const REJECTION_STAT_PATTERN =
  /^errorstat_(READONLY|NOREPLICAS|MISCONF|OOM|LOADING|BUSY|MASTERDOWN|NOAUTH|NOPERM|WRONGPASS)$/;

/** One command reads all counters, so that they are consistent with each other. */
const COUNTER_QUERIES: BatchCommand[] = [["INFO", "all"]];

/**
 * The commands that a healthy cluster sends to itself, and the errors that they can get. Redis counts errors by code
 * and by command, but not by client, so an application's use of these commands is excluded too.
 */
const OWN_COMMANDS: Record<string, { pattern: RegExp; reasons: readonly string[] }> = {
  // redis_exporter sends both at every scrape and has no option to disable them. `SLOWLOG GET` reveals keys and values.
  // Allowing `COMMAND INFO` would make the exporter send Valkey's `COMMANDLOG`, and Redis rejects an ACL rule with that name.
  exporter: { pattern: /^(?:slowlog\|get|command\|info)$/, reasons: ["NOPERM", "LOADING", "BUSY"] },
  // A replica sends PING before AUTH (syncWithMaster), and the Sentinels also ping a node that is loading.
  ping: { pattern: /^ping$/, reasons: ["NOAUTH", "LOADING", "MASTERDOWN", "BUSY", "MISCONF"] },
  writeProbe: {
    pattern: /^setrange$/,
    reasons: ["NOREPLICAS", "READONLY", "OOM", "MISCONF", "LOADING", "MASTERDOWN", "BUSY"],
  },
  monitoring: {
    pattern: /^(?:info|role|dbsize|psync|replconf|(?:config|client|latency|memory|slowlog)(?:\|.+)?)$/,
    reasons: ["LOADING", "MASTERDOWN", "BUSY"],
  },
};

/** Parses a node's `INFO` counters, and adds the rejected calls of each group in `OWN_COMMANDS` as `own_GROUP`. */
export function parseRejectionCounters(info: string): Record<string, number> {
  const counters = parseInfoMetrics(info);
  for (const [, command = "", count] of info.matchAll(/^cmdstat_([^:]+):.*\brejected_calls=(\d+)/gm)) {
    const [group] = Object.entries(OWN_COMMANDS).find(([, { pattern }]) => pattern.test(command)) ?? [];
    if (group !== undefined) counters[`own_${group}`] = (counters[`own_${group}`] ?? 0) + Number(count);
  }
  return counters;
}

export interface RecentClientErrors extends ClientErrorDiagnostics {
  /** When the count started (Unix ms). This is an hour ago only if the nodes were polled throughout. */
  since: number;
}

/** Tracks rejected commands and connections by polling the error counters of each node. */
export class ClientRejectionTracker {
  private recentRejections: (ClientRejectionCount & { at: number })[] = [];
  /** The polls of the last hour, preceded by the one from which the first of them counted. */
  private polls: { at: number; time: number }[] = [];
  private readonly previousCounters = new Map<NodeId, Record<string, number>>();

  constructor(private readonly ctx: Context) {}

  async poll({ nodes, master }: Pick<Snapshot, "nodes" | "master">): Promise<RecentClientErrors> {
    const runningNodes = this.ctx.topology.redis.nodes.filter(({ id }) =>
      nodes.some(({ node, state }) => node === id && state === "up"),
    );
    const statuses = await Promise.all(
      runningNodes.map((node) => this.pollNode(node, node.id !== master?.node)),
    );
    const at = this.ctx.clock.monotonic();
    this.recentRejections = [
      ...this.recentRejections.filter((each) => each.at > at - HOUR_MS),
      ...statuses.flatMap(({ rejections }) => rejections.map((each) => ({ ...each, at }))),
    ];
    const current = { at, time: this.ctx.clock.now() };
    this.polls = [...this.polls, current].filter(
      (_, index, all) => (all[index + 1]?.at ?? at) > at - HOUR_MS,
    );
    return {
      since: (this.polls[0] ?? current).time,
      rejections: sumRejections(this.recentRejections),
      misdirected: statuses.flatMap(({ misdirected }) => misdirected),
    };
  }

  private async pollNode(node: RedisNode, isReplica: boolean): Promise<ClientErrorDiagnostics> {
    const options = { ...this.ctx, timeoutMs: QUERY_TIMEOUT_MS };
    const response = await queryNodeBatch(node, COUNTER_QUERIES, options);
    if ("error" in response) return { rejections: [], misdirected: [] };
    const metrics = parseRejectionCounters(response.replies.join("\r\n"));
    const rejections = diffRejectionCounters(this.previousCounters.get(node.id), metrics).map((each) => ({
      node: node.id,
      ...each,
    }));
    this.previousCounters.set(node.id, metrics);
    // `CLIENT LIST` blocks a server with thousands of clients, so run it only on a replica that has just
    // rejected writes.
    if (!isReplica || !rejections.some(({ reason }) => reason === "READONLY"))
      return { rejections, misdirected: [] };
    const list = await queryNodeBatch(node, [["CLIENT", "LIST", "TYPE", "normal"]], options);
    const misdirected = "error" in list ? [] : findClientsWritingToReplica(list.replies[0]);
    return { rejections, misdirected: misdirected.map((each) => ({ node: node.id, ...each })) };
  }
}

function sumRejections(rejections: readonly ClientRejectionCount[]): ClientRejectionCount[] {
  const totals = new Map<string, ClientRejectionCount>();
  for (const { node, reason, count } of rejections) {
    const key = `${node} ${reason}`;
    totals.set(key, { node, reason, count: count + (totals.get(key)?.count ?? 0) });
  }
  return [...totals.values()].toSorted((a, b) => b.count - a.count);
}

/**
 * Returns the rejections that occurred between two samples of a node's `INFO` counters. Ignores the cluster's
 * own commands, and counters that were reset by a restart or by `CONFIG RESETSTAT`.
 */
export function diffRejectionCounters(
  before: Record<string, number> | undefined,
  now: Record<string, number>,
): Omit<ClientRejectionCount, "node">[] {
  if (before === undefined || before["process_id"] !== now["process_id"]) return [];
  const getIncrease = (name: string) => Math.max(0, (now[name] ?? 0) - (before[name] ?? 0));
  const counts = new Map<string, number>();
  for (const name of Object.keys(now)) {
    const reason = name === "rejected_connections" ? "maxclients" : REJECTION_STAT_PATTERN.exec(name)?.[1];
    if (reason !== undefined) counts.set(reason, getIncrease(name));
  }
  for (const [group, { reasons }] of Object.entries(OWN_COMMANDS)) {
    let own = getIncrease(`own_${group}`);
    for (const reason of reasons) {
      const count = counts.get(reason) ?? 0;
      counts.set(reason, Math.max(0, count - own));
      own = Math.max(0, own - count);
    }
  }
  return [...counts].flatMap(([reason, count]) => (count === 0 ? [] : [{ reason, count }]));
}

/**
 * Slow log statistics for one command on one node. Only the command name is kept, because the arguments are
 * user data.
 */
export interface SlowCommandSummary {
  node: NodeId;
  command: string;
  count: number;
  /** Total duration of all slow executions, in ms. */
  totalMs: number;
  longestMs: number;
}

export interface RecentSlowCommands {
  slowCommands: SlowCommandSummary[];
  /** The nodes whose slow log does not cover the hour. `since` is its oldest entry (Unix ms), or null without a reply. */
  slowLogGaps: { node: NodeId; since: number | null }[];
}

const SLOWLOG_ENTRY_LIMIT = 128;

/**
 * Summarizes the last hour of every node's slow log by command, sorted by total duration in descending order.
 */
export async function summarizeSlowCommands(ctx: Context): Promise<RecentSlowCommands> {
  const { topology, clock } = ctx;
  const sums = new Map<string, SlowCommandSummary>();
  const gaps = await Promise.all(
    topology.redis.nodes.map(async (node) => {
      const response = await queryNodeBatch(node, [["SLOWLOG", "GET", SLOWLOG_ENTRY_LIMIT]], {
        ...ctx,
        timeoutMs: QUERY_TIMEOUT_MS,
      });
      if ("error" in response) return [{ node: node.id, since: null }];
      for (const { time, ms, command } of parseSlowCommands(response.replies[0])) {
        if (time < clock.now() - HOUR_MS) continue;
        const key = `${node.id} ${command}`;
        const sum = sums.getOrInsert(key, { node: node.id, command, count: 0, totalMs: 0, longestMs: 0 });
        sum.count += 1;
        sum.totalMs += ms;
        sum.longestMs = Math.max(sum.longestMs, ms);
      }
      // Redis numbers the entries from 0, so a higher oldest ID means that earlier entries are gone.
      const oldest = parseSlowlog(response.replies[0]).at(-1);
      const isCut = oldest !== undefined && oldest.id > 0 && oldest.time > clock.now() - HOUR_MS;
      return isCut ? [{ node: node.id, since: oldest.time }] : [];
    }),
  );
  const slowCommands = [...sums.values()].toSorted((a, b) => b.totalMs - a.totalMs);
  return { slowCommands, slowLogGaps: gaps.flat() };
}
