import { performance } from "node:perf_hooks";
import type { Clock } from "../../../base/clock.ts";
import { isStarved, readSchedulerTimes } from "../../../base/cpu-starvation.ts";
import type { ActivityReport } from "../../../cluster/resources/node-activity-report.ts";
import type { NodeId } from "../../../config/topology.ts";
import { parseKeyValueReply } from "../../../engine/parse-diagnostics.ts";
import type { RedisConnection } from "../../../redis/connection.ts";
import { parseSlowlog } from "../../../redis/diagnostic-replies.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import { findSlowLogClients, summarizeClients, toCommandName, type ClientSummary } from "./client-groups.ts";
import { TrafficSample } from "./client-traffic.ts";
import { attributeLoad } from "./load-attribution.ts";
import {
  computeMainThreadUsage,
  parseActivityCounters,
  type ActivityCounters,
  type MainThreadUsage,
} from "./main-thread-usage.ts";

/** The timeout of each query, in ms. It is long, because a saturated node is the one that matters. */
export const ACTIVITY_TIMEOUT_MS = 15_000;
/** The mean pause between two probes, in ms. */
const PROBE_PAUSE_MS = 100;
/** `CLIENT LIST` takes about 2 µs per client, so this pause keeps it at a thousandth of the node's time. */
const LIST_PAUSE_MS_PER_CLIENT = 2;
const LIST_RETRY_MS = 60_000;
/** A working node's clients are listed repeatedly, to see their traffic, until one of these limits is reached. */
const TRAFFIC_SAMPLE = { minBusyFraction: 0.02, lists: 24, bytes: 3e6, ms: 1_500, pauseMs: 10 };
const MAX_COMMANDS = 8;
const COMMANDS_WITH_CLIENTS = 3;
/** How much of the slow log is read, and for how long an entry counts. */
const SLOW_LOG = { entries: 128, ms: 10_000 };
/** The slow log names the client if its entries took this share of the time. Fewer entries can be accidents. */
const MIN_SLOW_SHARE = 0.1;

/** Measures one node's activity. The supervisor, the CLI and the console all use it. */
export class ActivityMeter {
  private counters: ActivityCounters | null = null;
  private usage: MainThreadUsage | null = null;
  private listing: { summary: ClientSummary | null; notifications: string; validUntil: number } | null = null;

  constructor(
    readonly node: NodeId,
    private readonly clock: Clock,
  ) {}

  /** Returns a numeric `INFO` field of the last measurement, or 0. */
  getMetric(name: string): number {
    return this.counters?.metrics[name] ?? 0;
  }

  /**
   * Probes the latency for `probeMs`, and reports the interval since the previous call, without clients and causes. The first call
   * reports the time of its probes. Returns null if the node has restarted since the previous call.
   */
  async measure(redis: RedisConnection, probeMs: number): Promise<ActivityReport | null> {
    const before = (this.counters ??= await readCounters(redis));
    const latencyMs = await this.probeLatency(redis, probeMs);
    this.counters = await readCounters(redis);
    const usage = (this.usage = computeMainThreadUsage(before, this.counters));
    if (usage === null) return null;
    return {
      node: this.node,
      source: "node",
      time: this.clock.now(),
      intervalMs: usage.intervalMs,
      busyFraction: usage.busyFraction,
      unexplainedFraction: usage.unexplainedFraction,
      latencyMs,
      commands: usage.commands.slice(0, MAX_COMMANDS),
      causes: [],
      clients: this.getMetric("connected_clients"),
      maxClients: this.getMetric("maxclients") || null,
      clientGroups: null,
    };
  }

  /**
   * Adds the causes and the clients to the last report, or the clients of a recent call if there are many. A huge client name
   * can close `redis`, so never pass the connection of an observation.
   */
  async addClients(redis: RedisConnection, report: ActivityReport): Promise<ActivityReport> {
    const usesTls = redis.getCertificateChain() !== null;
    if (this.listing === null || this.clock.monotonic() >= this.listing.validUntil) {
      const notifications = await readNotifications(redis);
      const summary = await listClients(redis, report, this.clock, this.getMetric("server_time_usec") / 1000);
      const pauseMs = summary === null ? LIST_RETRY_MS : report.clients * LIST_PAUSE_MS_PER_CLIENT;
      this.listing = { summary, notifications, validUntil: this.clock.monotonic() + pauseMs };
    }
    const { summary, notifications } = this.listing;
    const receivers = summary?.receivers ?? { subscribers: 0, monitors: 0, tracking: 0 };
    const { causes, commands } =
      this.usage === null ? report : attributeLoad(this.usage, { usesTls, notifications, receivers });
    return {
      ...report,
      commands: commands.slice(0, MAX_COMMANDS).map((each) => ({
        ...each,
        likelyClients: each.causeShare > each.share / 2 ? [] : (summary?.likelyClients.get(each.name) ?? []),
      })),
      causes: causes.map((each) => ({ ...each, likelyClients: summary?.causeClients[each.kind] ?? [] })),
      clientGroups: summary?.groups ?? null,
    };
  }

  /** Returns the mean time that the probes waited for the node, without this process's own delays. */
  private async probeLatency(redis: RedisConnection, probeMs: number): Promise<number | null> {
    const end = this.clock.monotonic() + probeMs;
    for (let [count, totalMs] = [1, 0]; ; count++) {
      const [startedAt, ownMs] = [performance.now(), readOwnDelayMs()];
      // An error reply, such as BUSY, is a reply too.
      await redis.callPipelined([["PING"]], ACTIVITY_TIMEOUT_MS);
      const elapsedMs = performance.now() - startedAt;
      const delayMs = readOwnDelayMs() - ownMs;
      // Sending and receiving always take some of this process's time, as they do in any client.
      totalMs += delayMs < 1 ? elapsedMs : Math.max(0, elapsedMs - delayMs);
      // If this process's own delays hid every reply, the latency is unknown.
      if (this.clock.monotonic() >= end) return isStarved() || totalMs === 0 ? null : totalMs / count;
      // A random pause cannot stay in step with a periodic command.
      await this.clock.sleep(PROBE_PAUSE_MS * (0.5 + Math.random()));
    }
  }
}

/**
 * Returns null if a query fails, for example because its reply is too large.
 * @param nodeNow the node's time (Unix ms)
 */
async function listClients(
  redis: RedisConnection,
  { commands, busyFraction }: ActivityReport,
  clock: Clock,
  nodeNow: number,
): Promise<ClientSummary | null> {
  const names = commands.slice(0, COMMANDS_WITH_CLIENTS).map(({ name }) => name);
  const [top] = commands;
  try {
    const maxLists = busyFraction < TRAFFIC_SAMPLE.minBusyFraction ? 1 : TRAFFIC_SAMPLE.lists;
    const { list, traffic } = await sampleTraffic(redis, clock, maxLists);
    const summary = summarizeClients(list, names, traffic);
    if (top === undefined || top.share < MIN_SLOW_SHARE) return summary;
    const [log] = await redis.callPipelined([["SLOWLOG", "GET", SLOW_LOG.entries]], ACTIVITY_TIMEOUT_MS);
    const slow = parseSlowlog(log).filter(
      ({ time, command: [name = ""] }) => nodeNow - time <= SLOW_LOG.ms && toCommandName(name) === top.name,
    );
    const slowShare = slow.reduce((sum, each) => sum + each.durationMicros, 0) / 1000 / SLOW_LOG.ms;
    // CLIENT LIST cannot tell a heavy script from a cheap one, and misses a client that connects for each command.
    if (slowShare >= MIN_SLOW_SHARE || !summary.likelyClients.get(top.name)?.length) {
      const clients = findSlowLogClients(slow, list);
      if (clients.length > 0) summary.likelyClients.set(top.name, clients);
    }
    return summary;
  } catch (error) {
    if (!(error instanceof RedisError)) throw error;
    return null;
  }
}

async function sampleTraffic(redis: RedisConnection, clock: Clock, maxLists: number) {
  const traffic = new TrafficSample();
  const end = clock.monotonic() + TRAFFIC_SAMPLE.ms;
  for (let count = 1; ; count++) {
    const list = String(await redis.callWithTimeout(ACTIVITY_TIMEOUT_MS, "CLIENT", "LIST"));
    traffic.add(list);
    if (count >= maxLists || count * list.length >= TRAFFIC_SAMPLE.bytes || clock.monotonic() >= end)
      return { list, traffic };
    await clock.sleep(TRAFFIC_SAMPLE.pauseMs * (0.5 + Math.random()));
  }
}

/** Returns the value of `notify-keyspace-events`, which is empty if the node refuses the query. */
async function readNotifications(redis: RedisConnection): Promise<string> {
  const name = "notify-keyspace-events";
  const [reply] = await redis.callPipelined([["CONFIG", "GET", name]], ACTIVITY_TIMEOUT_MS);
  return parseKeyValueReply(reply).get(name) ?? "";
}

/** Returns how long this process has been working or waiting for a CPU, in ms. */
function readOwnDelayMs(): number {
  return performance.eventLoopUtilization().active + (readSchedulerTimes("self")?.waitingMs ?? 0);
}

async function readCounters(redis: RedisConnection): Promise<ActivityCounters> {
  // Only the section "debug" has the time of AOF writes. It is empty before Redis 7.2.
  const sections = await Promise.all(
    ["all", "debug"].map((section) => redis.callWithTimeout(ACTIVITY_TIMEOUT_MS, "INFO", section)),
  );
  return parseActivityCounters(sections.map(String).join("\r\n"));
}
