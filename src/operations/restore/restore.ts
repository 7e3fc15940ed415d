import { createEmptyKeyBaseline } from "../../cluster/key-fall.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { KeyCountBaseline } from "../../cluster/upkeep-seen.ts";
import { describeError, createRefusalError, UsageError, VedetteError } from "../../errors.ts";
import { getKeyspaceInfo } from "../../redis/info.ts";
import type { NodeRecords } from "../../runtimes/records.ts";
import { RESTORE_RECORD, type RestoreRecord } from "../../runtimes/restore-record.ts";
import type { Lease } from "../../runtimes/cluster-store.ts";
import type { NodeId, RedisNode } from "../../topology/model.ts";
import { sumKeyCounts } from "../backup/manifest.ts";
import { requireNode, withLease, withNode, appendHistory, type Context } from "../context.ts";
import { observeCluster } from "../look.ts";
import { parseRedisConf } from "../../topology/conf-lines.ts";
import { getStartupDataPath } from "../plans/data-files.ts";
import {
  batchReplicaStarts,
  computeRestoreEpoch,
  selectRestoreTarget,
  planMoveDataAside,
  planInstallRestoredData,
} from "../plans/plan-restore.ts";
import { assertConfigDryRunPasses } from "../rehearsal/rehearse.ts";
import { runSteps } from "../run/runner.ts";
import type { Step } from "../steps.ts";
import { getStartupSteps } from "../up.ts";
import type { Operation } from "../verb.ts";
import { assertDataSetFits } from "./fit.ts";
import type { RestoreSource } from "./source.ts";
import { KEY_COUNTS_RECORD } from "../../runtimes/notes.ts";
import { queryInfo } from "../../redis/client.ts";

export const RESUME_OR_ROLL_BACK_HINT =
  "vedette restore --resume goes on with it, vedette restore --rollback brings the old data back";

export interface RestoreResult {
  cluster: string;
  /** Id of the backup, or the path of the file. */
  source: string;
  master: NodeId;
  /** Per database, as the master counted them afterwards. */
  keys: Record<string, number>;
  expected: Record<string, number>;
  /** The gaps in the restored data; empty when all is there. */
  problems: string[];
  epoch: number;
  ms: number;
}

/** The options that a person may choose. */
export interface RestoreRequest {
  /** The node that gets the data and is master then; null: the one that is. */
  node: NodeId | null;
  /** How many replicas copy the data at a time; null: all. */
  parallel: number | null;
  /** The source was made so; it is noted for whoever has to make it again. */
  keepExpired: boolean;
  /** Turns the refusal for too little free memory or disk space into a warning. */
  ignoreCapacity?: boolean;
}

export interface RestorePlan {
  record: RestoreRecord;
  steps: Step[];
}

export const restoreOperation: Operation<
  RestoreRequest & { source: RestoreSource },
  RestorePlan,
  RestoreResult
> = {
  propose: async (ctx, { source, ...request }) => ({
    plan: await planRestore(ctx, source, request),
    question: { text: `Put it in the place of all data of ${ctx.topology.name}?`, answer: "yes" },
  }),
  run: (ctx, { source }, { record: confirmed }, signal) =>
    withLease(ctx, `restore ${confirmed.what}`, "restore", async (lease) => {
      await assertNoPendingRestore(ctx, `restoring ${confirmed.what}`);
      // After a failover at the question a rollback would make the deposed master's data everybody's.
      const record = {
        ...confirmed,
        ...getPreviousMasterAndEpoch(await observeCluster(ctx), await ctx.runtime.readRecords()),
      };
      return executeRestore(ctx, lease, { record, source, signal });
    }),
};

/** Goes on with one that was cut short. */
export const resumeRestoreOperation: Operation<Omit<RestoreJob, "signal">, object, RestoreResult> = {
  propose: async () => ({ plan: {}, question: null }),
  run: async (ctx, job, _, signal) => {
    assertRestoreResumable(job.record);
    const resume = (lease: Lease) => executeRestore(ctx, lease, { ...job, signal });
    return withRestoreLease(ctx, job.record, `restore ${job.record.what}`, resume);
  },
};

/** The plan of a restore: the steps, and what is in the way. Nothing is touched. */
export async function planRestore(
  ctx: Context,
  source: RestoreSource,
  { node: requestedNode, parallel, keepExpired, ignoreCapacity = false }: RestoreRequest,
): Promise<RestorePlan> {
  const action = `restoring ${source.source}`;
  await assertNoPendingRestore(ctx, action);
  if (requestedNode !== null) assertDataNode(ctx, requestedNode, action);
  await assertConfigDryRunPasses(ctx);
  const [snapshot, records] = [await observeCluster(ctx), await ctx.runtime.readRecords()];
  await assertDataSetFits(ctx, snapshot, source.size, action, { ignoreCapacity });
  const node = selectRestoreTarget(ctx.topology, snapshot, records, requestedNode);
  const record: RestoreRecord = {
    schema: 1,
    what: source.source,
    place: source.storeLocation,
    phase: "aside",
    stamp: ctx.clock.now(),
    kept: await readCurrentDataPaths(ctx),
    master: node.id,
    ...getPreviousMasterAndEpoch(snapshot, records),
    keys: source.keys,
    expires: source.expires,
    parallel,
    keepExpired,
    force: (source.ignoredProblems ?? []).length > 0,
  };
  const droppedNodes = await ctx.runtime.listOrphanedNodes();
  const steps = [
    ...planMoveDataAside(ctx.topology, snapshot, droppedNodes, record.stamp),
    ...planInstallRestoredData(
      ctx.topology,
      node,
      { version: source.serverVersion, rdb: source.rdb },
      record,
    ),
  ];
  return { record, steps };
}

function getPreviousMasterAndEpoch(
  snapshot: Snapshot,
  records: NodeRecords,
): Pick<RestoreRecord, "previous" | "epoch"> {
  const previous = snapshot.master?.node ?? records.positions?.master ?? null;
  return { previous, epoch: computeRestoreEpoch(snapshot, records) };
}

export function assertDataNode({ topology }: Context, node: NodeId, action: string): void {
  if (requireNode(topology, node).kind === "redis") return;
  const next = `name one of ${topology.redis.nodes.map(({ id }) => id).join(", ")}`;
  throw new UsageError(`${action}: ${node} is a Sentinel, and has no data`, { next });
}

/** From the settings that the nodes last ran with: the topology's may have changed since. */
async function readCurrentDataPaths({ topology, runtime }: Context): Promise<Record<NodeId, string>> {
  const confs = await Promise.all(
    topology.redis.nodes.map(async (node) => ({ node, conf: await runtime.data.readConfig(node) })),
  );
  return Object.fromEntries(
    confs.flatMap(({ node, conf }) =>
      conf === null ? [] : [[node.id, getStartupDataPath(parseRedisConf(conf))]],
    ),
  );
}

/** One restore at a time, from its beginning to its commit: the data that is aside belongs to it. */
export async function assertNoPendingRestore({ runtime }: Context, action: string): Promise<void> {
  const unfinished = await runtime.store.read(RESTORE_RECORD);
  if (unfinished === null) return;
  const { what, phase } = unfinished;
  const next =
    phase === "done"
      ? "vedette restore --commit deletes the old data, vedette restore --rollback brings it back"
      : RESUME_OR_ROLL_BACK_HINT;
  const stateText = phase === "done" ? "is not committed yet" : "was cut short";
  throw createRefusalError(`${action}: the restore of ${what} ${stateText}`, next);
}

/** Throws for one that somebody has begun to roll back: what lies in its place may be old or new. */
export function assertRestoreResumable({ phase, what }: RestoreRecord): void {
  if (phase !== "back") return;
  throw new VedetteError(`going on with the restore of ${what}: it was being rolled back`, {
    next: "vedette restore --rollback",
  });
}

/** Whether a restore needs its source again to go on. */
export function needsRestoreSource({ phase }: RestoreRecord): boolean {
  return phase === "aside" || phase === "install";
}

export interface RestoreJob {
  record: RestoreRecord;
  /** May be null when `needsSource` says so. */
  source: RestoreSource | null;
  /** Ends it between two steps. */
  signal: AbortSignal;
}

/** Works on a restore that was read before the lease was had. Throws if somebody else has gone on with it, or ended it, in between. */
export function withRestoreLease<T>(
  ctx: Context,
  confirmed: RestoreRecord,
  operation: string,
  work: (lease: Lease) => Promise<T>,
): Promise<T> {
  return withLease(ctx, operation, "restore", async (lease) => {
    const current = await ctx.runtime.store.read(RESTORE_RECORD);
    if (current?.stamp === confirmed.stamp && current.phase === confirmed.phase) return work(lease);
    const changeText = current?.stamp === confirmed.stamp ? "gone on with" : "ended";
    throw createRefusalError(
      `${operation}: another command has ${changeText} this restore meanwhile`,
      "vedette status shows where it stands",
    );
  });
}

/**
 * Puts data in the place of all that the cluster holds, which is kept aside; or goes on with that from the phase that was
 * written down. Cut short anywhere, it can be taken up again or rolled back.
 */
export async function executeRestore(ctx: Context, lease: Lease, job: RestoreJob): Promise<RestoreResult> {
  const { record } = job;
  const startedAt = ctx.clock.monotonic();
  const node = getNodeOrFirst(ctx, record.master);
  try {
    await installRestoredData(ctx, lease, job);
    await startRestoredCluster(ctx, lease, node, record, job.signal);
  } catch (error) {
    throw withRecoveryHint(error);
  }
  const keys = getKeyspaceInfo(await withNode(ctx, node, (redis) => queryInfo(redis, "keyspace")));
  await ctx.runtime.store.write(RESTORE_RECORD, { ...record, phase: "done" });
  await ctx.runtime.store.write(KEY_COUNTS_RECORD, buildKeyCountBaseline(record, ctx.clock.now()));
  const ms = Math.round(ctx.clock.monotonic() - startedAt);
  await appendRestoreHistory(ctx, record, `${record.what}: ${sumKeyCounts(keys)} keys`, ms);
  const { what, epoch, keys: expected } = record;
  const summary = { cluster: ctx.topology.name, source: what, master: node.id, keys, expected, epoch, ms };
  return { ...summary, problems: findMissingRestoredKeys(record, keys) };
}

/** Should they go again before the next backup, this one still has them. */
function buildKeyCountBaseline(
  { what: id, place, keys, expires }: RestoreRecord,
  now: number,
): KeyCountBaseline {
  const isBackup = place !== null && id.startsWith("dump-");
  return isBackup
    ? { ...createEmptyKeyBaseline(now), id, place, keys, expires }
    : createEmptyKeyBaseline(now);
}

/** The error with the ways to go on: whatever went wrong, nothing is lost. */
function withRecoveryHint(error: unknown): VedetteError {
  const originalHint = error instanceof VedetteError && error.next !== null ? `${error.next}; then ` : "";
  return new VedetteError(describeError(error), {
    cause: error,
    next: `${originalHint}${RESUME_OR_ROLL_BACK_HINT}`,
  });
}

/** Up to the phase `start`: the new data is whole, and no node runs. */
async function installRestoredData(
  ctx: Context,
  lease: Lease,
  { source, record, signal }: RestoreJob,
): Promise<void> {
  const { runtime, topology } = ctx;
  const operation = `restore ${record.what}`;
  const checkAborted = () => signal.throwIfAborted();
  if (!needsRestoreSource(record)) return;
  if (source === null) throw new VedetteError(`${operation}: its data is not here`);
  if (record.phase === "aside") {
    await runtime.store.write(RESTORE_RECORD, record);
    const droppedNodes = await runtime.listOrphanedNodes();
    const asideSteps = planMoveDataAside(topology, await observeCluster(ctx), droppedNodes, record.stamp);
    await runSteps(ctx, operation, lease, asideSteps, checkAborted);
    await runtime.store.write(RESTORE_RECORD, { ...record, phase: "install" });
  }
  const data = { version: source.serverVersion, rdb: source.rdb };
  const stamp = Math.max(ctx.clock.now(), record.stamp + 1); // beside the old data
  const steps = planInstallRestoredData(topology, getNodeOrFirst(ctx, record.master), data, {
    ...record,
    stamp,
  });
  await runSteps(ctx, operation, lease, steps, checkAborted);
  await runtime.store.write(RESTORE_RECORD, { ...record, phase: "start" });
}

/** Starts the cluster with `node` as its master, which everybody was told. */
export async function startRestoredCluster(
  ctx: Context,
  lease: Lease,
  node: RedisNode,
  { what, parallel }: Pick<RestoreRecord, "what" | "parallel">,
  signal?: AbortSignal,
): Promise<void> {
  const steps = await getStartupSteps(ctx, { force: null, steward: true });
  const replicas = ctx.topology.redis.nodes.filter((each) => each !== node).map(({ id }) => id);
  const batchedSteps = batchReplicaStarts(steps, replicas, parallel);
  await runSteps(ctx, `restore ${what}`, lease, batchedSteps, () => signal?.throwIfAborted());
}

/** Why what the master holds is not what was restored; keys with a lifetime may be gone by now. */
export function findMissingRestoredKeys(
  { keys, expires }: Pick<RestoreRecord, "keys" | "expires">,
  actual: Record<string, number>,
): string[] {
  return Object.entries(keys).flatMap(([db, expectedCount]) => {
    const [volatileCount, count] = [expires[db] ?? 0, actual[db] ?? 0];
    return count >= expectedCount - volatileCount
      ? []
      : [`${db}: ${count} keys, and the backup has ${expectedCount}`];
  });
}

/** A node that the topology has dropped since is replaced by the first one. */
export function getNodeOrFirst({ topology }: Context, id: NodeId): RedisNode {
  return topology.redis.nodes.find((each) => each.id === id) ?? topology.redis.nodes[0];
}

export async function appendRestoreHistory(
  ctx: Context,
  { previous, master, epoch }: RestoreRecord,
  cause: string,
  total: number,
): Promise<void> {
  await appendHistory(ctx, {
    kind: "restore",
    from: previous,
    to: master,
    epoch,
    cause,
    durationsMs: { total },
    by: "vedette restore",
  });
}
