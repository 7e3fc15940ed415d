import { nothingKept } from "../../cluster/key-fall.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { KeysKept } from "../../cluster/upkeep-seen.ts";
import { explain, untouched, UsageError, VedetteError } from "../../errors.ts";
import { keyspaceInfo } from "../../redis/info.ts";
import type { Records } from "../../runtimes/records.ts";
import { RESTORE, type RestoreRecord } from "../../runtimes/restore-record.ts";
import type { Lease } from "../../runtimes/cluster-store.ts";
import type { NodeId, RedisNode } from "../../topology/model.ts";
import { totalOf } from "../backup/manifest.ts";
import { requireNode, underLease, withNode, tellHistory, type Context } from "../context.ts";
import { look } from "../look.ts";
import { parseConf } from "../../topology/conf-lines.ts";
import { readBy } from "../plans/data-files.ts";
import {
  startReplicasInBatches,
  restoreEpoch,
  restoreTarget,
  stepsAside,
  stepsInstall,
} from "../plans/plan-restore.ts";
import { assertRehearsed } from "../rehearsal/rehearse.ts";
import { run } from "../run/runner.ts";
import type { Step } from "../steps.ts";
import { stepsFromHere } from "../up.ts";
import type { Verb } from "../verb.ts";
import { assertFits } from "./fit.ts";
import type { RestoreSource } from "./source.ts";
import { KEYS } from "../../runtimes/notes.ts";
import { askInfo } from "../../redis/client.ts";

export const RESUME_OR_ROLL_BACK =
  "vedette restore --resume goes on with it, vedette restore --rollback brings the old data back";

export interface RestoreResult {
  cluster: string;
  /** Id of the backup, or the path of the file. */
  what: string;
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

export const restoreVerb: Verb<RestoreRequest & { source: RestoreSource }, RestorePlan, RestoreResult> = {
  propose: async (ctx, { source, ...request }) => ({
    plan: await planRestore(ctx, source, request),
    question: { text: `Put it in the place of all data of ${ctx.topology.name}?`, answer: "yes" },
  }),
  run: (ctx, { source }, { record: shown }, signal) =>
    underLease(ctx, `restore ${shown.what}`, "restore", async (lease) => {
      await assertNoRestore(ctx, `restoring ${shown.what}`);
      // After a failover at the question a rollback would make the deposed master's data everybody's.
      const record = { ...shown, ...succession(await look(ctx), await ctx.runtime.records()) };
      return restoreLeased(ctx, lease, { record, source, signal });
    }),
};

/** Goes on with one that was cut short. */
export const resumeRestoreVerb: Verb<Omit<RestoreJob, "signal">, object, RestoreResult> = {
  propose: async () => ({ plan: {}, question: null }),
  run: async (ctx, job, _, signal) => {
    assertResumable(job.record);
    const goOn = (lease: Lease) => restoreLeased(ctx, lease, { ...job, signal });
    return underLeaseOf(ctx, job.record, `restore ${job.record.what}`, goOn);
  },
};

/** The plan of a restore: the steps, and what is in the way. Nothing is touched. */
export async function planRestore(
  ctx: Context,
  source: RestoreSource,
  { node: asked, parallel, keepExpired, ignoreCapacity = false }: RestoreRequest,
): Promise<RestorePlan> {
  const doing = `restoring ${source.what}`;
  await assertNoRestore(ctx, doing);
  if (asked !== null) assertRedis(ctx, asked, doing);
  await assertRehearsed(ctx);
  const [snapshot, records] = [await look(ctx), await ctx.runtime.records()];
  await assertFits(ctx, snapshot, source.size, doing, { ignoreCapacity });
  const node = restoreTarget(ctx.topology, snapshot, records, asked);
  const record: RestoreRecord = {
    schema: 1,
    what: source.what,
    place: source.place,
    phase: "aside",
    stamp: ctx.clock.now(),
    kept: await keptIn(ctx),
    master: node.id,
    ...succession(snapshot, records),
    keys: source.keys,
    expires: source.expires,
    parallel,
    keepExpired,
    force: (source.ignoredProblems ?? []).length > 0,
  };
  const droppedNodes = await ctx.runtime.droppedNodes();
  const steps = [
    ...stepsAside(ctx.topology, snapshot, droppedNodes, record.stamp),
    ...stepsInstall(ctx.topology, node, { version: source.serverVersion, rdb: source.rdb }, record),
  ];
  return { record, steps };
}

function succession(snapshot: Snapshot, records: Records): Pick<RestoreRecord, "previous" | "epoch"> {
  const previous = snapshot.master?.node ?? records.positions?.master ?? null;
  return { previous, epoch: restoreEpoch(snapshot, records) };
}

export function assertRedis({ topology }: Context, node: NodeId, doing: string): void {
  if (requireNode(topology, node).kind === "redis") return;
  const next = `name one of ${topology.redis.nodes.map(({ id }) => id).join(", ")}`;
  throw new UsageError(`${doing}: ${node} is a Sentinel, and has no data`, { next });
}

/** From the settings that the nodes last ran with: the topology's may have changed since. */
async function keptIn({ topology, runtime }: Context): Promise<Record<NodeId, string>> {
  const confs = await Promise.all(
    topology.redis.nodes.map(async (node) => ({ node, conf: await runtime.data.configuration(node) })),
  );
  return Object.fromEntries(
    confs.flatMap(({ node, conf }) => (conf === null ? [] : [[node.id, readBy(parseConf(conf))]])),
  );
}

/** One restore at a time, from its beginning to its commit: the data that is aside belongs to it. */
export async function assertNoRestore({ runtime }: Context, doing: string): Promise<void> {
  const unfinished = await runtime.store.read(RESTORE);
  if (unfinished === null) return;
  const { what, phase } = unfinished;
  const next =
    phase === "done"
      ? "vedette restore --commit deletes the old data, vedette restore --rollback brings it back"
      : RESUME_OR_ROLL_BACK;
  const how = phase === "done" ? "is not committed yet" : "was cut short";
  throw untouched(`${doing}: the restore of ${what} ${how}`, next);
}

/** Throws for one that somebody has begun to roll back: what lies in its place may be old or new. */
export function assertResumable({ phase, what }: RestoreRecord): void {
  if (phase !== "back") return;
  throw new VedetteError(`going on with the restore of ${what}: it was being rolled back`, {
    next: "vedette restore --rollback",
  });
}

/** Whether a restore needs its source again to go on. */
export function needsSource({ phase }: RestoreRecord): boolean {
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
export function underLeaseOf<T>(
  ctx: Context,
  shown: RestoreRecord,
  operation: string,
  work: (lease: Lease) => Promise<T>,
): Promise<T> {
  return underLease(ctx, operation, "restore", async (lease) => {
    const now = await ctx.runtime.store.read(RESTORE);
    if (now?.stamp === shown.stamp && now.phase === shown.phase) return work(lease);
    const since = now?.stamp === shown.stamp ? "gone on with" : "ended";
    throw untouched(
      `${operation}: another command has ${since} this restore meanwhile`,
      "vedette status shows where it stands",
    );
  });
}

/**
 * Puts data in the place of all that the cluster holds, which is kept aside; or goes on with that from the phase that was
 * written down. Cut short anywhere, it can be taken up again or rolled back.
 */
export async function restoreLeased(ctx: Context, lease: Lease, job: RestoreJob): Promise<RestoreResult> {
  const { record } = job;
  const begun = ctx.clock.monotonic();
  const node = nodeOf(ctx, record.master);
  try {
    await install(ctx, lease, job);
    await startWith(ctx, lease, node, record, job.signal);
  } catch (error) {
    throw withWays(error);
  }
  const keys = keyspaceInfo(await withNode(ctx, node, (redis) => askInfo(redis, "keyspace")));
  await ctx.runtime.store.write(RESTORE, { ...record, phase: "done" });
  await ctx.runtime.store.write(KEYS, expectedAfter(record, ctx.clock.now()));
  const ms = Math.round(ctx.clock.monotonic() - begun);
  await remember(ctx, record, `${record.what}: ${totalOf(keys)} keys`, ms);
  const { what, epoch, keys: expected } = record;
  const told = { cluster: ctx.topology.name, what, master: node.id, keys, expected, epoch, ms };
  return { ...told, problems: missingKeys(record, keys) };
}

/** Should they go again before the next backup, this one still has them. */
function expectedAfter({ what: id, place, keys, expires }: RestoreRecord, now: number): KeysKept {
  const isBackup = place !== null && id.startsWith("dump-");
  return isBackup ? { ...nothingKept(now), id, place, keys, expires } : nothingKept(now);
}

/** The error with the ways to go on: whatever went wrong, nothing is lost. */
function withWays(error: unknown): VedetteError {
  const first = error instanceof VedetteError && error.next !== null ? `${error.next}; then ` : "";
  return new VedetteError(explain(error), { cause: error, next: `${first}${RESUME_OR_ROLL_BACK}` });
}

/** Up to the phase `start`: the new data is whole, and no node runs. */
async function install(ctx: Context, lease: Lease, { source, record, signal }: RestoreJob): Promise<void> {
  const { runtime, topology } = ctx;
  const operation = `restore ${record.what}`;
  const before = () => signal.throwIfAborted();
  if (!needsSource(record)) return;
  if (source === null) throw new VedetteError(`${operation}: its data is not here`);
  if (record.phase === "aside") {
    await runtime.store.write(RESTORE, record);
    const droppedNodes = await runtime.droppedNodes();
    const aside = stepsAside(topology, await look(ctx), droppedNodes, record.stamp);
    await run(ctx, operation, lease, aside, before);
    await runtime.store.write(RESTORE, { ...record, phase: "install" });
  }
  const data = { version: source.serverVersion, rdb: source.rdb };
  const stamp = Math.max(ctx.clock.now(), record.stamp + 1); // beside the old data
  const steps = stepsInstall(topology, nodeOf(ctx, record.master), data, { ...record, stamp });
  await run(ctx, operation, lease, steps, before);
  await runtime.store.write(RESTORE, { ...record, phase: "start" });
}

/** Starts the cluster with `node` as its master, which everybody was told. */
export async function startWith(
  ctx: Context,
  lease: Lease,
  node: RedisNode,
  { what, parallel }: Pick<RestoreRecord, "what" | "parallel">,
  signal?: AbortSignal,
): Promise<void> {
  const steps = await stepsFromHere(ctx, { force: null, steward: true });
  const replicas = ctx.topology.redis.nodes.filter((each) => each !== node).map(({ id }) => id);
  const inOrder = startReplicasInBatches(steps, replicas, parallel);
  await run(ctx, `restore ${what}`, lease, inOrder, () => signal?.throwIfAborted());
}

/** Why what the master holds is not what was restored; keys with a lifetime may be gone by now. */
export function missingKeys(
  { keys, expires }: Pick<RestoreRecord, "keys" | "expires">,
  found: Record<string, number>,
): string[] {
  return Object.entries(keys).flatMap(([db, wanted]) => {
    const [mortal, count] = [expires[db] ?? 0, found[db] ?? 0];
    return count >= wanted - mortal ? [] : [`${db}: ${count} keys, and the backup has ${wanted}`];
  });
}

/** A node that the topology has dropped since is replaced by the first one. */
export function nodeOf({ topology }: Context, id: NodeId): RedisNode {
  return topology.redis.nodes.find((each) => each.id === id) ?? topology.redis.nodes[0];
}

export async function remember(
  ctx: Context,
  { previous, master, epoch }: RestoreRecord,
  cause: string,
  total: number,
): Promise<void> {
  await tellHistory(ctx, {
    kind: "restore",
    from: previous,
    to: master,
    epoch,
    cause,
    durationsMs: { total },
    by: "vedette restore",
  });
}
