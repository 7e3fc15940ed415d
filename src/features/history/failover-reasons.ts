import type { NodeId } from "../../config/topology.ts";
import type { RecordedPromotionCandidate, HistoryEvent } from "../../state/history-file.ts";
import { findPromotionRuleMatch, type PromotionRule } from "../../engine/promotion-choice.ts";
import type { CorrelatedFailoverRecords } from "./failover-correlation.ts";
import type { FailoverEvidence } from "./failover-times.ts";

/** Explains why a particular replica was promoted in a failover. */
export interface PromotionExplanation {
  /**
   * The rule that selected the replica.
   *
   * See `sentinelSelectSlave` (sentinel.c).
   */
  rule: PromotionRule | null;
  /** The same as text. */
  reason: string | null;
  /** The replica's approximate lag, from an observation up to 2 s before the failure. */
  behindBytes: number | null;
  /** The replicas before the promotion. */
  candidates: RecordedPromotionCandidate[] | null;
}

/** The cause that the supervisor records for a failover when it has no further information. */
export const DEFAULT_FAILOVER_CAUSE = "the Sentinels promoted a new master";

/**
 * Determines who initiated a failover.
 *
 * @param requestedAt when the failover was requested (Unix ms), or null if it was not requested
 * @returns `supervisor` or `vedette …` for Vedette, `sentinel` for an automatic failover, `shutdown` for a
 *   master that was shutting down, `unknown` for a request from outside Vedette, or null if no source records it
 */
export function findFailoverInitiator(
  { events, sentinelLogs }: CorrelatedFailoverRecords,
  requestedAt: number | null,
  history: readonly HistoryEvent[],
): string | null {
  const request = events.find(isFailoverRequest);
  if (events.some(({ atShutdown }) => atShutdown)) return "shutdown";
  if (request !== undefined) return request.by;
  if (requestedAt === null) return sentinelLogs.some((each) => each.isLeader) ? "sentinel" : null;
  const operation = history.find(
    ({ kind, time, durationsMs }) =>
      kind === "operation" && requestedAt <= time && requestedAt >= time - (durationsMs?.["total"] ?? 0),
  );
  return operation?.by ?? "unknown";
}

function isFailoverRequest({ kind, requestedAt }: HistoryEvent): boolean {
  return kind === "switchover" || requestedAt !== undefined;
}

/**
 * Describes the cause of a failover. Uses the initiator's stated cause if there is one; otherwise combines
 * what the Sentinels logged with the causes in the history.
 */
export function describeFailoverCause(
  { events, sentinelLogs, from }: CorrelatedFailoverRecords,
  initiator: string | null,
): string {
  const recordedCauses = events.flatMap(({ cause, isUnexplained }) =>
    cause === undefined || isUnexplained === true ? [] : [getFirstLine(cause)],
  );
  if (initiator === "shutdown" || events.some(isFailoverRequest))
    return [...new Set(recordedCauses)].join("; ");
  const quorumVotes = sentinelLogs.find((each) => each.isLeader)?.quorumVotes ?? null;
  const votes = quorumVotes === null ? "" : ` (${quorumVotes.replace("/", " Sentinels agreed, quorum ")})`;
  const unreachable = `${from ?? "the master"} was unreachable${votes}`;
  const sentinelCauses =
    initiator === "sentinel" ? [unreachable] : initiator === null ? [] : ["SENTINEL FAILOVER was sent"];
  return [...sentinelCauses, ...recordedCauses].join("; ") || DEFAULT_FAILOVER_CAUSE;
}

/** The slow log has whole seconds, and the Sentinels notice a moment later that a node replies again (ms). */
const BLOCKED_TOLERANCE_MS = 2_000;

/** Describes the command that was blocking the old master when an unplanned failover began, or returns null. */
export function findBlockingCommand(
  { from, startedAt, events }: CorrelatedFailoverRecords,
  history: readonly HistoryEvent[],
): string | null {
  if (events.some(({ kind, atShutdown }) => kind === "switchover" || atShutdown)) return null;
  const event = history.find(
    ({ node, blocked }) =>
      node === from &&
      blocked !== undefined &&
      startedAt >= blocked.fromMs &&
      startedAt <= blocked.toMs + BLOCKED_TOLERANCE_MS,
  );
  return event?.cause ?? null;
}

function getFirstLine(text: string): string {
  return text.split("\n")[0] ?? "";
}

/**
 * Explains why the new master was selected. Uses the candidates that the supervisor or a test recorded before
 * the failover, and falls back to the node logs.
 * @param promotedAt the time of the promotion (Unix ms)
 */
export function explainPromotion(
  evidence: FailoverEvidence,
  promotedAt: number | null,
): PromotionExplanation {
  const { to, events } = evidence.group;
  const listsNewMaster = (event: HistoryEvent) => event.candidates?.some((each) => each.node === to) === true;
  const event =
    events.find((each) => isFailoverRequest(each) && listsNewMaster(each)) ?? events.find(listsNewMaster);
  const candidates = event?.candidates ?? inferCandidatesFromLogs(evidence, promotedAt);
  const choice = candidates === null || to === null ? null : findPromotionRuleMatch(candidates, to);
  return {
    rule: choice?.rule ?? null,
    reason: choice?.reason ?? null,
    behindBytes: candidates?.find((each) => each.node === to)?.lagBytes ?? null,
    candidates,
  };
}

/**
 * Reconstructs the candidates from the offsets that the nodes log when they change masters. The logs do not
 * contain replica priorities.
 */
function inferCandidatesFromLogs(
  { topology, group, nodeEvents }: FailoverEvidence,
  promotedAt: number | null,
): RecordedPromotionCandidate[] | null {
  const { from, to } = group;
  if (to === null || promotedAt === null) return null;
  const forkEvent = nodeEvents.findLast(
    ({ node, kind, time }) => node === to && kind === "new-replid" && time <= promotedAt,
  );
  if (forkEvent?.kind !== "new-replid") return null;
  const { replId, offset } = forkEvent;
  const others = topology.redis.nodes
    .filter(({ id }) => id !== from && id !== to)
    .flatMap(({ id }) => {
      const psyncEvent = nodeEvents.find(
        (event) => event.node === id && event.kind === "psync" && event.time >= promotedAt,
      );
      return psyncEvent?.kind === "psync" && psyncEvent.replId === replId
        ? [createOffsetOnlyCandidate(id, psyncEvent.offset)]
        : [];
    });
  return [createOffsetOnlyCandidate(to, offset), ...others];
}

function createOffsetOnlyCandidate(node: NodeId, offset: number): RecordedPromotionCandidate {
  return { node, offset, priority: null, runId: null, linked: null, lagBytes: null };
}
