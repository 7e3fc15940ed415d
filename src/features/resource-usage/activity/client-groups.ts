import { escapeName, toNamePattern } from "../../../base/untrusted-names.ts";
import {
  CLIENT_HOLDINGS,
  type ClientGroup,
  type ClientHoldings,
} from "../../../cluster/node-activity-report.ts";
import { NO_COMMAND, parseClientInfo } from "../../../engine/parse-diagnostics.ts";
import type { SlowlogEntry } from "../../../redis/diagnostic-replies.ts";

const IDLE_SECONDS = 10;
const GROUPS_BY_COUNT = 5;
const GROUPS_BY_BUFFERS = 3;
const GROUPS_PER_HOLDING = 2;
const GROUPS_PER_COMMAND = 2;
const UNKNOWN_USER = "unknown";

interface Connection extends ClientHoldings {
  address: string;
  command: string | null;
  isIdle: boolean;
  bytes: number;
  /** Estimates how many commands the connection sends. It is only comparable within one reply. */
  weight: number;
}

interface Group extends Pick<ClientGroup, "name" | "user" | "host"> {
  connections: Connection[];
}

/** The part of a `CLIENT LIST` reply that a report keeps. */
export interface ClientSummary {
  groups: ClientGroup[];
  /** By command name. */
  likelyClients: Map<string, ClientGroup[]>;
}

/** Converts a command's name in `INFO` or `CLIENT LIST`, such as `client|list`, to `CLIENT LIST`. */
export const toCommandName = (name: string): string => escapeName(name).replace("|", " ").toUpperCase();

/** Groups a `CLIENT LIST` reply, and keeps the largest groups and those that are running one of `commands`. */
export function summarizeClients(list: string, commands: readonly string[]): ClientSummary {
  const all = parseGroups(list);
  const kept = new Set([
    ...selectTop(all, GROUPS_BY_COUNT, () => 1),
    ...selectTop(all, GROUPS_BY_BUFFERS, ({ bytes }) => bytes),
    ...CLIENT_HOLDINGS.flatMap((name) => selectTop(all, GROUPS_PER_HOLDING, (each) => each[name] ?? 0)),
  ]);
  const likelyClients = new Map<string, ClientGroup[]>();
  for (const command of commands) {
    const isRunning = (each: Connection) => each.command === command && !each.isIdle;
    const running = selectTop(all, GROUPS_PER_COMMAND, (each) => (isRunning(each) ? each.weight : 0));
    for (const group of running) kept.add(group);
    likelyClients.set(
      command,
      running.map((group) => toClientGroup({ ...group, connections: group.connections.filter(isRunning) })),
    );
  }
  const groups = [...kept].map(toClientGroup).sort((a, b) => b.count - a.count);
  // A copy, because V8 keeps the whole reply in memory for as long as a substring of it exists.
  return structuredClone({ groups, likelyClients });
}

/**
 * Returns the clients of some slow log entries, the one with the most time first.
 * @param list a `CLIENT LIST` reply. A client that it lacks has an unknown user and no address.
 */
export function findSlowLogClients(entries: readonly SlowlogEntry[], list: string): ClientGroup[] {
  const micros = new Map<string, number>();
  const lines = new Map<string, string>();
  for (const { client, clientName, durationMicros } of entries) {
    // Redis logs a command inside a script with an address such as `?:0`.
    if (client === null || client.startsWith("?")) continue;
    micros.set(client, (micros.get(client) ?? 0) + durationMicros);
    lines.set(client, `addr=${client} name=${clientName ?? ""} user=${UNKNOWN_USER}`);
  }
  for (const [line] of list.matchAll(/.+/g)) {
    const address = /(?:^| )addr=(\S+)/.exec(line)?.[1] ?? "";
    if (lines.has(address)) lines.set(address, line);
  }
  const all = parseGroups([...lines.values()].join("\n"));
  const groups = selectTop(all, GROUPS_PER_COMMAND, ({ address }) => micros.get(address) ?? 0).map(
    toClientGroup,
  );
  return structuredClone(
    groups.map((each) => (each.user === UNKNOWN_USER ? { ...each, address: null } : each)),
  );
}

/** Parses one line at a time, because the fields of 10,000 connections would not fit into the supervisor's heap. */
function parseGroups(list: string): Group[] {
  const groups = new Map<string, Group>();
  for (const [line] of list.matchAll(/.+/g)) {
    const fields = parseClientInfo(line);
    const { addr: address = "", name = "", user = "default", flags = "", cmd = NO_COMMAND } = fields;
    if (/[MS]/.test(flags)) continue;
    const identity = {
      name: name === "" ? null : toNamePattern(name),
      user: escapeName(user),
      host: address.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1"),
    };
    const key = JSON.stringify(identity);
    const group = groups.get(key) ?? { ...identity, connections: [] };
    groups.set(key, group);
    const read = (field: string) => Number(fields[field] ?? 0);
    group.connections.push({
      address,
      command: cmd === NO_COMMAND ? null : toCommandName(cmd),
      isIdle: read("idle") >= IDLE_SECONDS,
      bytes: read("tot-mem"),
      channels: read("sub") + read("ssub"),
      patterns: read("psub"),
      watchedKeys: "watch" in fields ? read("watch") : null,
      trackingClients: Number(flags.includes("t")),
      queuedCommands: Math.max(0, read("multi")), // -1 outside a transaction
      blockedClients: Number(flags.includes("b")),
      // Before Redis 8 and Valkey 8, only the recent peak of the reply buffer reveals a client that pipelines.
      weight: "tot-cmds" in fields ? (1 + read("tot-cmds")) / (1 + read("age")) : 1 + read("rbp") / 100,
    });
  }
  return [...groups.values()];
}

function selectTop(groups: readonly Group[], limit: number, measure: (each: Connection) => number): Group[] {
  return groups
    .map((group) => ({ group, total: group.connections.reduce((sum, each) => sum + measure(each), 0) }))
    .filter(({ total }) => total > 0)
    .sort((a, b) => b.total - a.total)
    .slice(0, limit)
    .map(({ group }) => group);
}

function toClientGroup({ connections, ...identity }: Group): ClientGroup {
  const counts = new Map<string | null, number>();
  for (const { command } of connections) counts.set(command, (counts.get(command) ?? 0) + 1);
  const lastCommand = [...counts].sort((a, b) => b[1] - a[1])[0]?.[0] ?? null;
  // The reply is in order of age. The oldest connection may be another program's, and the newest may close soon.
  const typical = connections.filter(({ command }) => command === lastCommand);
  const sum = (name: keyof ClientHoldings) =>
    connections.reduce((total, each) => total + (each[name] ?? 0), 0);
  const holder = connections.reduce((a, b) => (countHoldings(b) > countHoldings(a) ? b : a));
  return {
    ...identity,
    address: typical[Math.floor(typical.length / 2)]?.address ?? null,
    count: connections.length,
    idleCount: connections.filter(({ isIdle }) => isIdle).length,
    bufferBytes: connections.reduce((sum, { bytes }) => sum + bytes, 0),
    lastCommand,
    channels: sum("channels"),
    patterns: sum("patterns"),
    watchedKeys: holder.watchedKeys === null ? null : sum("watchedKeys"),
    trackingClients: sum("trackingClients"),
    queuedCommands: sum("queuedCommands"),
    blockedClients: sum("blockedClients"),
    holderAddress: countHoldings(holder) > 0 ? holder.address : null,
  };
}

function countHoldings(connection: Connection): number {
  return CLIENT_HOLDINGS.reduce((sum, name) => sum + (connection[name] ?? 0), 0);
}
