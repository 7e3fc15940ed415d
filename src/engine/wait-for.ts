import { isSameNode } from "../cluster/cluster-view.ts";
import { evaluateFindings } from "../cluster/evaluate-findings.ts";
import {
  summarizeConvergenceWait,
  withoutExcludedNodes,
  findConvergenceIssues,
  isIssueAbout,
  type ConvergenceIssue,
} from "../cluster/availability/convergence.ts";
import { ResyncLoopDetector } from "../cluster/failover/resync-loop.ts";
import type { RedisStatus, Snapshot, SentinelStatus } from "../cluster/snapshot.ts";
import { isDataLoadFailure } from "../cluster/advice/failure-cause.ts";
import { VedetteError } from "../base/errors.ts";
import { formatAdvice } from "../base/program-name.ts";
import { advise, isCommandPart, joinAdvice, vedette, type Remedy } from "../base/remedy.ts";
import { awaitCluster } from "./actions/await-cluster.ts";
import { requireNode, type Context } from "./context.ts";
import type { AwaitCondition } from "./steps.ts";
import { pollUntil } from "../base/clock.ts";
import type { NodeId } from "../config/topology.ts";
import { observeCluster } from "./observe-cluster.ts";

const DEFAULT_HINT = advise`run ${vedette`status`} for the cluster state, or ${vedette`logs NODE`} for the log of one node`;

/**
 * Waits until the cluster meets a condition, for as long as it makes progress.
 * @throws {VedetteError} listing what is still missing on each node, with suggested fixes
 */
export async function waitForCondition(
  ctx: Context,
  condition: AwaitCondition,
  stallTimeoutMs: number,
  except: readonly NodeId[] = [],
): Promise<void> {
  const startedAt = ctx.clock.monotonic();
  const findIssues = (current: Snapshot) =>
    listUnmetConditions(ctx, condition, current).filter((issue) => !isIssueAbout(issue, except));
  const resyncs = new ResyncLoopDetector((id) => !except.includes(id));
  const { snapshot, missing } = await awaitCluster(ctx, {
    missing: (current) => findIssues(current).map(({ message }) => message),
    stallTimeoutMs,
    shouldGiveUp: (current) =>
      isWaitFutile(current, findIssues(current)) || resyncs.observe(current) !== null,
    reportProgress: true,
    summarize: (current) =>
      condition === "settled" ? summarizeConvergenceWait(ctx.topology, current) : null,
  });
  if (missing.length === 0) return;
  assertNoResyncLoop(`cluster ${ctx.topology.name}`, resyncs.observe(snapshot));
  const seconds = Math.round((ctx.clock.monotonic() - startedAt) / 1000);
  const stallText =
    !isWaitFutile(snapshot, findIssues(snapshot)) && seconds > stallTimeoutMs / 1000
      ? ` (no progress in the last ${stallTimeoutMs / 1000} s)`
      : "";
  const lines = missing.map((line) => `\n  ${line}`).join("");
  const remediations = suggestRemediations(ctx, snapshot, findIssues(snapshot));
  throw new VedetteError(
    `waiting for cluster ${ctx.topology.name}: not ready after ${seconds} s${stallText}${lines}`,
    {
      code: "TIMEOUT",
      next: remediations.length > 0 ? joinAdvice(remediations, "\n  ") : DEFAULT_HINT,
    },
  );
}

function assertNoResyncLoop(subject: string, loop: string | null): void {
  if (loop === null) return;
  throw new VedetteError(`waiting for ${subject}: ${loop}`, {
    next: advise`run ${vedette`doctor`} to confirm the cause and see the fix`,
  });
}

function listUnmetConditions(
  ctx: Context,
  condition: AwaitCondition,
  snapshot: Snapshot,
): ConvergenceIssue[] {
  if (condition === "settled") return findConvergenceIssues(ctx.topology, snapshot);
  if (condition === "rediscovered") {
    const sentinels = snapshot.sentinels.map((each) => ({ ...each, quorumOk: null }));
    return findConvergenceIssues(ctx.topology, { ...snapshot, sentinels });
  }
  const unreachable = withoutExcludedNodes(snapshot).sentinels.filter((each) => !each.up);
  return unreachable.map(({ node, reason }) => ({
    message: `${node}: ${reason ?? "not responding"}`,
    nodes: [node],
  }));
}

/** Commands that are not worth suggesting alone: `DEFAULT_HINT` covers inspecting the cluster, and `up` has just failed. */
function isUnhelpful([part, ...others]: Remedy): boolean {
  if (part === undefined || others.length > 0 || !isCommandPart(part)) return false;
  const [name, ...args] = part.args;
  return name === "up"
    ? args.length === 0
    : name === "status" || name === "logs" || name === "sentinel-status";
}

/**
 * Returns the suggested actions for the nodes that are not ready, and for all error findings, which may be
 * the cause.
 */
function suggestRemediations(
  { topology }: Context,
  snapshot: Snapshot,
  missing: readonly ConvergenceIssue[],
): Remedy[] {
  const findings = evaluateFindings(topology, snapshot)
    .filter(
      ({ node, severity }) =>
        severity === "error" || missing.some((issue) => isIssueAbout(issue, [node ?? ""])),
    )
    .filter(({ remedy }) => !isUnhelpful(remedy));
  return [...new Map(findings.map(({ action, remedy }) => [action, remedy])).values()];
}

/**
 * Returns true if waiting is pointless: all data nodes are failing, the master is failing and the others are empty
 * as in a restore, or only failing nodes are missing. A node in a crash loop is restarted too late for the caller.
 */
function isWaitFutile({ nodes, sentinels, master }: Snapshot, missing: readonly ConvergenceIssue[]): boolean {
  const isFailing = ({ isInBackoff, state, logErrors }: RedisStatus) =>
    isInBackoff || (state === "down" && isDataLoadFailure(logErrors.exit));
  const failing = [...nodes.filter(isFailing), ...sentinels.filter(({ isInBackoff }) => isInBackoff)];
  const names = failing.map(({ node }) => node);
  const isMasterFailing = names.includes(master?.node ?? "");
  const needsMaster = ({ state, priority, keys }: RedisStatus) =>
    isMasterFailing && state === "up" && priority === 0 && keys !== null && Object.keys(keys).length === 0;
  return (
    nodes.every((node) => isFailing(node) || needsMaster(node)) ||
    missing.every((issue) => isIssueAbout(issue, names))
  );
}

/**
 * How long to watch a started node. A server that cannot start exits right after the Sentinels have
 * determined its role.
 */
const START_CHECK_TIMEOUT_MS = 5_000;

/**
 * Waits briefly until a started node is up or loading, or has exited.
 *
 * @throws {VedetteError} with the exit reason if the node has exited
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
  throw new VedetteError(`starting ${id}: the process exited during startup: ${reason}`, {
    next: findSuggestedAction(ctx, result.snapshot, id) ?? advise`run ${vedette`logs ${id}`}`,
  });
}

/**
 * Reports that a node is still waiting to start. Otherwise the user who ran `start` would assume that it is
 * running.
 */
function reportIfWaiting(ctx: Context, snapshot: Snapshot, id: NodeId): void {
  const status = findNodeStatus(snapshot, id);
  if (status === undefined || "up" in status || status.state !== "waiting") return;
  const advice = findSuggestedAction(ctx, snapshot, id);
  ctx.report(
    `${id} is still waiting to start: ${status.reason ?? "reason unknown"}${advice === null ? "" : ` → ${formatAdvice(advice)}`}`,
  );
}

function findSuggestedAction({ topology }: Context, snapshot: Snapshot, id: NodeId): Remedy | null {
  return evaluateFindings(topology, snapshot).find(({ node }) => node === id)?.remedy ?? null;
}

function findNodeStatus(
  { nodes, sentinels }: Snapshot,
  id: NodeId,
): RedisStatus | SentinelStatus | undefined {
  return [...nodes, ...sentinels].find(({ node }) => node === id);
}

/**
 * Returns true if the server is up or loading. A node that is waiting for the Sentinels, as most do briefly,
 * has not started yet.
 */
function isUpOrLoading(status: RedisStatus | SentinelStatus): boolean {
  return "up" in status ? status.up : status.state === "up" || status.state === "loading";
}

function hasExited({ pid, logErrors }: RedisStatus | SentinelStatus): boolean {
  return pid === null && logErrors.exit !== undefined;
}

/** Waits until a started replica is in sync with its master and eligible for promotion again. */
export async function waitForReplicaSync(ctx: Context, id: NodeId, stallTimeoutMs: number): Promise<void> {
  const node = requireNode(ctx.topology, id);
  const priority = node.kind === "redis" ? node.priority : 0;
  const resyncs = new ResyncLoopDetector((each) => each === id);
  const { snapshot: last, missing } = await awaitCluster(ctx, {
    shouldGiveUp: (snapshot) => resyncs.observe(snapshot) !== null,
    missing: (snapshot) => [findSyncBlocker(ctx, snapshot, id, priority)].filter((line) => line !== null),
    stallTimeoutMs,
    reportProgress: true,
  });
  if (missing.length === 0) return;
  assertNoResyncLoop(id, resyncs.observe(last));
  throw new VedetteError(`waiting for ${id}: ${missing[0]}; no progress for ${stallTimeoutMs / 1000} s`, {
    next: advise`run ${vedette`logs ${id}`}`,
  });
}

function findSyncBlocker(
  ctx: Context,
  { nodes, master }: Snapshot,
  id: NodeId,
  priority: number,
): string | null {
  const status = nodes.find((each) => each.node === id);
  if (status === undefined) return `${id} is not part of the cluster`;
  if (status.state !== "up") return `${id} is ${status.state}${status.reason ? `: ${status.reason}` : ""}`;
  const { role, replicaOf } = status;
  if (
    role !== "replica" ||
    replicaOf === null ||
    master === null ||
    !isSameNode(ctx.topology, replicaOf, master)
  )
    return `${id} does not replicate from the master yet`;
  if (status.link === "sync") return `${id} is performing a full resync`;
  if (status.link !== "up") return `${id} is not connected to its master yet`;
  return status.priority === priority ? null : `${id} is not eligible for promotion yet`;
}
