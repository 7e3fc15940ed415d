import type { RedisStatus, Snapshot } from "../cluster/snapshot.ts";
import type { RecordedPromotionCandidate } from "../state/history-file.ts";
import type { NodeId } from "../config/topology.ts";

export type PromotionRule = "only-one" | "priority" | "offset" | "run-id";

export interface PromotionRuleMatch {
  /**
   * The deciding rule of `sentinelSelectSlave` (sentinel.c), or null if the observed values do not explain
   * the selection.
   */
  rule: PromotionRule | null;
  /** The known facts that explain the selection, or null if there are none. */
  reason: string | null;
}

/**
 * Lists the replicas that could be promoted to replace the master `from`.
 *
 * Priorities and offsets come from the current snapshot. Link states and the old master's offset come from
 * the earlier snapshot, because after the master fails, every link is down and its offset is unknown. The two
 * snapshots may be the same.
 */
export function listPromotionCandidates(
  from: NodeId,
  before: Snapshot | null,
  current: Snapshot,
): RecordedPromotionCandidate[] {
  const oldMaster = before?.nodes.find((node) => node.node === from);
  return current.nodes
    .filter((node) => node.node !== from && node.state === "up" && node.role === "replica")
    .map((node) => {
      const earlier = before?.nodes.find((each) => each.node === node.node);
      const { priority, offset, runId } = node;
      return {
        node: node.node,
        priority,
        offset,
        runId,
        linked: earlier === undefined ? null : earlier.link === "up",
        lagBytes: computeLagBytes(oldMaster, node),
      };
    });
}

/**
 * Returns a replica's lag behind the old master, in bytes. Returns null if an offset is unknown or the
 * replication IDs differ, since the offsets are then not comparable.
 */
function computeLagBytes(oldMaster: RedisStatus | undefined, node: RedisStatus): number | null {
  if (oldMaster?.offset == null || node.offset === null || oldMaster.replId !== node.replId) return null;
  return Math.max(0, oldMaster.offset - node.offset);
}

/**
 * Determines which rule of `sentinelSelectSlave` (priority, then offset, then run ID) ranked the promoted
 * replica first. Returns null if it is not among the candidates.
 */
export function findPromotionRuleMatch(
  candidates: readonly RecordedPromotionCandidate[],
  chosen: NodeId,
): PromotionRuleMatch | null {
  const promoted = candidates.find((each) => each.node === chosen);
  if (promoted === undefined) return null;
  const [runnerUp, ...rest] = candidates
    .filter((each) => each.node !== chosen && each.priority !== 0)
    .sort(compareCandidates);
  if (runnerUp === undefined) return explainOnlyCandidate(candidates, chosen);
  const [rule, explanation] = findDecidingRule(promoted, runnerUp);
  if (compareCandidates(promoted, runnerUp) <= 0) return { rule, reason: explanation };
  const better = [runnerUp, ...rest]
    .filter((each) => compareCandidates(each, promoted) < 0)
    .map((each) => each.node);
  return {
    rule: null,
    reason: `at the last observation, ${better.join(" and ")} ranked higher; the offsets may have changed afterward`,
  };
}

function explainOnlyCandidate(
  candidates: readonly RecordedPromotionCandidate[],
  chosen: NodeId,
): PromotionRuleMatch {
  const ineligible = candidates.filter((each) => each.node !== chosen).map((each) => each.node);
  const others = ineligible.length === 0 ? "" : ` (priority 0: ${ineligible.join(", ")})`;
  return { rule: "only-one", reason: `the only replica eligible for promotion${others}` };
}

/** Orders candidates like `compareSlavesForPromotion` (sentinel.c). An unknown value counts as a tie. */
function compareCandidates(a: RecordedPromotionCandidate, b: RecordedPromotionCandidate): number {
  return (
    compareNullable(a.priority, b.priority) ||
    compareNullable(b.offset, a.offset) ||
    compareRunIds(a.runId, b.runId)
  );
}

function compareNullable(a: number | null, b: number | null): number {
  return a === null || b === null ? 0 : a - b;
}

/** Compares run IDs like `strcasecmp`, independently of the locale. */
function compareRunIds(a: string | null, b: string | null): number {
  const [left, right] = [a?.toLowerCase(), b?.toLowerCase()];
  if (left === undefined || right === undefined || left === right) return 0;
  return left < right ? -1 : 1;
}

function findDecidingRule(
  chosen: RecordedPromotionCandidate,
  runnerUp: RecordedPromotionCandidate,
): [PromotionRule | null, string | null] {
  if (compareNullable(chosen.priority, runnerUp.priority) !== 0)
    return [
      "priority",
      `lowest replica-priority: ${chosen.priority} (${runnerUp.node} has ${runnerUp.priority})`,
    ];
  const arePrioritiesKnown = chosen.priority !== null && runnerUp.priority !== null;
  const priorityText = arePrioritiesKnown ? "equal priorities; " : "";
  if (chosen.offset === null || runnerUp.offset === null) return [null, null];
  const aheadBytes = chosen.offset - runnerUp.offset;
  if (aheadBytes !== 0)
    return [
      arePrioritiesKnown ? "offset" : null,
      `${priorityText}highest replication offset (${aheadBytes} bytes ahead of ${runnerUp.node})`,
    ];
  if (chosen.runId === null || runnerUp.runId === null) return [null, null];
  const ids = `${chosen.runId.slice(0, 8)} sorts before ${runnerUp.runId.slice(0, 8)} of ${runnerUp.node}`;
  return [
    arePrioritiesKnown ? "run-id" : null,
    `${arePrioritiesKnown ? "equal priorities and offsets" : "equal offsets"}; lowest run ID (${ids})`,
  ];
}
