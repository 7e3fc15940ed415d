import prettyMs from "pretty-ms";
import { formatUtcTime } from "../../base/units.ts";
import { isTimeWindowActive } from "../../base/time-window.ts";
import type { Topology } from "../../config/topology.ts";
import type { FailoverPauseStatus, Snapshot } from "../snapshot.ts";
import { createSnapshotWithTopology } from "../cluster-view.ts";

/**
 * The longest failover pause that can be requested at once (ms). A longer pause requires an operator to
 * extend it.
 */
export const MAX_FAILOVER_PAUSE_MS = 24 * 3_600_000;

/** Returns the failover pause, or null if there is none or it has expired. `now` is wall clock time in ms. */
export function getActiveFailoverPause(
  pause: FailoverPauseStatus | null,
  now: number,
): FailoverPauseStatus | null {
  if (pause === null || !isTimeWindowActive(pause, now)) return null;
  const { by, reason, since, until } = pause;
  return { by, reason, since, until };
}

/**
 * The maximum age of the `INFO` reply from which Sentinel reads a replica's link-down time: one INFO period
 * (ms).
 */
const MAX_INFO_AGE_MS = 10_000;

/**
 * Returns the temporary `down-after-milliseconds` to use when resuming from a pause during which the master
 * failed, or null if none is needed.
 *
 * sentinelSelectSlave skips replicas whose link has been down for longer than ten times down-after plus the
 * time since `s_down`. If down-after went straight back to 5 s after a minute without a master, no Sentinel
 * would ever find an eligible replica.
 */
export function getPostPauseDownAfterMs(topology: Topology, snapshot: Snapshot): number | null {
  const { masterUp, master, reachableSentinels } = createSnapshotWithTopology(topology, snapshot);
  if (master === null || masterUp || reachableSentinels.length < snapshot.quorum.needed) return null;
  const disconnected = snapshot.nodes.filter((node) => node.role === "replica" && node.link !== "up");
  const longestLinkDownMs = Math.max(0, ...disconnected.map((node) => node.lagSeconds ?? 0)) * 1000;
  const neededMs = Math.ceil((longestLinkDownMs + MAX_INFO_AGE_MS) / 10);
  return longestLinkDownMs === 0 || neededMs <= topology.sentinel.downAfterMs ? null : neededMs;
}

/**
 * Describes a failover pause, for example `paused by ann until 2026-05-04 12:30:00 UTC (28m left): new
 * kernel`.
 */
export function describeFailoverPause({ by, reason, until }: FailoverPauseStatus, now: number): string {
  const left = prettyMs(Math.max(0, until - now), { secondsDecimalDigits: 0, unitCount: 2 });
  return `paused by ${by} until ${formatUtcTime(until)} (${left} left)${reason === "" ? "" : `: ${reason}`}`;
}

/** The name of the lease with which a command ends a pause. It is granted even while an edit is not applied. */
export const RESUME_LEASE_NAME = "resume";
