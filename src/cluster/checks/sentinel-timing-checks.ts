import prettyMs from "pretty-ms";
import type { Topology } from "../../config/topology.ts";
import type { SentinelPeriods } from "../../config/settings/failover-profiles.ts";
import { createFinding, type Finding } from "../finding.ts";
import { getDesiredSentinelTiming, planSentinelTimingChanges } from "../sentinel-timing.ts";
import type { SentinelStatus } from "../snapshot.ts";
import { formatList, type SnapshotWithTopology } from "../cluster-view.ts";

/**
 * Reports Sentinels whose periods or down-after differ from the topology because they were restarted, changed
 * manually, or run a version that is too old.
 */
export function checkSentinelTiming({
  topology,
  snapshot,
  reachableSentinels,
}: SnapshotWithTopology): Finding[] {
  // Operations change the periods temporarily and restore them afterwards.
  if (snapshot.operation !== null) return [];
  const action = snapshot.supervisor.running ? "vedette status --watch" : "vedette up";
  const desired = getDesiredSentinelTiming(topology.sentinel, snapshot.pause, snapshot.observedAt);
  return reachableSentinels.flatMap(
    (sentinel) =>
      checkTimingSupported(desired, sentinel) ?? checkTimingDrift(desired, sentinel, action) ?? [],
  );
}

/**
 * Reports a Sentinel without `SENTINEL DEBUG`. It cannot shorten its periods and therefore cannot use the
 * configured down-after.
 */
function checkTimingSupported(desired: Topology["sentinel"], { node, periods, downAfterMs }: SentinelStatus) {
  if (periods !== null || downAfterMs === null || desired.downAfterMs >= desired.startDownAfterMs)
    return null;
  const message = `${node} does not support SENTINEL DEBUG, so its ping period stays at 1s and its down-after at ${prettyMs(downAfterMs)}, expected ${prettyMs(desired.downAfterMs)}`;
  const action = "use Redis 7.0 or newer, or set `failover.detection: standard`";
  return createFinding("SENTINEL_TIMING", "warning", node, { message, action });
}

function checkTimingDrift(desired: Topology["sentinel"], sentinel: SentinelStatus, action: string) {
  if (planSentinelTimingChanges(desired, sentinel).length === 0) return null;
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

/**
 * Backward clock jumps up to this size are ignored (ms). A Sentinel recovers on its own after the length of
 * the jump, so a restart is not worthwhile.
 */
const TOLERATED_CLOCK_JUMP_MS = 10_000;
/** Sentinel's default ping period (ms). */
const DEFAULT_PING_PERIOD_MS = 1_000;

/**
 * Returns how far a Sentinel's clock was set back since it last received a reply, in ms, or 0 for no jump or
 * a tolerated one.
 *
 * Sentinel schedules each PING by its clock (sentinelSendPeriodicCommands) and never flags an instance that
 * it has not pinged. If the master changed after the jump, only the peer entries reveal the jump: the
 * Sentinel does not connect to the new master until its clock catches up (sentinelReconnectInstance), and
 * considers it down.
 */
function getClockSetBackMs({ up, lastPingReplyMs, peers }: SentinelStatus): number {
  const jumpMs = -Math.min(
    0,
    ...[lastPingReplyMs, ...peers.map((peer) => peer.lastPingReplyMs)].map((ms) => ms ?? 0),
  );
  return up && jumpMs > TOLERATED_CLOCK_JUMP_MS ? jumpMs : 0;
}

/**
 * Returns true if a Sentinel has stopped sending PINGs because its clock was set back.
 *
 * A reply that was in flight during the jump gets the new time, so only the Sentinel's own last PING lies in
 * the future. That case shows as a long time since the last reply with no PING pending.
 */
export function isSentinelClockSetBack(sentinel: SentinelStatus): boolean {
  const { up, lastPingReplyMs, pendingPingMs, flags, periods } = sentinel;
  const idleMs = TOLERATED_CLOCK_JUMP_MS + 2 * (periods?.ping ?? DEFAULT_PING_PERIOD_MS);
  const hasStoppedPinging =
    pendingPingMs === 0 && (lastPingReplyMs ?? 0) > idleMs && !flags.includes("disconnected");
  return up && (getClockSetBackMs(sentinel) > 0 || hasStoppedPinging);
}

/**
 * Reports Sentinels whose clock was set back. Such a Sentinel sends no PINGs and would not detect a hung
 * master.
 */
export function checkSentinelClocks({ reachableSentinels, snapshot }: SnapshotWithTopology): Finding[] {
  return reachableSentinels.filter(isSentinelClockSetBack).map((sentinel) => {
    const jumpMs = getClockSetBackMs(sentinel);
    const amountText = jumpMs === 0 ? "" : ` by ${prettyMs(jumpMs, { unitCount: 2 })}`;
    const willBeRestarted = snapshot.supervisor.running && snapshot.pause === null;
    return createFinding("SENTINEL_CLOCK_SET_BACK", "error", sentinel.node, {
      message: `the clock of ${sentinel.node} was set back${amountText}: until the clock catches up, this Sentinel sends no PINGs and cannot detect a hung master`,
      action: willBeRestarted
        ? `vedette status --watch; the supervisor will restart this Sentinel`
        : `vedette restart ${sentinel.node}`,
    });
  });
}
