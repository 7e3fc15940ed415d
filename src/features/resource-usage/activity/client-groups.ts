import { escapeName, toNamePattern } from "../../../base/untrusted-names.ts";
import {
  CLIENT_HOLDINGS,
  type ClientGroup,
  type ClientHoldings,
  type LoadCauseKind,
} from "../../../cluster/resources/node-activity-report.ts";
import { NO_COMMAND, parseClientInfo } from "../../../engine/parse-diagnostics.ts";
import type { SlowlogEntry } from "../../../redis/diagnostic-replies.ts";
import { TrafficSample, type Traffic } from "./client-traffic.ts";

const IDLE_SECONDS = 10;
/** Sending to a connection also resets its idle time, which has whole seconds. */
const RECEIVING_SECONDS = 2;
const GROUPS_BY_COUNT = 5;
const GROUPS_BY_BUFFERS = 3;
const GROUPS_PER_HOLDING = 2;
const GROUPS_PER_COMMAND = 2;
/** A second group is a likely cause only if it has this fraction of the first one's measure. */
const MIN_RELATIVE_MEASURE = 0.25;
/** Fewer new connections can be any client's. */
const MIN_NEW_CONNECTIONS = 3;
/** Transferring this many bytes takes about as long as a small request. */
const BYTES_PER_REQUEST = 30_000;
const UNKNOWN_USER = "unknown";

interface Connection extends ClientHoldings, Traffic {
  address: string;
  command: string | null;
  isIdle: boolean;
  bytes: number;
  isReceiving: boolean;
  /** The flags of `CLIENT LIST`. */
  flags: string;
}

interface Group extends Pick<ClientGroup, "name" | "user" | "host"> {
  connections: Connection[];
}

/** The part of a `CLIENT LIST` reply that a report keeps. */
export interface ClientSummary {
  groups: ClientGroup[];
  /** By command name. */
  likelyClients: Map<string, ClientGroup[]>;
  /** A kind is absent if the server causes it by itself. */
  causeClients: Partial<Record<LoadCauseKind, ClientGroup[]>>;
  /** How many connections have just received something, by what they listen to. */
  receivers: { subscribers: number; monitors: number; tracking: number };
}

type Measure = (each: Connection) => number;

const countSubscriber: Measure = (each) => Number(each.isReceiving && each.channels + each.patterns > 0);
const countMonitor: Measure = ({ flags }) => Number(flags.includes("O"));
const countTracking: Measure = (each) => (each.isReceiving ? each.trackingClients : 0);
/** A connection that only receives is not the cause of its traffic. */
const isRequesting = ({ flags }: Connection) => !/[OP]/.test(flags);

/** How much each connection contributes to a cause. */
const CAUSE_MEASURES: Partial<Record<LoadCauseKind, Measure>> = {
  patterns: ({ patterns }) => patterns,
  notifications: ({ patterns }) => patterns,
  subscribers: countSubscriber,
  monitors: countMonitor,
  // No field counts a connection's prefixes, but they are part of its memory.
  tracking: (each) => (each.flags.includes("B") ? each.bytes : countTracking(each)),
  "blocked-clients": ({ blockedClients }) => blockedClients,
  requests: (each) => (isRequesting(each) ? each.requests : 0),
  replies: (each) => (each.flags.includes("O") ? 0 : each.bytesOut),
  uploads: ({ bytesIn }) => bytesIn,
};

/** Converts a command's name in `INFO` or `CLIENT LIST`, such as `client|list`, to `CLIENT LIST`. */
export const toCommandName = (name: string): string => escapeName(name).replace("|", " ").toUpperCase();

/**
 * Groups a `CLIENT LIST` reply, and keeps the largest groups and those that are running one of `commands`.
 * @param traffic a sample that ends with `list`
 */
export function summarizeClients(
  list: string,
  commands: readonly string[],
  traffic = new TrafficSample(),
): ClientSummary {
  const all = parseGroups(list, traffic);
  const kept = new Set([
    ...selectTop(all, GROUPS_BY_COUNT, () => 1),
    ...selectTop(all, GROUPS_BY_BUFFERS, ({ bytes }) => bytes),
    ...CLIENT_HOLDINGS.flatMap((name) => selectTop(all, GROUPS_PER_HOLDING, (each) => each[name] ?? 0)),
  ]);
  const likelyClients = new Map<string, ClientGroup[]>();
  for (const command of commands) {
    // A sample can miss a connection that rarely runs a slow command.
    const measure: Measure = (each) =>
      each.command === command && !each.isIdle
        ? 0.01 + each.requests + (each.bytesIn + each.bytesOut) / BYTES_PER_REQUEST
        : 0;
    for (const group of selectTop(all, GROUPS_PER_COMMAND, measure)) kept.add(group);
    likelyClients.set(command, selectLikely(all, measure));
  }
  const count = (measure: Measure) => all.reduce((sum, group) => sum + sumMeasure(group, measure), 0);
  // A copy, because V8 keeps the whole reply in memory for as long as a substring of it exists.
  return structuredClone({
    groups: [...kept].map(toClientGroup).sort((a, b) => b.count - a.count),
    likelyClients,
    causeClients: {
      ...Object.fromEntries(
        Object.entries(CAUSE_MEASURES).map(([kind, measure]) => [kind, selectLikely(all, measure)]),
      ),
      connections: findReconnectingClients(traffic),
    },
    receivers: {
      subscribers: count(countSubscriber),
      monitors: count(countMonitor),
      tracking: count(countTracking),
    },
  });
}

/** Returns the groups with the most new connections. They have no address, because they are about to close. */
function findReconnectingClients({ newConnections }: TrafficSample): ClientGroup[] {
  const all = parseGroups([...newConnections.values()].join("\n"));
  const select = (measure: Measure) =>
    selectLikely(all, measure).filter(({ count }) => count >= MIN_NEW_CONNECTIONS);
  // Before its first command, a connection has neither its name nor its user.
  const identified = select(({ command }) => Number(command !== null));
  const groups =
    identified.length > 0
      ? identified
      : select(() => 1).map((each) => (each.name === null ? { ...each, user: UNKNOWN_USER } : each));
  return groups.map((each) => ({ ...each, address: null }));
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
function parseGroups(list: string, traffic = new TrafficSample()): Group[] {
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
    const group = groups.getOrInsert(JSON.stringify(identity), { ...identity, connections: [] });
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
      isReceiving: read("idle") < RECEIVING_SECONDS,
      flags,
      ...traffic.get(fields),
    });
  }
  return [...groups.values()];
}

const sumMeasure = ({ connections }: Group, measure: Measure) =>
  connections.reduce((sum, each) => sum + measure(each), 0);

/** Returns the groups that stand out by a measure, each with only the connections that contribute to it. */
function selectLikely(groups: readonly Group[], measure: Measure): ClientGroup[] {
  const top = selectTop(groups, GROUPS_PER_COMMAND, measure);
  const minTotal = Math.max(...top.map((group) => sumMeasure(group, measure))) * MIN_RELATIVE_MEASURE;
  return top
    .filter((group) => sumMeasure(group, measure) >= minTotal)
    .map((group) => {
      const connections = group.connections.filter((each) => measure(each) > 0);
      const summary = toClientGroup({ ...group, connections });
      // Unnamed connections from one host can belong to several processes, so one that stands out gives the address.
      const leader = connections.reduce((a, b) => (measure(b) > measure(a) ? b : a));
      const standsOut = measure(leader) * connections.length > 2 * sumMeasure(group, measure);
      return standsOut ? { ...summary, address: leader.address } : summary;
    });
}

function selectTop(groups: readonly Group[], limit: number, measure: Measure): Group[] {
  return groups
    .map((group) => ({ group, total: sumMeasure(group, measure) }))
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
