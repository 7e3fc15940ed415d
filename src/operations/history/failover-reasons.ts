import type { NodeId } from "../../topology/model.ts";
import type { HistoryCandidate, HistoryEvent } from "../../runtimes/history.ts";
import { explainPromotionChoice, type PromotionRule } from "./promotion-choice.ts";
import type { FailoverGroup } from "./failover-sources.ts";
import type { FailoverEvidence } from "./failover-times.ts";

/** Why that replica was promoted. */
export interface PromotionExplanation {
  /** The rule of sentinelSelectSlave that decided. */
  rule: PromotionRule | null;
  why: string | null;
  /** Its `lagBytes`: how far behind the old master it was, approximately. */
  behindBytes: number | null;
  candidates: HistoryCandidate[] | null;
}

/** The text that the steward writes for a failover of which it knows no more. */
export const DEFAULT_FAILOVER_CAUSE = "the Sentinels moved the master";

/**
 * `steward`, `vedette …`; `sentinel` when it decided by itself; `unknown` when it was asked by nobody of ours; null
 * when nobody told. `asked` is wall clock ms.
 */
export function findFailoverInitiator(
  { events, sentinelLogs }: FailoverGroup,
  requestedAt: number | null,
  history: readonly HistoryEvent[],
): string | null {
  const request = events.find(isFailoverRequest);
  if (request !== undefined) return request.by;
  if (requestedAt === null) return sentinelLogs.some((each) => each.isLeader) ? "sentinel" : null;
  const operation = history.find(
    ({ kind, time, durationsMs }) =>
      kind === "operation" && requestedAt <= time && requestedAt >= time - (durationsMs?.["total"] ?? 0),
  );
  return operation?.by ?? "unknown";
}

function isFailoverRequest({ kind, askedAt }: HistoryEvent): boolean {
  return kind === "switchover" || askedAt !== undefined;
}

/** Why it happened, as a sentence: what the asker says, else what Sentinel saw, and what others add. */
export function describeFailoverCause(
  { events, sentinelLogs, from }: FailoverGroup,
  initiator: string | null,
): string {
  const recordedCauses = events.flatMap(({ cause }) =>
    cause === undefined || cause === DEFAULT_FAILOVER_CAUSE ? [] : [getFirstLine(cause)],
  );
  if (events.some(isFailoverRequest)) return [...new Set(recordedCauses)].join("; ");
  const quorumVotes = sentinelLogs.find((each) => each.isLeader)?.quorumVotes ?? null;
  const votes = quorumVotes === null ? "" : ` (${quorumVotes.replace("/", " agreed, ")} had to)`;
  const unreachable = `the Sentinels heard nothing of ${from ?? "the master"}${votes}`;
  const sentinelCauses =
    initiator === "sentinel" ? [unreachable] : initiator === null ? [] : ["SENTINEL FAILOVER was sent"];
  return [...sentinelCauses, ...recordedCauses].join("; ") || DEFAULT_FAILOVER_CAUSE;
}

function getFirstLine(text: string): string {
  return text.split("\n")[0] ?? "";
}

/** The choice of the new master, by what the steward or a test saw before the failover, else by what the nodes logged. `promoted` is wall clock ms. */
export function explainPromotion(
  evidence: FailoverEvidence,
  promotedAt: number | null,
): PromotionExplanation {
  const { to, events } = evidence.group;
  const listsNewMaster = (event: HistoryEvent) => event.candidates?.some((each) => each.node === to) === true;
  const event =
    events.find((each) => isFailoverRequest(each) && listsNewMaster(each)) ?? events.find(listsNewMaster);
  const candidates = event?.candidates ?? inferCandidatesFromLogs(evidence, promotedAt);
  const choice = candidates === null || to === null ? null : explainPromotionChoice(candidates, to);
  return {
    rule: choice?.rule ?? null,
    why: choice?.reason ?? null,
    behindBytes: candidates?.find((each) => each.node === to)?.lagBytes ?? null,
    candidates,
  };
}

/** The candidates, by what the nodes say of their own offsets when they change masters; none of them tells its priority. */
function inferCandidatesFromLogs(
  { topology, group, nodeEvents }: FailoverEvidence,
  promotedAt: number | null,
): HistoryCandidate[] | null {
  const { from, to } = group;
  if (to === null || promotedAt === null) return null;
  const forkEvent = nodeEvents.findLast(
    ({ node, kind, time }) => node === to && kind === "forks" && time <= promotedAt,
  );
  if (forkEvent?.kind !== "forks") return null;
  const { replId, offset } = forkEvent;
  const others = topology.redis.nodes
    .filter(({ id }) => id !== from && id !== to)
    .flatMap(({ id }) => {
      const psyncEvent = nodeEvents.find(
        (event) => event.node === id && event.kind === "asks" && event.time >= promotedAt,
      );
      return psyncEvent?.kind === "asks" && psyncEvent.replId === replId
        ? [createOffsetOnlyCandidate(id, psyncEvent.offset)]
        : [];
    });
  return [createOffsetOnlyCandidate(to, offset), ...others];
}

function createOffsetOnlyCandidate(node: NodeId, offset: number): HistoryCandidate {
  return { node, offset, priority: null, runId: null, linked: null, lagBytes: null };
}
