import type { OwnedResource } from "../../runtimes/runtime.ts";
import {
  assertHostsAvailable,
  assertStopKeepsData,
  assertStopTargetsManagedNodes,
  observeBeforeStop,
} from "../../engine/preconditions.ts";
import { withLease, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { describeRetainedData, planDown, assertDataFilesExist } from "./plan-down.ts";
import { shouldCompleteArchive, ShutdownArchiver } from "./archive-before-stop.ts";
import { findPendingFailover } from "./pending-failover-decision.ts";
import { createPendingFailoverRefusal, waitForPendingFailover } from "./pending-failover.ts";
import { canStopDespite, NO_STOP_CONSENT, type StopConsent } from "./stop-risks.ts";
import { recordStoppedFiles } from "./stopped-files.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { runSteps } from "../../engine/step-runner.ts";
import type { Step } from "../../engine/steps.ts";
import type { Operation } from "../../engine/operation.ts";
import type { Lease } from "../../state/cluster-store.ts";
import { formatSwitchoverSchedule } from "../../cluster/failover/switchover-schedule.ts";
import { SWITCHOVER_SCHEDULE_RECORD } from "../../state/state-records.ts";
import { cancelSchedule } from "../failover/switchover/schedule-record.ts";
import { nullIfDamaged } from "../../engine/damaged-records.ts";
import { assertFileMatchesCluster } from "../../cluster/changes/protections.ts";
import { readExistingCluster } from "./existing-cluster.ts";
import { isArchivingCluster } from "../../cluster/expectations.ts";

export interface DownResult {
  state: "down";
  seconds: number;
  /** Where the data is kept. */
  retainedData: string;
  /**
   * True if the archive has every acknowledged write, and false if it may lack the last ones. Null without
   * `backup.pointInTime`, with `--force`, on a standby, and if the cluster has never started.
   */
  isArchiveComplete: boolean | null;
}

interface DownRequest {
  force: boolean;
  consent: StopConsent;
}

/** Stops the cluster. With `force`, it kills the processes instead of stopping them cleanly. */
export const downOperation: Operation<DownRequest, { steps: Step[] }, DownResult> = {
  // Plan the steps here only for display. There is no confirmation prompt, `run` plans them itself, and an
  // observation costs 0.5 s.
  propose: async (ctx, { force }, isShown) => ({
    plan: { steps: isShown ? await getDownSteps(ctx, force) : [] },
    question: null,
  }),
  run: async (ctx, { force, consent }) => {
    const startedAt = ctx.clock.monotonic();
    const archiver = new ShutdownArchiver(consent);
    const steps = await bringClusterDown(ctx, force, archiver, consent);
    await cancelScheduleAfterStop(ctx);
    const seconds = (ctx.clock.monotonic() - startedAt) / 1000;
    const retainedData = describeRetainedData(ctx.topology, steps);
    return { state: "down", seconds, retainedData, isArchiveComplete: archiver.isComplete };
  },
};

/** Cancels the scheduled switchover, which would surprise the operator who starts the cluster again. */
async function cancelScheduleAfterStop(ctx: Context): Promise<void> {
  if ((await ctx.runtime.store.read(SWITCHOVER_SCHEDULE_RECORD).catch(nullIfDamaged)) === null) return;
  const canceled = await cancelSchedule(ctx, "vedette down");
  if (canceled?.state === "pending") ctx.report(`canceled the ${formatSwitchoverSchedule(canceled)}`);
}

export interface CleanPlan {
  resources: OwnedResource[];
  steps: Step[];
}

/**
 * Kills the cluster's processes and deletes all its resources, including data. `wasStarted` is true if a
 * cluster was ever started from this state directory.
 */
export const cleanOperation: Operation<{ wasStarted: boolean }, CleanPlan, { deleted: OwnedResource[] }> = {
  propose: async (ctx, { wasStarted }) => {
    // If nothing was started from here, the user presumably means the cluster that is listening on these
    // ports, which is not managed from here.
    if (!wasStarted) assertStopTargetsManagedNodes(ctx, await observeCluster(ctx));
    assertFileMatchesCluster("clean", (await readExistingCluster(ctx)).protections, ctx.topology);
    const resources = (await ctx.runtime.resources?.list()) ?? [];
    if (resources.length === 0) return { plan: { resources, steps: [] }, question: null };
    return {
      plan: { resources, steps: await getCleanSteps(ctx, resources) },
      question: {
        text: "This deletes all cluster data on every node, including safety copies.",
        answer: "name",
      },
    };
  },
  run: async (ctx, _, { resources }) => {
    const clean = async (lease: Lease) => runSteps(ctx, "clean", lease, await getCleanSteps(ctx, resources));
    if (resources.length > 0) await withLease(ctx, "clean", "stop", clean);
    return { deleted: resources };
  },
};

/**
 * Returns the steps that `down` would run now. Throws if no managed process is running and another cluster
 * listens on the configured addresses.
 */
export async function getDownSteps(ctx: Context, force: boolean): Promise<Step[]> {
  return (await prepareDown(ctx, force, true)).steps;
}

async function prepareDown(
  ctx: Context,
  force: boolean,
  mayArchive: boolean,
): Promise<{ steps: Step[]; snapshot: Snapshot }> {
  await assertHostsAvailable(ctx, `stopping cluster ${ctx.topology.name}`);
  const snapshot = await observeBeforeStop(ctx);
  assertStopTargetsManagedNodes(ctx, snapshot);
  if (!force) {
    if (ctx.runtime.isLocal)
      assertDataFilesExist(ctx.topology, snapshot, await ctx.runtime.nodeRecords.read());
    const stopping = ctx.topology.redis.nodes
      .map(({ id }) => id)
      .filter((id) => !snapshot.excludedNodes?.has(id));
    await assertStopKeepsData(ctx, snapshot, stopping);
  }
  const completesArchive = mayArchive && !force && shouldCompleteArchive(ctx.topology, snapshot);
  const steps = planDown(
    ctx.topology,
    snapshot,
    await ctx.runtime.control.listOrphanedNodes(),
    force,
    completesArchive,
  );
  return { steps, snapshot };
}

/**
 * Stops all processes in an order that preserves all data, and returns the executed steps.
 *
 * @param archiver archives the last writes. A restart needs none, because its next archive run stores them.
 */
export async function bringClusterDown(
  ctx: Context,
  force: boolean,
  archiver?: ShutdownArchiver,
  consent: StopConsent = NO_STOP_CONSENT,
): Promise<Step[]> {
  const { topology, runtime } = ctx;
  return withLease(ctx, "down", "stop", async (lease) => {
    const prepare = () => prepareDown(ctx, force, archiver !== undefined);
    let { steps, snapshot } = await prepare();
    if (!force && findPendingFailover(topology, snapshot) !== null) {
      await waitForPendingFailover(ctx, snapshot, consent.isServiceStop);
      ({ steps, snapshot } = await prepare());
      const pending = findPendingFailover(topology, snapshot);
      if (pending?.hasCrashed === true && !canStopDespite(consent, "lost-writes"))
        throw createPendingFailoverRefusal(`stopping cluster ${topology.name}`, pending);
    }
    await runSteps(ctx, "down", lease, steps, { executors: archiver?.executors ?? {} });
    await recordStoppedFiles(ctx, snapshot);
    // No data node was running. A repeated `down` must not succeed where the first one has failed.
    const hasArchive = isArchivingCluster(topology, snapshot);
    if (!force && hasArchive && archiver?.isComplete === null && runtime.stateDirectory.wasStarted())
      await archiver.finish(ctx, "checking that the archive has the last writes");
    return steps;
  });
}

/**
 * Returns the steps that `clean` would run now. The deleted resources belong to this cluster even if a
 * foreign process listens on its addresses.
 */
async function getCleanSteps(ctx: Context, resources: readonly OwnedResource[]): Promise<Step[]> {
  const stops = planDown(
    ctx.topology,
    await observeCluster(ctx),
    await ctx.runtime.control.listOrphanedNodes(),
    true,
  );
  return [...stops, ...resources.map((resource): Step => ({ do: "delete", resource }))];
}
