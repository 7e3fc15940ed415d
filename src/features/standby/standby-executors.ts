import { pollUntil } from "../../base/clock.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { describeCompleteness, STANDBY_PROBLEM_ADVICE } from "../../cluster/checks/standby-checks.ts";
import type { StandbyProgress } from "../../cluster/standby/standby-status.ts";
import { requireNode, withNodeConnection, type Context } from "../../engine/context.ts";
import type { StandbyStepKind, StepExecutors } from "../../engine/step-executors.ts";
import type { StepOf } from "../../engine/steps.ts";
import { STANDBY_PROGRESS_RECORD, STANDBY_RECORD } from "../../state/standby-records.ts";
import { AOF_ARCHIVE_POSITION_RECORD } from "../../state/state-records.ts";
import { withArchiveLock } from "../../data/archive/write/archive-run.ts";
import { pointReplica, readNodes } from "./standby-nodes.ts";
import { isFedReplicationId } from "./replication-id.ts";

/** How long the feeder may be silent during a wait, in ms. It starts only once a node replies. */
const FEEDER_TIMEOUT_MS = 60_000;
/** A problem must last this long to end a wait, in ms. The feeder retries within that time, for example after a changed setting. */
const PROBLEM_GRACE_MS = 5_000;
const REPORT_INTERVAL_MS = 5_000;

/** Executes the steps that start or promote a standby. Pass it to `runSteps`. */
export const standbyExecutors: StepExecutors<StandbyStepKind> = {
  "mark-standby": ({ runtime }, { nodes, marker }) =>
    Promise.all(nodes.map((node) => runtime.config.markStandby(node, marker))),
  "record-standby": ({ runtime }, { record }) => runtime.store.write(STANDBY_RECORD, record),
  "reset-archive": resetArchive,
  "detach-standby": detachStandby,
  "resync-standby": (ctx, step) => attachReplicas(ctx, step, true),
};

/** Forgets the position of the cluster's own archive and of an earlier source, and releases the files held for the archive. */
function resetArchive(ctx: Context): Promise<void> {
  const { store, data } = ctx.runtime;
  return withArchiveLock(ctx, new AbortController().signal, async () => {
    await store.write(STANDBY_PROGRESS_RECORD, null);
    if ((await store.read(AOF_ARCHIVE_POSITION_RECORD)) === null) return;
    for (const { id } of ctx.topology.redis.nodes) await data.unpinFiles(id, "archive", null);
    await store.write(AOF_ARCHIVE_POSITION_RECORD, null);
  });
}

/**
 * Waits until a report of the feeder satisfies `isDone`, however long that takes.
 *
 * @throws {VedetteError} if the standby has stopped, or the feeder does not report
 */
export async function waitForFeeder(
  ctx: Context,
  isDone: (progress: StandbyProgress) => boolean,
): Promise<void> {
  const { clock, runtime, topology } = ctx;
  const action = `waiting for the standby ${topology.name}`;
  const now = clock.monotonic();
  const last = { at: 0, heardAt: now, workingAt: now, reportedAt: now };
  const check = async (): Promise<boolean> => {
    const [progress, time] = [await runtime.store.read(STANDBY_PROGRESS_RECORD), clock.monotonic()];
    if (progress !== null && isDone(progress)) return true;
    const isNew = progress !== null && progress.at !== last.at;
    if (isNew) Object.assign(last, { at: progress.at, heardAt: time });
    if (time - last.heardAt > FEEDER_TIMEOUT_MS)
      throw new VedetteError(`${action}: no supervisor is feeding it`, {
        code: "TIMEOUT",
        next: advise`run ${vedette`status`} and ${vedette`logs supervisor`}`,
      });
    if (progress?.problem == null) last.workingAt = time;
    else if (isNew && time - last.workingAt > PROBLEM_GRACE_MS)
      throw new VedetteError(`${action}: ${progress.problem.message}; ${describeCompleteness(progress)}`, {
        next: STANDBY_PROBLEM_ADVICE[progress.problem.kind],
      });
    if (time - last.reportedAt < REPORT_INTERVAL_MS) return false;
    last.reportedAt = time;
    ctx.report(
      `${progress?.isReloading ? "loading the source's data" : "applying the archive"}; ${describeCompleteness(progress)}`,
    );
    return false;
  };
  await pollUntil(check, { timeoutMs: Infinity, intervalMs: 100 });
}

/** Waits for a new report in which the standby has the whole archive. Throws as `waitForFeeder` does. */
export function waitUntilCaughtUp(ctx: Context): Promise<void> {
  const since = ctx.clock.now();
  return waitForFeeder(ctx, ({ at, isCaughtUp, problem }) => at > since && isCaughtUp && problem === null);
}

/** A large data set takes longer, and `status` then reports the resync. */
const FIRST_SYNC_TIMEOUT_MS = 20_000;

/** Waits a limited time until the other nodes have copied the fed one. Redis 8 starts a full resync up to a second late. */
export async function waitForOtherNodes(ctx: Context): Promise<void> {
  const hasCopied = async (): Promise<boolean> =>
    (await readNodes(ctx)).every(({ replId, isLoading }) => isFedReplicationId(replId) && !isLoading);
  await pollUntil(hasCopied, { timeoutMs: FIRST_SYNC_TIMEOUT_MS, intervalMs: 100, stretches: true });
}

/** Ends the connections of a feeder that has been suspended; see `pointReplica`. */
const KILL_CLIENTS = ["CLIENT", "KILL", "TYPE", "normal"] as const;

/** Makes a node the master. Repeating it changes nothing. */
async function detachStandby(ctx: Context, step: StepOf<"detach-standby">): Promise<void> {
  await withNodeConnection(ctx, step.node, async (redis) => {
    await redis.call(...KILL_CLIENTS);
    await redis.call("REPLICAOF", "NO", "ONE");
    await redis.call("CONFIG", "REWRITE");
  });
  await attachReplicas(ctx, step, false);
}

async function attachReplicas(
  ctx: Context,
  { node, replicas }: StepOf<"detach-standby" | "resync-standby">,
  needsResync: boolean,
): Promise<void> {
  for (const id of replicas) {
    await withNodeConnection(ctx, id, async (redis) => {
      await redis.call(...KILL_CLIENTS);
      // The supervisor restores the priority once the replica is in sync.
      if (needsResync) await redis.call("CONFIG", "SET", "replica-priority", "0");
    });
    await pointReplica(ctx, id, requireNode(ctx.topology, node));
    await withNodeConnection(ctx, id, (redis) => redis.call("CONFIG", "REWRITE"));
  }
}
