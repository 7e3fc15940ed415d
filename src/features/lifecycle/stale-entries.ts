import { checkPreconditions } from "../../cluster/preconditions/check-preconditions.ts";
import { findReachableMaster } from "../../cluster/cluster-view.ts";
import { listForeignReplicas, listStaleSentinelEntries } from "../../cluster/failover/sentinel-entries.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import { awaitCluster } from "../../engine/actions/await-cluster.ts";
import type { Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { withoutOwnOperation } from "../../engine/preconditions.ts";
import { runSteps } from "../../engine/step-runner.ts";
import type { Step } from "../../engine/steps.ts";
import type { Lease } from "../../state/cluster-store.ts";
import { planSentinelReset } from "../failover/plan-sentinel-reset.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";

// On plain hosts, `up` resets the Sentinels that still list a removed or replaced host. A stale Sentinel raises the
// majority that a failover needs. Only the Sentinels' reports count, so that an interrupted `up` loses nothing.

/** How long a master may list a replica whose host has lost power, in ms: the default `repl-timeout`, and a margin. */
const DEAD_REPLICA_TIMEOUT_MS = 75_000;

/**
 * Returns the Sentinels that list a replica or Sentinel that is neither configured nor running. Empty
 * during an adoption, whose rollback needs the entries of the old servers.
 */
export function listSentinelsWithRemovedHosts(topology: Topology, snapshot: Snapshot): NodeId[] {
  if (snapshot.externalMaster != null) return [];
  const count = topology.sentinel.nodes.length;
  return snapshot.sentinels
    .filter((status) => status.up && listStaleSentinelEntries(topology, count, status).length > 0)
    .map(({ node }) => node);
}

/** Observes the cluster if it has `hosts`, and returns the result of `listSentinelsWithRemovedHosts`. */
export async function findSentinelsWithRemovedHosts(ctx: Context): Promise<NodeId[]> {
  const { topology } = ctx;
  return RUNTIME_TRAITS[topology.runtime].removesNodesBeforeUp
    ? listSentinelsWithRemovedHosts(topology, await observeCluster(ctx))
    : [];
}

/** Plans the reset of these Sentinels, with an `INFO` period that lets each rediscover the replicas quickly. */
export function planRemovedHostCleanup(sentinels: readonly NodeId[]): Step[] {
  if (sentinels.length === 0) return [];
  return [{ do: "shorten-info-period" }, ...planSentinelReset(sentinels, 0), { do: "set-periods" }];
}

/**
 * Resets the Sentinels that still list a removed host, and returns the executed steps. Only reports the entries
 * if a reset is not safe now, for example because another host is down.
 *
 * @throws {VedetteError} if an entry remains after the reset
 */
export async function removeStaleSentinelEntries(ctx: Context, lease: Lease): Promise<Step[]> {
  const { topology } = ctx;
  if (!RUNTIME_TRAITS[topology.runtime].removesNodesBeforeUp) return [];
  const snapshot = withoutOwnOperation(await observeCluster(ctx));
  const sentinels = listSentinelsWithRemovedHosts(topology, snapshot);
  if (sentinels.length === 0) return [];
  const refusal = checkPreconditions(topology, snapshot, { operation: "reset" });
  if (refusal !== null) {
    ctx.report(
      `the Sentinels still list a removed host and cannot be reset yet, because ${refusal.reason}; run ${formatAdvice(vedette`up`)} again when this is resolved`,
      { level: "warn" },
    );
    return [];
  }
  await lease.whileWaiting(() =>
    awaitCluster(ctx, {
      missing: (current) =>
        hasDeadReplicaLink(topology, current)
          ? ["the master has not disconnected a removed replica yet"]
          : [],
      stallTimeoutMs: DEAD_REPLICA_TIMEOUT_MS,
      reportProgress: true,
    }),
  );
  const steps = planRemovedHostCleanup(sentinels);
  await runSteps(ctx, "up", lease, steps);
  const remaining = listSentinelsWithRemovedHosts(topology, await observeCluster(ctx));
  if (remaining.length === 0) return steps;
  throw new VedetteError(
    `resetting the Sentinels: a removed host is still listed by ${remaining.join(", ")}`,
    {
      next: advise`make sure that the removed host is off, then run ${vedette`up`} again`,
    },
  );
}

/** Returns true if the master lists more replicas than are running. A Sentinel would rediscover them after a reset. */
export function hasDeadReplicaLink(topology: Topology, snapshot: Snapshot): boolean {
  const foreignCounts = snapshot.sentinels.map((status) => listForeignReplicas(topology, status).length);
  const running = topology.redis.nodes.length - 1 + Math.max(0, ...foreignCounts);
  return (findReachableMaster(snapshot)?.connectedReplicas ?? 0) > running;
}
