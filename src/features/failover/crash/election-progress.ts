import type { SentinelEventAddress, SentinelEvent } from "../../../redis/sentinel-events.ts";
import type { NodeId } from "../../../config/topology.ts";

/** The state of a failover attempt, according to the events of the Sentinel that leads it. */
interface FailoverAttempt {
  epoch: number;
  from: SentinelEventAddress;
  /** True if the failover was forced with `SENTINEL FAILOVER` instead of triggered by ODOWN. */
  forced: boolean;
  elected: boolean;
  selectedReplica: SentinelEventAddress | null;
}

/** A Sentinel's failover state, derived from the events received since subscribing to it. */
export interface SentinelFailoverProgress {
  /**
   * The latest epoch that the Sentinel entered. If `+try-failover` follows, it is the epoch of that attempt.
   */
  epoch: number | null;
  odown: boolean;
  attempt: FailoverAttempt | null;
}

export const INITIAL_SENTINEL_FAILOVER_PROGRESS: SentinelFailoverProgress = {
  epoch: null,
  odown: false,
  attempt: null,
};

/** A failover whose leader has been elected and has selected the replica to promote. */
export interface FailoverWithSelectedReplica {
  leader: NodeId;
  epoch: number;
  forced: boolean;
  from: SentinelEventAddress;
  selectedReplica: SentinelEventAddress;
}

/**
 * Returns a Sentinel's failover progress updated with one event.
 *
 * `sentinelStartFailover` publishes `+new-epoch` immediately before `+try-failover`. The epoch at that point
 * is therefore the attempt's epoch, even if votes for other Sentinels raise it later.
 */
export function applySentinelEvent(
  progress: SentinelFailoverProgress,
  master: string,
  event: SentinelEvent,
): SentinelFailoverProgress {
  if (event.kind === "epoch") return { ...progress, epoch: event.epoch };
  if (event.kind === "switch-master")
    return event.name === master
      ? { ...INITIAL_SENTINEL_FAILOVER_PROGRESS, epoch: progress.epoch }
      : progress;
  if (event.kind !== "instance" || event.master.name !== master) return progress;
  const { attempt } = progress;
  switch (event.channel) {
    case "+odown":
    case "-odown":
      return { ...progress, odown: event.channel === "+odown" };
    case "+try-failover":
      return { ...progress, attempt: createAttempt(progress, event.address) };
    case "+elected-leader":
      return { ...progress, attempt: attempt && { ...attempt, elected: true } };
    case "+selected-slave":
      return { ...progress, attempt: attempt && { ...attempt, selectedReplica: event.address } };
    default:
      return ATTEMPT_END_EVENTS.test(event.channel) ? { ...progress, attempt: null } : progress;
  }
}

/**
 * Events that end an attempt: the Sentinel saw the promotion and now announces it itself, aborted, or adopted
 * another Sentinel's configuration.
 */
const ATTEMPT_END_EVENTS = /^(\+promoted-slave|\+failover-end.*|-failover-abort-.*|\+config-update-from)$/;

function createAttempt(
  { epoch, odown }: SentinelFailoverProgress,
  from: SentinelEventAddress,
): FailoverAttempt | null {
  return epoch === null ? null : { epoch, from, forced: !odown, elected: false, selectedReplica: null };
}

/**
 * Returns the failover that a Sentinel has decided, or null unless its election, epoch and selected replica
 * are all known.
 */
export function getFailoverWithSelectedReplica(
  leader: NodeId,
  { attempt }: SentinelFailoverProgress,
): FailoverWithSelectedReplica | null {
  if (attempt === null || !attempt.elected || attempt.selectedReplica === null) return null;
  const { epoch, forced, from, selectedReplica } = attempt;
  return { leader, epoch, forced, from, selectedReplica };
}
