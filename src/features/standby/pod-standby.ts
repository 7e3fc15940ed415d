// On Kubernetes, the pods mark themselves as a standby (`selectStandbyMarker`). The supervisor's pod then records it.
import { pollLastValue } from "../../base/clock.ts";
import { createRefusalError, describeError, UsageError } from "../../base/errors.ts";
import { advise, APPLY_CONFIG, setting, vedette } from "../../base/remedy.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { StandbyRecord } from "../../cluster/standby/standby-status.ts";
import { withLease, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import type { Operation } from "../../engine/operation.ts";
import { runSteps } from "../../engine/step-runner.ts";
import type { Step } from "../../engine/steps.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import { STANDBY_PROGRESS_RECORD, STANDBY_RECORD } from "../../state/standby-records.ts";
import { describeConversionLoss } from "./later-writes.ts";
import { selectUpMode } from "./plan-standby-up.ts";
import { resolveSourceName } from "./source-archive.ts";
import { standbyExecutors, waitUntilCaughtUp } from "./standby-executors.ts";
import type { StandbyProblem } from "./standby-problem.ts";

/** How often the supervisor retries, in ms. Each attempt lists the backup store. */
const RETRY_INTERVAL_MS = 10_000;
/** How long the data nodes may take to start, in ms. A node that makes progress with its data gets longer. */
const NODE_START_TIMEOUT_MS = 5 * 60_000;

const listUnstartedNodes = ({ nodes }: Snapshot): string[] =>
  nodes.filter(({ state, role }) => state !== "up" || role !== "replica").map(({ node }) => node);
const hasKeys = ({ nodes }: Snapshot): boolean =>
  nodes.some(({ keys }) => Object.keys(keys ?? {}).length > 0);

/** Creates the task that starts to follow `standby.of` if no data would be lost, and otherwise records why it does not. */
export function createPodStandbyTask(ctx: Context): SupervisorTask {
  const { topology, runtime, clock } = ctx;
  const { store } = runtime;
  let retryAt = -Infinity;
  return {
    name: "standby-start",
    timeoutMs: 120_000,
    async run(snapshot) {
      const [of, record] = [topology.standby?.of, await store.read(STANDBY_RECORD)];
      // As in `selectStandbyMarker`, the same `standby.of` can then make the cluster a standby again.
      if (of === undefined && record?.phase === "promoted") return store.write(STANDBY_RECORD, null);
      if (of === undefined || snapshot.standby === undefined || clock.monotonic() < retryAt) return;
      // A changed `standby.of` suspends the feeding, and reverting it resumes that.
      const phase: StandbyRecord["phase"] = record?.of === of ? "following" : "converting";
      if (record?.phase === (phase === "following" ? "converting" : "following"))
        await withLease(ctx, "up", "change", () =>
          store.update(STANDBY_RECORD, (now) => (now?.phase === record.phase ? { ...now, phase } : now)),
        );
      if (record?.of === of || record?.phase === "detaching" || record?.phase === "starting") return;
      const problem = await tryToFollow(ctx, of, snapshot);
      if (problem === null) return;
      retryAt = clock.monotonic() + RETRY_INTERVAL_MS;
      const nothing = { archive: null, fedNode: null, positions: {}, completeUntil: null };
      const progress = { ...nothing, at: clock.now(), isCaughtUp: false, isReloading: false, problem };
      await store.write(STANDBY_PROGRESS_RECORD, progress, { synced: false });
    },
  };
}

async function tryToFollow(ctx: Context, of: string, snapshot: Snapshot): Promise<StandbyProblem | null> {
  const unstarted = listUnstartedNodes(snapshot);
  if (unstarted.length > 0)
    return { kind: "nodes", message: `it waits for ${unstarted.join(", ")} to start` };
  let source: string;
  try {
    source = await resolveSourceName(ctx, of);
  } catch (error) {
    return { kind: error instanceof UsageError ? "source" : "store", message: describeError(error) };
  }
  if (hasKeys(snapshot))
    return { kind: "data", message: `that would replace its data with that of ${source}` };
  await recordStandby(ctx, { of, source, phase: "following" });
  return null;
}

/** Lets the feeder start. Does nothing if the supervisor or another command has done so meanwhile. */
function recordStandby(ctx: Context, record: StandbyRecord): Promise<void> {
  return withLease(ctx, "up", "change", async (lease) => {
    const stored = await ctx.runtime.store.read(STANDBY_RECORD);
    if (selectUpMode(ctx.topology, stored) !== "convert") return;
    // The feeder of an earlier source must end before `reset-archive` gets its lock.
    if (stored?.phase === "following")
      await ctx.runtime.store.write(STANDBY_RECORD, { ...stored, phase: "converting" });
    const steps: Step[] = [{ do: "reset-archive" }, { do: "record-standby", record }];
    await runSteps(ctx, "up", lease, steps, { executors: standbyExecutors });
  });
}

/** Records the standby, after a confirmation if the nodes have data, and waits until it has caught up. */
export const followInPodOperation: Operation<
  null,
  { record: StandbyRecord | null },
  { standby: string | null }
> = {
  propose: async (ctx) => {
    const { topology, runtime } = ctx;
    const action = `starting the standby ${topology.name}`;
    if (topology.standby === null)
      throw new UsageError(
        `${action}: --replace-data needs a standby section in the deployed configuration`,
        {
          next: advise`set ${setting("standby.of")}, then run ${APPLY_CONFIG}`,
        },
      );
    const [{ of }, stored] = [topology.standby, await runtime.store.read(STANDBY_RECORD)];
    if (selectUpMode(topology, stored) !== "convert") return { plan: { record: null }, question: null };
    const source = await resolveSourceName(ctx, of);
    let loaded = "";
    const isSettled = (each: Snapshot): boolean => {
      loaded = each.nodes.map(({ progress }) => progress?.done).join();
      return each.standby === undefined || listUnstartedNodes(each).length === 0;
    };
    const options = { timeoutMs: NODE_START_TIMEOUT_MS, intervalMs: 1_000, progress: () => loaded };
    const snapshot = await pollLastValue(() => observeCluster(ctx), isSettled, options);
    if (snapshot.standby === undefined || !isSettled(snapshot))
      throw createRefusalError(
        `${action}: not all pods have started as a standby`,
        advise`run ${vedette`status`}; a cluster that has a master must stop before it becomes a standby`,
      );
    const text = await describeConversionLoss(ctx, source, stored !== null && stored.phase !== "promoted");
    const isRecorded = (await runtime.store.read(STANDBY_RECORD))?.of === of;
    return {
      plan: { record: { of, source, phase: "following" } },
      question: hasKeys(snapshot) && !isRecorded ? { text, answer: "name" } : null,
    };
  },
  run: async (ctx, _, { record }) => {
    if (record !== null) await recordStandby(ctx, record);
    const stored = await ctx.runtime.store.read(STANDBY_RECORD);
    if (stored?.phase !== "following") return { standby: null };
    await waitUntilCaughtUp(ctx);
    return { standby: stored.source };
  },
};
