import { checkPreconditions } from "../../cluster/preconditions/check-preconditions.ts";
import { listConvergenceIssues } from "../../cluster/availability/convergence.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { isOnLocalHost, type NodeId, type Topology } from "../../config/topology.ts";
import { awaitCluster } from "../../engine/actions/await-cluster.ts";
import { SETTLE_TIMEOUT_MS } from "../../engine/common-steps.ts";
import { withLease, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { withoutOwnOperation } from "../../engine/preconditions.ts";
import { planRollingReboot, type RebootPlan } from "./plan-reboot.ts";
import { assertReadyForRollingRestart } from "./restart.ts";
import { checkReplicasCanResync } from "./resync-check.ts";
import { switchOverBeforeRestart, waitForAofRewrites, waitUntilRedundant } from "./rolling-restart.ts";

// The parts of a rolling reboot that run on a host. The workstation calls them and reboots the host, which needs root.

/** How long a drained host holds the lease for its reboot, in ms. The shutdown normally ends this process first. */
const REBOOT_LEASE_MS = 30_000;

/** Plans a rolling reboot. Throws without changing anything if the cluster is degraded. */
export async function prepareRollingReboot(ctx: Context): Promise<RebootPlan> {
  const activity = `rebooting ${ctx.topology.name}`;
  const snapshot = await assertReadyForRollingRestart(ctx, activity, null);
  const restarted = ctx.topology.redis.nodes.map(({ id }) => id);
  // The workstation shows only the plan.
  const warnings = await checkReplicasCanResync(ctx, snapshot, activity, { restarted });
  const plan = planRollingReboot(ctx.topology, snapshot);
  return { ...plan, costs: [...plan.costs, ...warnings] };
}

/**
 * Moves the master role away from this host, and checks that the cluster can do without the host.
 *
 * @param onDrained starts the reboot. The lease stays held, so that no other operation can stop a second node before
 *   the host is down. From then on, the unreachable host blocks other operations.
 */
export async function drainLocalHost(
  ctx: Context,
  signal: AbortSignal,
  onDrained: () => void,
): Promise<void> {
  const { topology, clock } = ctx;
  const activity = `rebooting host ${topology.localHost}`;
  const master = findLocalMaster(topology, await assertReadyForRollingRestart(ctx, activity, null));
  if (master !== null) await switchOverBeforeRestart(ctx, master, signal);
  await waitForAofRewrites(ctx, signal);
  await waitUntilRedundant(ctx, activity, signal);
  await withLease(ctx, `reboot of ${topology.localHost}`, "change", async (lease) => {
    const blocker = findRebootBlocker(topology, withoutOwnOperation(await observeCluster(ctx)));
    if (blocker !== null)
      throw new VedetteError(`${activity}: ${blocker}`, { next: advise`run ${vedette`status`}` });
    await lease.whileWaiting(async () => {
      onDrained();
      await clock.sleep(REBOOT_LEASE_MS, signal);
    });
  });
}

/** Waits until this host has rejoined the cluster after its reboot, for as long as its data node makes progress. */
export async function waitForLocalHostRejoin(ctx: Context): Promise<void> {
  const { topology } = ctx;
  const { missing } = await awaitCluster(ctx, {
    missing: (snapshot) => [
      ...listRedundancyIssues(topology, snapshot),
      ...(snapshot.supervisor.running ? [] : ["a supervisor is not running"]),
      // The lease of the reboot expires a few seconds after the shutdown.
      ...(snapshot.operation === null ? [] : [`the ${snapshot.operation.name} still holds the lease`]),
    ],
    stallTimeoutMs: SETTLE_TIMEOUT_MS,
    reportProgress: true,
  });
  if (missing.length === 0) return;
  throw new VedetteError(`waiting for host ${topology.localHost} to rejoin the cluster: ${missing[0]}`, {
    next: advise`run ${vedette`status`}`,
  });
}

/** Returns why this host must not reboot now, or null if it may. */
export function findRebootBlocker(topology: Topology, snapshot: Snapshot): string | null {
  const master = findLocalMaster(topology, snapshot);
  if (master !== null) return `${master} has become the master`;
  const refusal = checkPreconditions(topology, snapshot, { operation: "testFailover" });
  return refusal?.reason ?? listRedundancyIssues(topology, snapshot)[0] ?? null;
}

function listRedundancyIssues(topology: Topology, snapshot: Snapshot): string[] {
  const unreachable = [...(snapshot.unreachableHosts?.keys() ?? [])];
  return [
    ...unreachable.map((name) => `host ${name} is unreachable`),
    ...listConvergenceIssues(topology, snapshot),
  ];
}

function findLocalMaster(topology: Topology, { master }: Snapshot): NodeId | null {
  return (
    topology.redis.nodes.find((node) => node.id === master?.node && isOnLocalHost(topology, node))?.id ?? null
  );
}
