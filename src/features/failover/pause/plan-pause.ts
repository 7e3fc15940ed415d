import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { FailoverPauseRecord } from "../../../state/state-records.ts";
import { getEffectiveDownAfterMs } from "../../../render/redis/down-after.ts";
import { isTimeWindowActive } from "../../../base/time-window.ts";
import type { Topology } from "../../../config/topology.ts";
import type { Step } from "../../../engine/steps.ts";

/** A user's request to pause automatic failover. */
export interface FailoverPauseRequest {
  /** Duration of the pause, counted from the time of the request. */
  durationMs: number;
  /** The reason that the user gave, or an empty string. */
  reason: string;
  by: string;
}

/**
 * Builds the state record for a requested pause. An active pause is extended or shortened but keeps its start
 * time, because the master may have been unreachable since then.
 */
export function buildFailoverPauseRecord(
  snapshot: Snapshot,
  existing: FailoverPauseRecord | null,
  request: FailoverPauseRequest,
  now: number,
  id: string,
): FailoverPauseRecord {
  const { by, reason, durationMs } = request;
  const activePause = existing !== null && isTimeWindowActive(existing, now) ? existing : null;
  const previous = Object.fromEntries(snapshot.sentinels.map((each) => [each.node, each.downAfterMs]));
  return {
    id,
    by,
    reason,
    since: activePause?.since ?? now,
    until: now + durationMs,
    previousDownAfterMs: activePause?.previousDownAfterMs ?? previous,
  };
}

/**
 * Plans a failover pause. The pause is recorded before any Sentinel is changed, so that it can be reverted
 * even if this process crashes.
 */
export function planFailoverPause(topology: Topology, record: FailoverPauseRecord): Step[] {
  const ms = getEffectiveDownAfterMs(topology.sentinel.downAfterMs, record, record.since);
  return [{ do: "record-pause", record }, { do: "start-pause-timer" }, { do: "raise-down-after", ms }];
}

/**
 * Plans the end of a failover pause. The pause is marked as expired first, so that an interrupted resume
 * leaves an expired pause, which any other process will revert.
 */
export function planFailoverResume(): Step[] {
  return [{ do: "expire-pause" }, { do: "end-pause" }];
}
