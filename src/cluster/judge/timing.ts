import prettyMs from "pretty-ms";
import type { Topology } from "../../topology/model.ts";
import type { SentinelPeriods } from "../../topology/failover-profiles.ts";
import { createFinding, type Finding } from "../finding.ts";
import { getDesiredSentinelTiming, planSentinelTimingSteps } from "../sentinel-timing.ts";
import type { SentinelStatus } from "../snapshot.ts";
import { formatList, type ClusterView } from "../view.ts";

/** Sentinels that do not run with the topology's periods and down-after: restarted, set by hand, or too old. */
export function checkSentinelTiming({ topology, snapshot, reachableSentinels }: ClusterView): Finding[] {
  // An operation sets periods of its own and takes them back.
  if (snapshot.operation !== null) return [];
  const action = snapshot.steward.running ? "vedette status --watch" : "vedette up";
  const desired = getDesiredSentinelTiming(topology.sentinel, snapshot.pause, snapshot.observedAt);
  return reachableSentinels.flatMap(
    (sentinel) =>
      checkTimingSupported(desired, sentinel) ?? checkTimingDrift(desired, sentinel, action) ?? [],
  );
}

/** It cannot be given other periods, and without them not the down-after that was asked for. */
function checkTimingSupported(desired: Topology["sentinel"], { node, periods, downAfterMs }: SentinelStatus) {
  if (periods !== null || downAfterMs === null || desired.downAfterMs >= desired.startDownAfterMs)
    return null;
  const message = `${node} has no SENTINEL DEBUG, so its ping period stays 1s and its down-after ${prettyMs(downAfterMs)}, expected ${prettyMs(desired.downAfterMs)}`;
  const action = "use Redis 7.0 or newer, or `failover: standard`";
  return createFinding("SENTINEL_TIMING", "warning", node, { message, action });
}

function checkTimingDrift(desired: Topology["sentinel"], sentinel: SentinelStatus, action: string) {
  if (planSentinelTimingSteps(desired, sentinel).length === 0) return null;
  const { node, periods, downAfterMs } = sentinel;
  const differences = [
    describeDifference("down-after", downAfterMs, desired.downAfterMs),
    ...PERIOD_LABELS.map(([key, name]) =>
      describeDifference(name, periods?.[key] ?? null, desired.periods[key]),
    ),
  ].filter((text) => text !== null);
  const message = `${node} runs with ${formatList(differences)}`;
  return createFinding("SENTINEL_TIMING", "warning", node, { message, action });
}

const PERIOD_LABELS: [keyof SentinelPeriods, string][] = [
  ["ping", "ping period"],
  ["info", "INFO period"],
  ["ask", "ask period"],
  ["publish", "publish period"],
  ["tilt", "TILT period"],
];

function describeDifference(name: string, actual: number | null, expected: number): string | null {
  return actual === null || actual === expected
    ? null
    : `${name} ${prettyMs(actual)} (expected ${prettyMs(expected)})`;
}

/** A Sentinel is right again by itself after as long as its clock was set back: ms that are worth no restart. */
const TOLERATED_CLOCK_JUMP_MS = 10_000;
/** ms. */
const DEFAULT_PING_PERIOD_MS = 1_000;

/**
 * By how much a Sentinel's clock was set back since somebody last answered it: ms; 0 when it was not. It sends the next PING
 * when its clock says so (sentinelSendPeriodicCommands), and takes nobody for silent whom it has not asked.
 *
 * Of a master that was named since then nothing tells it but the other Sentinels: to that one it does not connect before its
 * clock has caught up (sentinelReconnectInstance), and takes it for down.
 */
function getClockSetBackMs({ up, silentMs, peers }: SentinelStatus): number {
  const jumpMs = -Math.min(0, ...[silentMs, ...peers.map((peer) => peer.silentMs)].map((ms) => ms ?? 0));
  return up && jumpMs > TOLERATED_CLOCK_JUMP_MS ? jumpMs : 0;
}

/**
 * Whether a Sentinel asks nobody, since its clock was set back. An answer that was on its way at that moment bears the new
 * time; then nothing lies in its future but its own last PING.
 */
export function isSentinelClockSetBack(sentinel: SentinelStatus): boolean {
  const { up, silentMs, pendingMs, flags, periods } = sentinel;
  const idleMs = TOLERATED_CLOCK_JUMP_MS + 2 * (periods?.ping ?? DEFAULT_PING_PERIOD_MS);
  const hasStoppedPinging = pendingMs === 0 && (silentMs ?? 0) > idleMs && !flags.includes("disconnected");
  return up && (getClockSetBackMs(sentinel) > 0 || hasStoppedPinging);
}

export function checkSentinelClocks({ reachableSentinels, snapshot }: ClusterView): Finding[] {
  return reachableSentinels.filter(isSentinelClockSetBack).map((sentinel) => {
    const jumpMs = getClockSetBackMs(sentinel);
    const amountText = jumpMs === 0 ? "" : ` by ${prettyMs(jumpMs, { unitCount: 2 })}`;
    const willBeRestarted = snapshot.steward.running && snapshot.pause === null;
    return createFinding("SENTINEL_CLOCK", "error", sentinel.node, {
      message: `the clock of ${sentinel.node} was set back${amountText}: for as long it asks nobody, and would not replace a master that hangs`,
      action: willBeRestarted
        ? `vedette status --watch: the steward restarts it`
        : `vedette restart ${sentinel.node}`,
    });
  });
}
