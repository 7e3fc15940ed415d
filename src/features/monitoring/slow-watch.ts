import { RedisError } from "../../redis/redis-error.ts";
import { queryInfo, type RedisConnection } from "../../redis/connection.ts";
import { getServerInfo } from "../../redis/info.ts";
import {
  parseLatencyHistory,
  parseLatencyLatest,
  parseSlowlog,
  type LatencySample,
  type SlowlogEntry,
} from "../../redis/diagnostic-replies.ts";
import type { NodeId, RedisNode } from "../../config/topology.ts";
import { QUERY_TIMEOUT_MS, withNodeConnection, type Context } from "../../engine/context.ts";

/** An event that `vedette slowlog` reports in real time. */
export type SlowlogEvent = { node: NodeId } & SlowlogEventDetails;

type SlowlogEventDetails =
  | { kind: "slow"; entry: SlowlogEntry }
  /** Entries were missed because the slow log overflowed between two polls. */
  | { kind: "missed"; count: number }
  | { kind: "latency"; sample: LatencySample }
  /**
   * The server's thresholds for the slow log (in µs; -1 disables it) and the latency monitor (in ms; 0
   * disables it).
   */
  | { kind: "thresholds"; slowlogMicros: number | null; latencyMs: number | null }
  | { kind: "lost"; reason: string }
  | { kind: "reconnected"; restarted: boolean };

const POLL_INTERVAL_MS = 1_000;
const EXTRA_SLOWLOG_ENTRIES = 64;

/**
 * The client name of the monitor's own connection. With a low threshold its commands appear in the slow log
 * too, and are filtered out by this name.
 */
const SLOWLOG_CLIENT_NAME = "vedette-slowlog";

/** The polling position for one server. It survives a reconnect unless the server has restarted. */
interface WatchState {
  runId: string | null;
  lastId: number;
  /** The latest sample of each latency event, by event name. */
  latencies: Map<string, LatencySample>;
}

/**
 * Reports a node's slow commands and latency spikes until `signal` aborts. If the node goes down, reports
 * that and resumes when it is back.
 */
export async function watchSlowCommands(
  ctx: Context,
  node: RedisNode,
  signal: AbortSignal,
  onEvent: (event: SlowlogEvent) => void,
): Promise<void> {
  let state: WatchState | null = null;
  let isLost = false;
  const emit = (details: SlowlogEventDetails) => onEvent({ node: node.id, ...details });
  const watch = async (redis: RedisConnection) => {
    const previous = state;
    state = await initWatchState(redis, previous);
    if (isLost) emit({ kind: "reconnected", restarted: previous !== null && previous.runId !== state.runId });
    if (previous === null) emit(await readThresholds(redis));
    isLost = false;
    while (!signal.aborted) {
      for (const details of await pollSlowlog(redis, state)) emit(details);
      for (const sample of await pollLatency(redis, state)) emit({ kind: "latency", sample });
      await ctx.clock.sleep(POLL_INTERVAL_MS, signal);
    }
  };
  while (!signal.aborted) {
    try {
      await withNodeConnection(ctx, node, watch, QUERY_TIMEOUT_MS);
    } catch (error) {
      if (!(error instanceof RedisError)) throw error;
      if (!isLost) emit({ kind: "lost", reason: error.message });
      isLost = true;
      await ctx.clock.sleep(POLL_INTERVAL_MS, signal);
    }
  }
}

/**
 * Sets the client name and determines where polling starts.
 *
 * On the first connection, existing entries are skipped. After a reconnect to the same process, polling
 * resumes where it stopped. After a server restart, all entries are new.
 */
async function initWatchState(redis: RedisConnection, previous: WatchState | null): Promise<WatchState> {
  await redis.call("CLIENT", "SETNAME", SLOWLOG_CLIENT_NAME);
  const { runId } = getServerInfo(await queryInfo(redis, "server"));
  if (previous !== null && previous.runId === runId) return previous;
  if (previous !== null) return { runId, lastId: -1, latencies: new Map() };
  const [newest] = parseSlowlog(await redis.call("SLOWLOG", "GET", 1));
  const latest = parseLatencyLatest(await redis.call("LATENCY", "LATEST"));
  return { runId, lastId: newest?.id ?? -1, latencies: new Map(latest.map((each) => [each.event, each])) };
}

async function readThresholds(redis: RedisConnection): Promise<SlowlogEventDetails> {
  const readSetting = async (name: string) => {
    const reply = await redis.call("CONFIG", "GET", name);
    return Array.isArray(reply) && reply.length === 2 ? Number(reply[1]) : null;
  };
  return {
    kind: "thresholds",
    slowlogMicros: await readSetting("slowlog-log-slower-than"),
    latencyMs: await readSetting("latency-monitor-threshold"),
  };
}

async function pollSlowlog(redis: RedisConnection, state: WatchState): Promise<SlowlogEventDetails[]> {
  const [newest] = parseSlowlog(await redis.call("SLOWLOG", "GET", 1));
  if (newest === undefined || newest.id <= state.lastId) return [];
  // Request extra entries: new ones may arrive between the two commands, and they come first in the reply.
  const reply = await redis.call("SLOWLOG", "GET", newest.id - state.lastId + EXTRA_SLOWLOG_ENTRIES);
  const entries = parseSlowlog(reply).filter(({ id }) => id > state.lastId);
  const missed = (entries.at(-1)?.id ?? newest.id) - state.lastId - 1;
  state.lastId = entries[0]?.id ?? newest.id;
  const clientEntries = entries.filter(({ clientName }) => clientName !== SLOWLOG_CLIENT_NAME).toReversed();
  return [
    ...(missed > 0 ? [{ kind: "missed", count: missed } satisfies SlowlogEventDetails] : []),
    ...clientEntries.map((entry): SlowlogEventDetails => ({ kind: "slow", entry })),
  ];
}

/**
 * Returns the latency samples that are new since the last poll. A sample covers one second, and is reported
 * again if its value grows during that second.
 */
async function pollLatency(redis: RedisConnection, state: WatchState): Promise<LatencySample[]> {
  const samples: LatencySample[] = [];
  for (const latest of parseLatencyLatest(await redis.call("LATENCY", "LATEST"))) {
    const previous = state.latencies.get(latest.event);
    if (previous !== undefined && previous.time === latest.time && previous.ms >= latest.ms) continue;
    const history = parseLatencyHistory(latest.event, await redis.call("LATENCY", "HISTORY", latest.event));
    const newSamples = history.filter(
      ({ time, ms }) =>
        previous === undefined || time > previous.time || (time === previous.time && ms > previous.ms),
    );
    samples.push(...newSamples);
    state.latencies.set(latest.event, newSamples.at(-1) ?? latest);
  }
  return samples;
}

/** One line of `vedette slowlog --json`. */
export type SlowlogLineJson = { time: string; node: NodeId } & SlowlogDetailsJson;

type SlowlogDetailsJson =
  | {
      /** The node's thresholds. */
      kind: "thresholds";
      slowlogLogSlowerThanMicroseconds: number | null;
      latencyMonitorThresholdMilliseconds: number | null;
    }
  | {
      /** A slow log entry. */
      kind: "slow";
      id: number;
      milliseconds: number;
      command: string[];
      client: string | null;
      clientName: string | null;
    }
  | {
      /** A latency monitor event. */
      kind: "latency";
      event: string;
      milliseconds: number;
    }
  | {
      /** Entries left the slow log between two polls. */
      kind: "missed";
      count: number;
    }
  | {
      /** The node stopped responding. */
      kind: "lost";
      reason: string;
    }
  | {
      /** The node responds again. */
      kind: "reconnected";
      restarted: boolean;
    };

/**
 * Formats an event of `vedette slowlog` as one line of JSON.
 * @param now the timestamp for events that have none (Unix ms)
 */
export function formatSlowlogEventJson(event: SlowlogEvent, now: number): string {
  const time = event.kind === "slow" ? event.entry.time : event.kind === "latency" ? event.sample.time : now;
  const line: SlowlogLineJson = {
    time: new Date(time).toISOString(),
    node: event.node,
    ...toDetailsJson(event),
  };
  return JSON.stringify(line);
}

function toDetailsJson(event: SlowlogEvent): SlowlogDetailsJson {
  const { kind } = event;
  switch (kind) {
    case "slow": {
      const { id, durationMicros, command, client, clientName } = event.entry;
      return { kind, id, milliseconds: durationMicros / 1000, command, client, clientName };
    }
    case "latency":
      return { kind, event: event.sample.event, milliseconds: event.sample.ms };
    case "missed":
      return { kind, count: event.count };
    case "lost":
      return { kind, reason: event.reason };
    case "reconnected":
      return { kind, restarted: event.restarted };
    case "thresholds":
      return {
        kind,
        slowlogLogSlowerThanMicroseconds: event.slowlogMicros,
        latencyMonitorThresholdMilliseconds: event.latencyMs,
      };
  }
}
