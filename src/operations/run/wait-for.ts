import { evaluateFindings } from "../../cluster/findings.ts";
import { doesMentionNode, summarizeConvergenceWait, listConvergenceIssues } from "../../cluster/settled.ts";
import type { RedisStatus, Snapshot, SentinelStatus } from "../../cluster/snapshot.ts";
import { isDataLoadFailure, classifyFailure } from "../../cluster/trouble.ts";
import { VedetteError } from "../../errors.ts";
import { awaitCluster } from "../actions/await-cluster.ts";
import { requireNode, type Context } from "../context.ts";
import type { AwaitCondition } from "../steps.ts";
import { pollUntil } from "../../clock.ts";
import { findNodeByAddress, type NodeId } from "../../topology/model.ts";
import { observeCluster } from "../look.ts";

const DEFAULT_HINT = "type `vedette status` for the whole picture, `vedette logs NODE` for one node's story";

/** Waits for a condition; at the end it says what is missing, node by node, and what helps. */
export async function waitForCondition(
  ctx: Context,
  condition: AwaitCondition,
  stallTimeoutMs: number,
): Promise<void> {
  const startedAt = ctx.clock.monotonic();
  const { snapshot, missing } = await awaitCluster(ctx, {
    missing: (current) => listUnmetConditions(ctx, condition, current),
    stallTimeoutMs,
    shouldGiveUp: isWaitFutile,
    reportProgress: true,
    summarize: (current) =>
      condition === "settled" ? summarizeConvergenceWait(ctx.topology, current) : null,
  });
  if (missing.length === 0) return;
  const seconds = Math.round((ctx.clock.monotonic() - startedAt) / 1000);
  const stallText =
    !isWaitFutile(snapshot, missing) && seconds > stallTimeoutMs / 1000
      ? `, the last ${stallTimeoutMs / 1000} s of them without any progress`
      : "";
  const lines = missing.map((line) => `\n  ${line}`).join("");
  const remediations = suggestRemediations(ctx, snapshot, missing);
  throw new VedetteError(`waiting for cluster ${ctx.topology.name}: after ${seconds} s${stallText}${lines}`, {
    next: remediations.length > 0 ? remediations.join("\n  ") : DEFAULT_HINT,
  });
}

function listUnmetConditions(ctx: Context, condition: AwaitCondition, snapshot: Snapshot): string[] {
  if (condition === "settled") return listConvergenceIssues(ctx.topology, snapshot);
  if (condition === "rediscovered") {
    const sentinels = snapshot.sentinels.map((each) => ({ ...each, quorumOk: null }));
    return listConvergenceIssues(ctx.topology, { ...snapshot, sentinels });
  }
  const unreachable = snapshot.sentinels.filter((each) => !each.up);
  return unreachable.map((each) => `${each.node}: ${each.reason ?? "no answer"}`);
}

/** To look is what `LOOK_YOURSELF` says, and `up` helps nobody for whom it has just failed. */
const UNHELPFUL_ACTION_PATTERN = /^vedette (?:status --watch|logs \S+|sentinel-status|up)$/;

/** The actions that help the nodes that are missing, and against errors, from which that may follow. */
function suggestRemediations(
  { topology }: Context,
  snapshot: Snapshot,
  missing: readonly string[],
): string[] {
  const actions = evaluateFindings(topology, snapshot)
    .filter(
      ({ node, severity }) =>
        severity === "error" || missing.some((line) => doesMentionNode(line, [node ?? ""])),
    )
    .map(({ action }) => action);
  return [...new Set(actions.filter((action) => !UNHELPFUL_ACTION_PATTERN.test(action)))];
}

/** A node that keeps ending is tried again too late for whoever waits; and without a data node nothing settles. */
function isWaitFutile({ nodes, sentinels }: Snapshot, missing: readonly string[]): boolean {
  const isFailing = ({ gaveUp, state, reason }: RedisStatus) =>
    gaveUp || (state === "down" && isDataLoadFailure(classifyFailure(reason)));
  const failing = [...nodes.filter(isFailing), ...sentinels.filter(({ gaveUp }) => gaveUp)];
  const names = failing.map(({ node }) => node);
  return nodes.every(isFailing) || missing.every((line) => doesMentionNode(line, names));
}

/** A server that cannot start says so within a moment, once the Sentinels have told it what to start as: ms. */
const START_CHECK_TIMEOUT_MS = 5_000;

/**
 * Waits until a node that was started is on its way, or has ended.
 *
 * @throws VedetteError with its last words
 */
export async function waitForNodeStart(ctx: Context, id: NodeId): Promise<void> {
  const checkStarted = async () => {
    const snapshot = await observeCluster(ctx);
    const status = findNodeStatus(snapshot, id);
    return status === undefined || isUpOrLoading(status) || hasExited(status) ? { snapshot, status } : null;
  };
  const result = await pollUntil(checkStarted, {
    timeoutMs: START_CHECK_TIMEOUT_MS,
    intervalMs: 50,
    clock: ctx.clock,
  });
  if (result === null) return reportIfWaiting(ctx, await observeCluster(ctx), id);
  if (result.status === undefined || !hasExited(result.status)) return;
  const { reason } = result.status;
  throw new VedetteError(`starting ${id}: it has ended again: ${reason}`, {
    next: findSuggestedAction(ctx, result.snapshot, id) ?? `vedette logs ${id}`,
  });
}

/** The user who typed `start` would take a waiting node for started. */
function reportIfWaiting(ctx: Context, snapshot: Snapshot, id: NodeId): void {
  const status = findNodeStatus(snapshot, id);
  if (status === undefined || "up" in status || status.state !== "waiting") return;
  const advice = findSuggestedAction(ctx, snapshot, id);
  ctx.report(
    `${id} still waits: ${status.reason ?? "nobody knows why"}${advice === null ? "" : ` → ${advice}`}`,
  );
}

function findSuggestedAction({ topology }: Context, snapshot: Snapshot, id: NodeId): string | null {
  return evaluateFindings(topology, snapshot).find(({ node }) => node === id)?.action ?? null;
}

function findNodeStatus(
  { nodes, sentinels }: Snapshot,
  id: NodeId,
): RedisStatus | SentinelStatus | undefined {
  return [...nodes, ...sentinels].find(({ node }) => node === id);
}

/** A node that waits for the Sentinels has not begun yet, and most do for a moment. */
function isUpOrLoading(status: RedisStatus | SentinelStatus): boolean {
  return "up" in status ? status.up : status.state === "up" || status.state === "loading";
}

function hasExited({ pid, complaints }: RedisStatus | SentinelStatus): boolean {
  return pid === null && complaints.end !== undefined;
}

/** Waits until a node that was started has its master's data and may be promoted again. */
export async function waitForReplicaSync(ctx: Context, id: NodeId, stallTimeoutMs: number): Promise<void> {
  const node = requireNode(ctx.topology, id);
  const priority = node.kind === "redis" ? node.priority : 0;
  const { missing } = await awaitCluster(ctx, {
    missing: (snapshot) => [findSyncBlocker(ctx, snapshot, id, priority)].filter((line) => line !== null),
    stallTimeoutMs,
    reportProgress: true,
  });
  if (missing.length === 0) return;
  throw new VedetteError(
    `waiting for ${id}: ${missing[0]}, and for ${stallTimeoutMs / 1000} s nothing has moved`,
    { next: `vedette logs ${id}` },
  );
}

function findSyncBlocker(
  ctx: Context,
  { nodes, master }: Snapshot,
  id: NodeId,
  priority: number,
): string | null {
  const status = nodes.find((each) => each.node === id);
  if (status === undefined) return `${id} is not there`;
  if (status.state !== "up") return `${id} is ${status.state}${status.reason ? `: ${status.reason}` : ""}`;
  const upstream =
    status.follows === null
      ? null
      : findNodeByAddress(ctx.topology, status.follows.host, status.follows.port);
  if (status.role !== "replica" || upstream?.id !== master?.node)
    return `${id} does not follow the master yet`;
  if (status.link === "sync") return `${id} copies the data set`;
  if (status.link !== "up") return `${id} has no link to its master yet`;
  return status.priority === priority ? null : `${id} may not be promoted yet`;
}
