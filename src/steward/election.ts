import type { EventAddress, SentinelEvent } from "../redis/events.ts";
import type { NodeId } from "../topology/model.ts";

/** A failover as the Sentinel that leads it has told it so far. */
interface FailoverAttempt {
  epoch: number;
  from: EventAddress;
  /** Somebody asked for it (`SENTINEL FAILOVER`): the Sentinels have not found the master down. */
  forced: boolean;
  elected: boolean;
  selectedReplica: EventAddress | null;
}

/** A Sentinel's messages since we listen to it. */
export interface SentinelProgress {
  /** The last epoch that it entered: its own when `+try-failover` follows. */
  epoch: number | null;
  odown: boolean;
  attempt: FailoverAttempt | null;
}

export const INITIAL_SENTINEL_PROGRESS: SentinelProgress = { epoch: null, odown: false, attempt: null };

/** A failover that a Sentinel was elected to lead, and the replica that it makes master. */
export interface DecidedFailover {
  leader: NodeId;
  epoch: number;
  forced: boolean;
  from: EventAddress;
  selectedReplica: EventAddress;
}

/**
 * Adds one event to what a Sentinel has told.
 *
 * sentinelStartFailover tells `+new-epoch` and `+try-failover` in this order with nothing between, so the epoch
 * before the attempt is the attempt's own, also when votes for others bring later ones.
 */
export function applySentinelEvent(
  progress: SentinelProgress,
  master: string,
  event: SentinelEvent,
): SentinelProgress {
  if (event.kind === "epoch") return { ...progress, epoch: event.epoch };
  if (event.kind === "switch-master")
    return event.name === master ? { ...INITIAL_SENTINEL_PROGRESS, epoch: progress.epoch } : progress;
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

/** It has noticed the promotion itself and tells the others now, it has given up, or it follows another's decision. */
const ATTEMPT_END_EVENTS = /^(\+promoted-slave|\+failover-end.*|-failover-abort-.*|\+config-update-from)$/;

function createAttempt({ epoch, odown }: SentinelProgress, from: EventAddress): FailoverAttempt | null {
  return epoch === null ? null : { epoch, from, forced: !odown, elected: false, selectedReplica: null };
}

/** Null unless all of it is certain: elected, with an epoch and a choice. */
export function getDecidedFailover(leader: NodeId, { attempt }: SentinelProgress): DecidedFailover | null {
  if (attempt === null || !attempt.elected || attempt.selectedReplica === null) return null;
  const { epoch, forced, from, selectedReplica } = attempt;
  return { leader, epoch, forced, from, selectedReplica };
}
