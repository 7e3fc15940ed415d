import prettyMs from "pretty-ms";
import type { Topology } from "../../topology/model.ts";
import type { SentinelPeriods } from "../../topology/failover-profiles.ts";
import { finding, type Finding } from "../finding.ts";
import { timingNow, timingSteps } from "../sentinel-timing.ts";
import type { SentinelSeen } from "../snapshot.ts";
import { listed, type View } from "../view.ts";

/** Sentinels that do not run with the topology's periods and down-after: restarted, set by hand, or too old. */
export function judgeTiming({ topology, snapshot, reachable }: View): Finding[] {
  // An operation sets periods of its own and takes them back.
  if (snapshot.operation !== null) return [];
  const action = snapshot.steward.running ? "vedette status --watch" : "vedette up";
  const wanted = timingNow(topology.sentinel, snapshot.pause, snapshot.observedAt);
  return reachable.flatMap((sentinel) => tooOld(wanted, sentinel) ?? drift(wanted, sentinel, action) ?? []);
}

/** It cannot be given other periods, and without them not the down-after that was asked for. */
function tooOld(wanted: Topology["sentinel"], { node, periods, downAfterMs }: SentinelSeen) {
  if (periods !== null || downAfterMs === null || wanted.downAfterMs >= wanted.startDownAfterMs) return null;
  const message = `${node} has no SENTINEL DEBUG, so its ping period stays 1s and its down-after ${prettyMs(downAfterMs)}, expected ${prettyMs(wanted.downAfterMs)}`;
  const action = "use Redis 7.0 or newer, or `failover: standard`";
  return finding("SENTINEL_TIMING", "warning", node, { message, action });
}

function drift(wanted: Topology["sentinel"], sentinel: SentinelSeen, action: string) {
  if (timingSteps(wanted, sentinel).length === 0) return null;
  const { node, periods, downAfterMs } = sentinel;
  const different = [
    difference("down-after", downAfterMs, wanted.downAfterMs),
    ...PERIODS.map(([key, name]) => difference(name, periods?.[key] ?? null, wanted.periods[key])),
  ].filter((text) => text !== null);
  const message = `${node} runs with ${listed(different)}`;
  return finding("SENTINEL_TIMING", "warning", node, { message, action });
}

const PERIODS: [keyof SentinelPeriods, string][] = [
  ["ping", "ping period"],
  ["info", "INFO period"],
  ["ask", "ask period"],
  ["publish", "publish period"],
  ["tilt", "TILT period"],
];

function difference(name: string, is: number | null, expected: number): string | null {
  return is === null || is === expected ? null : `${name} ${prettyMs(is)} (expected ${prettyMs(expected)})`;
}

/** A Sentinel is right again by itself after as long as its clock was set back: ms that are worth no restart. */
const SOON_OVER_MS = 10_000;
/** ms. */
const STOCK_PING_MS = 1_000;

/**
 * By how much a Sentinel's clock was set back since somebody last answered it: ms; 0 when it was not. It sends the next PING
 * when its clock says so (sentinelSendPeriodicCommands), and takes nobody for silent whom it has not asked.
 *
 * Of a master that was named since then nothing tells it but the other Sentinels: to that one it does not connect before its
 * clock has caught up (sentinelReconnectInstance), and takes it for down.
 */
function setBackMs({ up, silentMs, peers }: SentinelSeen): number {
  const back = -Math.min(0, ...[silentMs, ...peers.map((peer) => peer.silentMs)].map((ms) => ms ?? 0));
  return up && back > SOON_OVER_MS ? back : 0;
}

/**
 * Whether a Sentinel asks nobody, since its clock was set back. An answer that was on its way at that moment bears the new
 * time; then nothing lies in its future but its own last PING.
 */
export function isSetBack(sentinel: SentinelSeen): boolean {
  const { up, silentMs, pendingMs, flags, periods } = sentinel;
  const idleMs = SOON_OVER_MS + 2 * (periods?.ping ?? STOCK_PING_MS);
  const asksNobody = pendingMs === 0 && (silentMs ?? 0) > idleMs && !flags.includes("disconnected");
  return up && (setBackMs(sentinel) > 0 || asksNobody);
}

export function judgeClocks({ reachable, snapshot }: View): Finding[] {
  return reachable.filter(isSetBack).map((sentinel) => {
    const back = setBackMs(sentinel);
    const by = back === 0 ? "" : ` by ${prettyMs(back, { unitCount: 2 })}`;
    const restarted = snapshot.steward.running && snapshot.pause === null;
    return finding("SENTINEL_CLOCK", "error", sentinel.node, {
      message: `the clock of ${sentinel.node} was set back${by}: for as long it asks nobody, and would not replace a master that hangs`,
      action: restarted
        ? `vedette status --watch: the steward restarts it`
        : `vedette restart ${sentinel.node}`,
    });
  });
}
