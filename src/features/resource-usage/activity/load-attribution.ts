// Redis times commands, expiration and forks, and only counts its other work. This file turns the counts into time.
import type {
  CommandUsage,
  LoadCause,
  LoadCauseKind,
} from "../../../cluster/resources/node-activity-report.ts";
import { WRITE_COMMANDS } from "../../../render/monitoring/write-commands.ts";
import { toCommandName } from "./client-groups.ts";
import { hasInnerCommands, type MainThreadUsage } from "./main-thread-usage.ts";

/** The typical CPU time of one unit of work, in seconds, from measurements of Redis 7.0, Redis 8.8 and Valkey 9.1. */
const COST = {
  /** One read from a socket or write to it. */
  systemCall: 5e-6,
  /** Parsing, checking and propagating a command. */
  command: 0.5e-6,
  byte: 0.3e-9,
  tlsByte: 1e-9,
  /** A byte of a command with thousands of short arguments, each of which is allocated and freed. */
  argumentByte: 5e-9,
  connection: 30e-6,
  tlsConnection: 600e-6,
  /** What a handshake can take in addition, with a large key, a client certificate or the curve P-384. */
  slowHandshake: 2e-3,
  evictedKey: 3e-6,
  /** `replicationFeedMonitors` escapes every argument. */
  monitoredByte: 15e-9,
  monitoredCommand: 1e-6,
  /** `pubsubPublishMessageInternal` matches each message against every pattern. */
  pattern: 40e-9,
  subscriber: 200e-9,
  /** Each write and each cycle of the event loop visits every prefix (tracking.c). */
  prefix: 30e-9,
  /** `handleClientsBlockedOnKeys` visits the clients that wait for the written key. */
  blockedClient: 0.3e-6,
};

/** Work can take this many times its typical cost. Any further time stays unexplained. */
const MAX_COST_FACTOR = { outsideCommands: 4, insideCommands: 8 };
/** Work that may not happen at all is ruled out if it would have to be this much cheaper than typical. */
const MIN_COST_FACTOR = 0.1;
/** A command's overhead counts from this time per call (s). A few patterns or subscribers are ordinary. */
const MIN_OVERHEAD = 4e-6;
/** A `PUBLISH` that no client receives takes about a microsecond, so one that takes this long works for its receivers (s). */
const SLOW_PUBLISH = 20e-6;
const LARGE_MESSAGE_BYTES = 10_000;
const LONG_COMMAND_BYTES = 1_000;
const MIN_SUBSCRIBERS = 20;
/** Redis writes at most this much to one client in a cycle (`NET_MAX_WRITES_PER_EVENT`). */
const BYTES_PER_WRITE = 64 * 1024;
/** Smaller causes are not reported. */
const MIN_SHARE = 0.005;

const WRITES = new Set(WRITE_COMMANDS.map(toCommandName));
const WAKING_COMMAND = /^(?:XADD|[LR]PUSH|ZADD|LMOVE|RPOPLPUSH)$/;

/** What `INFO` does not say about a node. */
export interface LoadContext {
  usesTls: boolean;
  /** The value of `notify-keyspace-events`. */
  notifications: string;
  /** The connections that have just received something, by what they listen to. */
  receivers: { subscribers: number; monitors: number; tracking: number };
}

/** The main thread's time for some work, as a fraction of the interval. */
type Estimate = [kind: LoadCauseKind, share: number];

const sumShares = (estimates: readonly Estimate[]) => estimates.reduce((sum, [, share]) => sum + share, 0);

/** Scales the estimates so that they fill the time that was measured, but by no more than `maxFactor`. */
function fitInto(share: number, estimates: readonly Estimate[], maxFactor: number): Estimate[] {
  const total = sumShares(estimates);
  const factor = total === 0 ? 0 : Math.min(Math.max(0, share) / total, maxFactor);
  return estimates.map(([kind, each]) => [kind, each * factor]);
}

const isPlausibleWithin = (share: number) => (estimate: Estimate) => estimate[1] * MIN_COST_FACTOR <= share;

/**
 * Splits the main thread's time into causes other than a command's own cost.
 *
 * @returns the causes by descending share, without clients, and the commands with the part that the causes explain
 */
export function attributeLoad(
  usage: MainThreadUsage,
  context: LoadContext,
): { causes: LoadCause[]; commands: CommandUsage[] } {
  const overheads = usage.commands.map((command) => explainCommand(command, usage, context));
  const inside = overheads.flat();
  const outside = explainOtherTime(usage, context);
  const amounts = listAmounts(usage, context);
  const causes = [...new Set([...inside, ...outside].map(([kind]) => kind))]
    .map((kind) => {
      const getShare = (estimates: Estimate[]) => sumShares(estimates.filter(([each]) => each === kind));
      const commandShare = getShare(inside);
      const share = commandShare + getShare(outside);
      return { kind, share, commandShare, amount: amounts[kind], likelyClients: [] };
    })
    .filter(({ share }) => share >= MIN_SHARE)
    .sort((a, b) => b.share - a.share);
  const commands = usage.commands.map((command, index) => ({
    ...command,
    causeShare: Math.min(
      command.share,
      sumShares(hasInnerCommands(command.name) ? inside : (overheads[index] ?? [])),
    ),
  }));
  return { causes, commands };
}

/** Returns the part of a command's time that other clients' subscriptions and prefixes cause. */
function explainCommand(
  { name, share, callsPerSecond, meanMs }: CommandUsage,
  usage: MainThreadUsage,
  context: LoadContext,
): Estimate[] {
  const { getRate, getValue, slowdown } = usage;
  const isPublish = name === "PUBLISH" || name === "SPUBLISH";
  if (!isPublish && !WRITES.has(name)) return [];
  const costs: Estimate[] = [];
  if (isPublish) costs.push(...listDeliveryCosts(name === "PUBLISH" ? "patterns" : null, usage, context));
  else {
    if (isNotifying(context, /[Ag$lshzt]/)) costs.push(...listDeliveryCosts("notifications", usage, context));
    costs.push(["tracking", getValue("tracking_total_prefixes") * COST.prefix]);
  }
  // Even a single pattern can be slow to match.
  const isSlowPublish =
    isPublish &&
    meanMs / 1000 >= SLOW_PUBLISH * slowdown &&
    getRate("total_net_input_bytes") / callsPerSecond < LARGE_MESSAGE_BYTES;
  const estimates = costs
    .filter(([, seconds]) => isSlowPublish || seconds >= MIN_OVERHEAD)
    .map(([kind, seconds]): Estimate => [kind, seconds * callsPerSecond])
    .filter(isPlausibleWithin(share));
  return fitInto(share, estimates, isSlowPublish ? Infinity : MAX_COST_FACTOR.insideCommands * slowdown);
}

/** Returns the time to deliver one message, in seconds, if all subscribers receive it. */
function listDeliveryCosts(
  patternKind: LoadCauseKind | null,
  { getValue }: MainThreadUsage,
  { receivers: { subscribers } }: LoadContext,
): Estimate[] {
  const costs: Estimate[] =
    subscribers < MIN_SUBSCRIBERS ? [] : [["subscribers", subscribers * COST.subscriber]];
  if (patternKind !== null) costs.push([patternKind, getValue("pubsub_patterns") * COST.pattern]);
  return costs;
}

/** Returns true if the node publishes keyspace notifications for one of the event classes. */
function isNotifying({ notifications }: LoadContext, classes: RegExp): boolean {
  return /[KE]/.test(notifications) && classes.test(notifications);
}

/** Explains the time outside commands: first what the server has timed, then what it has only counted. */
function explainOtherTime(usage: MainThreadUsage, context: LoadContext): Estimate[] {
  const { timed, unexplainedFraction, getRate, getValue, slowdown } = usage;
  const estimateNotifications = (classes: RegExp, counter: string): Estimate[] => {
    const seconds = isNotifying(context, classes) ? getValue("pubsub_patterns") * COST.pattern : 0;
    return seconds < MIN_OVERHEAD ? [] : [["notifications", seconds * getRate(counter)]];
  };
  const expiryNotifications = fitInto(
    timed.expiration,
    estimateNotifications(/[Ax]/, "expired_keys").filter(isPlausibleWithin(timed.expiration)),
    MAX_COST_FACTOR.insideCommands * slowdown,
  );
  const measured = fitInto(
    unexplainedFraction,
    [
      ...expiryNotifications,
      ["expiration", timed.expiration - sumShares(expiryNotifications)],
      ["forks", timed.forks],
      ["aof", timed.aof],
      ["defragmentation", timed.defragmentation],
    ],
    1,
  );
  const remaining = unexplainedFraction - sumShares(measured);
  const counted = [...estimateCountedWork(usage, context), ...estimateNotifications(/[Ae]/, "evicted_keys")];
  const wakeUps = usage.commands.reduce(
    (sum, { name, callsPerSecond }) => sum + (WAKING_COMMAND.test(name) ? callsPerSecond : 0),
    0,
  );
  const spare = remaining - 2 * slowdown * sumShares(counted);
  const bytesIn = getRate("total_net_input_bytes");
  const hasLongCommands = bytesIn >= LONG_COMMAND_BYTES * getRate("total_commands_processed");
  // No counter says whether the blocked clients wait for the written keys, or whether handshakes are slow or arguments
  // short. This work therefore only gets time that nothing else explains.
  const possible: Estimate[] = [
    ["blocked-clients", wakeUps * getValue("blocked_clients") * COST.blockedClient],
    ["connections", context.usesTls ? getRate("total_connections_received") * COST.slowHandshake : 0],
    ["uploads", hasLongCommands ? bytesIn * COST.argumentByte : 0],
  ];
  const maxFactor = MAX_COST_FACTOR.outsideCommands * slowdown;
  const likely = fitInto(spare, possible.filter(isPlausibleWithin(spare)), maxFactor);
  return [...measured, ...likely, ...fitInto(remaining - sumShares(likely), counted, maxFactor)];
}

function estimateCountedWork(
  { getRate, getValue }: MainThreadUsage,
  { usesTls, receivers }: LoadContext,
): Estimate[] {
  const [reads, writes] = [getRate("total_reads_processed"), getRate("total_writes_processed")];
  const commands = getRate("total_commands_processed");
  const connections = getRate("total_connections_received");
  const [bytesIn, bytesOut] = [getRate("total_net_input_bytes"), getReplyBytesPerSecond(getRate)];
  const byteCost = usesTls ? COST.tlsByte : COST.byte;
  // A request is one read and one write, and another write for each replica. The remaining writes are pushed messages.
  const pushes = Math.max(
    0,
    writes - reads * (1 + getValue("connected_slaves")) - bytesOut / BYTES_PER_WRITE,
  );
  const subscribers = receivers.subscribers < MIN_SUBSCRIBERS ? 0 : receivers.subscribers;
  const pushCost =
    (pushes * COST.systemCall) / Math.max(1, subscribers + receivers.monitors + receivers.tracking);
  // Closing a connection is a read too, and most clients send one request for their handshake.
  const connectionCalls = Math.min(reads + writes - pushes, 3 * connections);
  // The kernel hands over a large value in many pieces.
  const bulkCalls = Math.min(
    reads + writes - pushes - connectionCalls,
    (bytesIn + bytesOut) / BYTES_PER_WRITE,
  );
  const feed = commands * COST.monitoredCommand + bytesIn * COST.monitoredByte;
  const monitoredBytes = Math.min(bytesOut, receivers.monitors * bytesIn);
  return [
    [
      "requests",
      (reads + writes - pushes - connectionCalls - bulkCalls) * COST.systemCall + commands * COST.command,
    ],
    [
      "connections",
      connections * (usesTls ? COST.tlsConnection : COST.connection) + connectionCalls * COST.systemCall,
    ],
    ["uploads", bytesIn * byteCost],
    ["replies", (bytesOut - monitoredBytes) * byteCost],
    ["eviction", getRate("evicted_keys") * COST.evictedKey],
    ["subscribers", subscribers * pushCost],
    [
      "monitors",
      receivers.monitors === 0 ? 0 : feed + receivers.monitors * pushCost + monitoredBytes * byteCost,
    ],
    [
      "tracking",
      receivers.tracking * pushCost +
        getValue("tracking_total_prefixes") * (getRate("eventloop_cycles") || reads) * COST.prefix,
    ],
  ];
}

function getReplyBytesPerSecond(getRate: MainThreadUsage["getRate"]): number {
  return Math.max(0, getRate("total_net_output_bytes") - getRate("total_net_repl_output_bytes"));
}

function listAmounts(
  { getRate, getValue }: MainThreadUsage,
  { receivers }: LoadContext,
): Record<LoadCauseKind, number> {
  return {
    patterns: getValue("pubsub_patterns"),
    notifications: getValue("pubsub_patterns"),
    subscribers: receivers.subscribers,
    monitors: receivers.monitors,
    tracking: getValue("tracking_total_prefixes"),
    "blocked-clients": getValue("blocked_clients"),
    connections: getRate("total_connections_received"),
    requests: Math.max(getRate("total_commands_processed"), getRate("total_reads_processed")),
    replies: getReplyBytesPerSecond(getRate),
    uploads: getRate("total_net_input_bytes"),
    expiration: getRate("expired_keys"),
    eviction: getRate("evicted_keys"),
    defragmentation: getRate("active_defrag_hits"),
    forks: getValue("latest_fork_usec") / 1000,
    aof: 0,
  };
}
