import { createSeededRandom, shuffle } from "../../support/seeded-random.ts";

/** How often each kind of event is drawn, relative to the others. */
const EVENT_WEIGHTS = {
  "crash-redis": 4,
  "crash-sentinel": 1,
  "crash-control-plane": 1,
  "freeze-redis": 2,
  "freeze-host": 2,
  "power-cut": 4,
  "power-cut-all": 2,
  reboot: 2,
  "reboot-all": 1,
  "wipe-data": 1,
  "wipe-host": 1,
  "full-disk": 2,
  "slow-disk": 2,
  "starve-cpu": 2,
  "partition-host": 2,
  "partition-link": 2,
  "partition-minority": 2,
  "full-resync": 4,
  switchover: 3,
  restart: 1,
  reinit: 1,
  backup: 1,
};

/** A fault or an operation. `inject-events.ts` defines what each one does. */
export type EventKind = keyof typeof EVENT_WEIGHTS;

/** Every kind of event. */
export const EVENT_KINDS = Object.keys(EVENT_WEIGHTS) as EventKind[];

/** The events that are Vedette commands. */
export const OPERATION_KINDS: EventKind[] = ["switchover", "restart", "reinit", "backup"];

/** One event of a round. */
export interface ScheduledEvent {
  kind: EventKind;
  /** An index into the hosts, ordered by their roles at the start of the round: master, replicas, witness. */
  target: number;
  /** Another such index, for the partitions that involve two hosts. */
  peer: number;
  /** The time since the start of the round, without the time that an operation takes to get its lock. */
  startMs: number;
  /** How long the fault lasts. Crashes, reboots, resyncs and operations ignore it. */
  durationMs: number;
}

/** The cluster of a trial. */
export interface ClusterVariant {
  /** The last of five hosts is a witness. */
  hostCount: 3 | 5;
  durability: "async" | "fenced" | "confirmed";
  persistence: "aof-everysec" | "aof-always" | "rdb";
}

/** A trial: a new cluster, and rounds of overlapping events. The cluster is checked after each round. */
export interface Schedule {
  variant: ClusterVariant;
  rounds: ScheduledEvent[][];
}

const ROUND_COUNT = 4;
/** Some faults end before the default `downAfter` of 5 s, some during the failover, and some after it. */
const DURATION_RANGE_MS = [2_000, 15_000] as const;
/** A round has at most one event of each group: one copy of the data must survive, and operations take a lease. */
const EXCLUSIVE_GROUPS: EventKind[][] = [
  ["wipe-data", "wipe-host"],
  OPERATION_KINDS,
  ["partition-link", "partition-minority"],
  ["power-cut-all", "reboot-all"],
];
const REPEATABLE_KINDS = new Set<EventKind>(["crash-redis", "power-cut", "full-resync"]);
const REPLICA_KINDS = new Set<EventKind>(["full-resync", "reinit"]);
const DATA_NODE_KINDS = new Set<EventKind>(["crash-redis", "freeze-redis", "wipe-data", ...REPLICA_KINDS]);
/** The effects of these events last a few seconds, so the next event must follow soon. */
const BRIEF_KINDS = new Set<EventKind>([
  "crash-redis",
  "crash-sentinel",
  "crash-control-plane",
  "switchover",
  "backup",
]);

/** Returns the trial of a seed. Any nine consecutive seeds cover each durability level with each persistence. */
export function createSchedule(seed: number): Schedule {
  const random = createSeededRandom(seed);
  const variant: ClusterVariant = {
    hostCount: seed % 4 === 0 ? 5 : 3,
    durability: (["async", "confirmed", "fenced"] as const)[seed % 3]!,
    persistence: (["aof-everysec", "aof-always", "rdb"] as const)[(seed + Math.floor(seed / 3)) % 3]!,
  };
  return { variant, rounds: Array.from({ length: ROUND_COUNT }, () => drawRound(random, variant)) };
}

/** Returns the number of hosts that run a data node. */
export function countDataNodes({ hostCount }: ClusterVariant): number {
  return hostCount === 5 ? 4 : 3;
}

function drawRound(random: () => number, variant: ClusterVariant): ScheduledEvent[] {
  const drawInteger = (min: number, limit: number) => min + Math.floor(random() * (limit - min));
  const events: ScheduledEvent[] = [];
  let startMs = 0;
  for (let remaining = drawInteger(2, 4); remaining > 0; remaining--) {
    const candidates = EVENT_KINDS.filter((kind) => events.every((event) => canOverlap(event.kind, kind)));
    const weighted = candidates.flatMap((kind) => Array.from({ length: EVENT_WEIGHTS[kind] }, () => kind));
    const kind = shuffle(weighted, random)[0]!;
    const targetCount = DATA_NODE_KINDS.has(kind) ? countDataNodes(variant) : variant.hostCount;
    const target = random() < 0.5 && !REPLICA_KINDS.has(kind) ? 0 : drawInteger(1, targetCount);
    const peer = (target + drawInteger(1, variant.hostCount)) % variant.hostCount;
    const durationMs = drawInteger(...DURATION_RANGE_MS);
    events.push({ kind, target, peer, startMs, durationMs });
    startMs += drawInteger(0, Math.min(durationMs, BRIEF_KINDS.has(kind) ? 3_000 : 9_000));
  }
  return events;
}

function canOverlap(first: EventKind, second: EventKind): boolean {
  if (first === second) return REPEATABLE_KINDS.has(first);
  return !EXCLUSIVE_GROUPS.some((group) => group.includes(first) && group.includes(second));
}
