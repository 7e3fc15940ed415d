import { RedisError } from "../../redis/redis-error.ts";
import { askInfo, type RedisConnection } from "../../redis/client.ts";
import { serverInfo } from "../../redis/info.ts";
import {
  parseLatencyHistory,
  parseLatencyLatest,
  parseSlowlog,
  type LatencySample,
  type SlowEntry,
  type MonitoredCommand,
} from "../../redis/slow.ts";
import type { NodeId, RedisNode } from "../../topology/model.ts";
import { ASK_DEADLINE_MS, withNode, type Context } from "../context.ts";

/** An event that `vedette monitor` reports, as it happens. */
export type SlowEvent = { node: NodeId } & Noted;

type Noted =
  | { kind: "slow"; entry: SlowEntry }
  /** More entries than the slow log holds came between two looks. */
  | { kind: "missed"; count: number }
  | { kind: "latency"; sample: LatencySample }
  /** From which time on the server notes anything: µs (-1 = never) and ms (0 = never). */
  | { kind: "thresholds"; slowlogMicros: number | null; latencyMs: number | null }
  | { kind: "lost"; reason: string }
  | { kind: "back"; restarted: boolean };

const LOOK_EVERY_MS = 1_000;
const MORE_MEANWHILE = 64;

/** Our own questions may be slow, too, when the threshold is low: this name tells them from others'. */
const OWN_NAME = "vedette-monitor";

/** The state that we remember of one server between two looks, and over a reconnection if it is still the same server. */
interface Memory {
  runId: string | null;
  lastId: number;
  /** Event → its newest sample. */
  latencies: Map<string, LatencySample>;
}

/** Watches one node until `signal` aborts. A node that dies is reported, and watched again once it is back. */
export async function watchSlow(
  ctx: Context,
  node: RedisNode,
  signal: AbortSignal,
  use: (event: SlowEvent) => void,
): Promise<void> {
  let memory: Memory | null = null;
  let lost = false;
  const tell = (noted: Noted) => use({ node: node.id, ...noted });
  const watch = async (redis: RedisConnection) => {
    const before = memory;
    memory = await greet(redis, before);
    if (lost) tell({ kind: "back", restarted: before !== null && before.runId !== memory.runId });
    if (before === null) tell(await thresholds(redis));
    lost = false;
    while (!signal.aborted) {
      for (const noted of await lookForSlow(redis, memory)) tell(noted);
      for (const sample of await lookForLatency(redis, memory)) tell({ kind: "latency", sample });
      await ctx.clock.sleep(LOOK_EVERY_MS, signal);
    }
  };
  while (!signal.aborted) {
    try {
      await withNode(ctx, node, watch, ASK_DEADLINE_MS);
    } catch (error) {
      if (!(error instanceof RedisError)) throw error;
      if (!lost) tell({ kind: "lost", reason: error.message });
      lost = true;
      await ctx.clock.sleep(LOOK_EVERY_MS, signal);
    }
  }
}

/**
 * At our first look what is noted already is old news; after a reconnection to the same server everything since
 * the last look is new; and of a server that restarted meanwhile, everything is.
 */
async function greet(redis: RedisConnection, before: Memory | null): Promise<Memory> {
  await redis.call("CLIENT", "SETNAME", OWN_NAME);
  const { runId } = serverInfo(await askInfo(redis, "server"));
  if (before !== null && before.runId === runId) return before;
  if (before !== null) return { runId, lastId: -1, latencies: new Map() };
  const [newest] = parseSlowlog(await redis.call("SLOWLOG", "GET", 1));
  const latest = parseLatencyLatest(await redis.call("LATENCY", "LATEST"));
  return { runId, lastId: newest?.id ?? -1, latencies: new Map(latest.map((each) => [each.event, each])) };
}

async function thresholds(redis: RedisConnection): Promise<Noted> {
  const value = async (name: string) => {
    const reply = await redis.call("CONFIG", "GET", name);
    return Array.isArray(reply) && reply.length === 2 ? Number(reply[1]) : null;
  };
  return {
    kind: "thresholds",
    slowlogMicros: await value("slowlog-log-slower-than"),
    latencyMs: await value("latency-monitor-threshold"),
  };
}

async function lookForSlow(redis: RedisConnection, memory: Memory): Promise<Noted[]> {
  const [newest] = parseSlowlog(await redis.call("SLOWLOG", "GET", 1));
  if (newest === undefined || newest.id <= memory.lastId) return [];
  // More may come between the two questions, and they come first in the reply.
  const reply = await redis.call("SLOWLOG", "GET", newest.id - memory.lastId + MORE_MEANWHILE);
  const entries = parseSlowlog(reply).filter(({ id }) => id > memory.lastId);
  const missed = (entries.at(-1)?.id ?? newest.id) - memory.lastId - 1;
  memory.lastId = entries[0]?.id ?? newest.id;
  const others = entries.filter(({ clientName }) => clientName !== OWN_NAME).toReversed();
  return [
    ...(missed > 0 ? [{ kind: "missed", count: missed } satisfies Noted] : []),
    ...others.map((entry): Noted => ({ kind: "slow", entry })),
  ];
}

/** A sample is of one second and may grow while that second lasts. */
async function lookForLatency(redis: RedisConnection, memory: Memory): Promise<LatencySample[]> {
  const found: LatencySample[] = [];
  for (const latest of parseLatencyLatest(await redis.call("LATENCY", "LATEST"))) {
    const known = memory.latencies.get(latest.event);
    if (known !== undefined && known.time === latest.time && known.ms >= latest.ms) continue;
    const history = parseLatencyHistory(latest.event, await redis.call("LATENCY", "HISTORY", latest.event));
    const fresh = history.filter(
      ({ time, ms }) => known === undefined || time > known.time || (time === known.time && ms > known.ms),
    );
    found.push(...fresh);
    memory.latencies.set(latest.event, fresh.at(-1) ?? latest);
  }
  return found;
}

export function slowJson(event: SlowEvent, now: number): string {
  const line = (time: number, fields: object) => jsonLine(time, event.node, event.kind, fields);
  switch (event.kind) {
    case "slow": {
      const { id, time, micros, command, client, clientName } = event.entry;
      return line(time, { id, milliseconds: micros / 1000, command, client, clientName });
    }
    case "latency":
      return line(event.sample.time, { event: event.sample.event, milliseconds: event.sample.ms });
    case "missed":
      return line(now, { count: event.count });
    case "lost":
      return line(now, { reason: event.reason });
    case "back":
      return line(now, { restarted: event.restarted });
    case "thresholds":
      return line(now, {
        slowlogLogSlowerThanMicroseconds: event.slowlogMicros,
        latencyMonitorThresholdMilliseconds: event.latencyMs,
      });
  }
}

/** One command of `vedette monitor --raw --json`. */
export function commandJson(node: string, { time, database, client, command }: MonitoredCommand): string {
  return jsonLine(time, node, "command", { database, client, command });
}

/** One object a line. */
function jsonLine(time: number, node: string, kind: string, fields: object): string {
  return JSON.stringify({ time: new Date(time).toISOString(), node, kind, ...fields });
}
