import { pollLastValue } from "../../base/clock.ts";
import { createRefusalError, describeError, VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { formatUtcTime } from "../../base/units.ts";
import { describeCompleteness, describeDifferingCredentials } from "../../cluster/checks/standby-checks.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { SourceArchiveEnd, StandbyRecord } from "../../cluster/standby/standby-status.ts";
import { getBackupStoreLocation, type NodeId } from "../../config/topology.ts";
import { appendHistory, withLease, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import type { Operation } from "../../engine/operation.ts";
import { assertHostsAvailable } from "../../engine/preconditions.ts";
import { runSteps } from "../../engine/step-runner.ts";
import type { Step } from "../../engine/steps.ts";
import type { Lease } from "../../state/cluster-store.ts";
import { STANDBY_PROGRESS_RECORD, STANDBY_RECORD } from "../../state/standby-records.ts";
import { withArchiveLock } from "../../data/archive/write/archive-run.ts";
import { HEARTBEAT_INTERVAL_MS, readStoreHeartbeat } from "../../data/catalog/store-heartbeat.ts";
import { computeRestoreEpoch } from "../restore/plan-restore.ts";
import { toArchiveEnd } from "./plan-position.ts";
import {
  assertHasMemory,
  describeLiveSource,
  hasAppliedArchive,
  planLatePromotion,
  planPromotion,
  selectPromotedNode,
  selectResumedPhase,
  type Promotion,
} from "./plan-promotion.ts";
import { openSourceStore, SourceArchive } from "./source-archive.ts";
import { standbyExecutors, waitForFeeder } from "./standby-executors.ts";
import type { TakeoverClaim } from "../../cluster/recovery/takeover-status.ts";
import { announceClaim, claimDataSet } from "../../data/archive/takeover/take-over.ts";
import { readTakeovers, selectRunningSuccessors } from "../../data/archive/takeover/takeover-store.ts";

/** The result of `vedette promote`. */
export interface PromotionResult {
  /** The full name of the cluster that the standby has followed. */
  source: string;
  /** The node that became master. */
  master: NodeId;
  /** The cluster has all writes that the source made before this time. Null if the node's position in the archive was unknown. */
  completeUntil: string | null;
  /** The second of the source's last write that the cluster has. Null if that is unknown, or the archive chain had no write. */
  lastWriteAt: string | null;
  /** Why the source cannot learn that it was replaced. Null if the store has the takeover record. */
  fenceProblem: string | null;
  /** Some of the hashes that have lost a field through a defect of Redis before 8.12, as in `"cart:1" in db0`. */
  damagedKeys: string[];
}

interface PromotionRequest {
  force: boolean;
}

/** Turns a standby into an ordinary cluster, or completes an interrupted promotion. */
export const promoteOperation: Operation<PromotionRequest, { source: string }, PromotionResult> = {
  propose: async (ctx, request) => {
    const { name } = ctx.topology;
    const { source, phase } = await requireRecord(ctx);
    if (phase !== "following") return { plan: { source }, question: null };
    await assertHostsAvailable(ctx, `promoting ${name}`);
    const snapshot = await observeCluster(ctx);
    if (snapshot.nodes.every(({ pid }) => pid === null))
      throw createRefusalError(
        `promoting ${name}: the standby is not running`,
        advise`run ${vedette`up`} first`,
      );
    const progress = snapshot.standby?.progress ?? null;
    // The operator can fix this while the archive falls silent.
    const fed = snapshot.nodes.find(({ node, state }) => node === progress?.fedNode && state === "up");
    if (fed !== undefined) assertHasMemory(ctx.topology, fed, progress);
    const state = (await inspectSource(ctx, source, request)).warning ?? describeCompleteness(progress);
    const text = `${name} will stop following ${source}, and accept writes; ${state}. Promote ${name}?`;
    return { plan: { source }, question: { text, answer: "yes" } };
  },
  run: (ctx, request, _, signal) =>
    withLease(ctx, "promote", "change", async (lease) => {
      const last = await requireRecord(ctx);
      if (last.phase === "promoted" && last.promotion !== undefined)
        return toResult(ctx, last.source, last.promotion, await announceClaim(ctx, await claim(ctx, last)));
      await assertHostsAvailable(ctx, `promoting ${ctx.topology.name}`);
      const stored =
        last.phase === "starting"
          ? { ...last, phase: selectResumedPhase(last, await ctx.runtime.nodeRecords.read()) }
          : last;
      if (stored.phase !== "starting") await startMissingProcesses(ctx, lease);
      if (stored.phase === "following") await applyRestOfArchive(ctx, lease, stored, request);
      const record = await stopFeeder(ctx, stored, request, signal);
      const [snapshot, onDisk] = await Promise.all([observeCluster(ctx), ctx.runtime.nodeRecords.read()]);
      const steps = planPromotion(ctx.topology, record, { snapshot, onDisk });
      // The record precedes the first write, in case this command is killed.
      const fenceProblem = await announceClaim(ctx, await claim(ctx, record, snapshot));
      const beforeStep = async (step: Step): Promise<void> => {
        if (step.do === "start-supervisor") await announce(ctx, record.source, record.promotion);
      };
      await runSteps(ctx, "promote", lease, steps, { executors: standbyExecutors, beforeStep });
      return toResult(ctx, record.source, record.promotion, fenceProblem);
    }),
};

/** Claims the source's data. Each repetition renews the claim, so that it also fences a source which has stopped only since. */
async function claim(
  ctx: Context,
  { source, promotion }: StandbyRecord,
  snapshot?: Snapshot,
): Promise<TakeoverClaim> {
  const [location, continuedFrom] = [getBackupStoreLocation(ctx.topology), promotion?.completeUntil ?? null];
  return claimDataSet(ctx, snapshot ?? (await observeCluster(ctx)), { source, location, continuedFrom });
}

/** Completes a promotion on the Linux hosts that were excluded from it. The caller must start their nodes. */
export async function promoteReturnedHosts(ctx: Context): Promise<void> {
  const plan = async (): Promise<Step[]> => {
    const record = await ctx.runtime.store.read(STANDBY_RECORD);
    if (record?.phase !== "promoted") return [];
    const [snapshot, onDisk] = await Promise.all([observeCluster(ctx), ctx.runtime.nodeRecords.read()]);
    return planLatePromotion(ctx.topology, record, { snapshot, onDisk });
  };
  // Usually no lease is needed. A hung supervisor may hold it until `up` has killed that supervisor.
  if ((await plan()).length === 0) return;
  await withLease(ctx, "up", "change", async (lease) =>
    runSteps(ctx, "up", lease, await plan(), { executors: standbyExecutors, isPartial: true }),
  );
}

async function requireRecord({ topology, runtime }: Context): Promise<StandbyRecord> {
  const record = await runtime.store.read(STANDBY_RECORD);
  if (record !== null && record.phase !== "converting") return record;
  throw createRefusalError(
    `promoting ${topology.name}: the cluster is not a standby`,
    topology.standby === null
      ? advise`to move the master role within a cluster, run ${vedette`switchover`}`
      : advise`run ${vedette`up`} to start it as one`,
  );
}

/**
 * Reads the end of the source's archive, which is null if the store fails.
 *
 * @throws {VedetteError} without `force`, unless the source is known to have stopped
 */
async function inspectSource(
  ctx: Context,
  source: string,
  { force }: PromotionRequest,
): Promise<{ end: SourceArchiveEnd | null; warning: string | null }> {
  const { topology, runtime, clock } = ctx;
  const read = async (): Promise<{ end: SourceArchiveEnd; warning: string | null }> => {
    const store = await openSourceStore(ctx);
    const latest = await new SourceArchive(store, source, new AbortController().signal).refresh(true);
    const heartbeat = Date.parse((await readStoreHeartbeat(store, latest.origin?.id ?? "")) ?? "") || null;
    const options = { now: clock.now(), defaultIntervalMs: topology.backup.archiveIntervalMs };
    const end = toArchiveEnd(latest, await runtime.store.read(STANDBY_PROGRESS_RECORD), options);
    const reason = describeLiveSource(end, { at: heartbeat, intervalMs: HEARTBEAT_INTERVAL_MS }, options.now);
    const ownId = (await runtime.stateDirectory.getOrigin())?.id;
    const others = (await readTakeovers(store, source)).takeovers.filter(
      ({ successorId }) => successorId !== ownId,
    );
    const [rival] = await selectRunningSuccessors(store, others, options.now);
    const taken =
      rival && `has been taken over by ${rival.successor} (on ${rival.successorHost}), which accepts writes`;
    const problem = reason ?? taken ?? null;
    return { end, warning: problem && `${source} ${problem}` };
  };
  const { end, warning } = await read().catch((error: unknown) => ({
    end: null,
    warning: `it is unknown whether ${source} still runs, and what its archive has: ${describeError(error)}`,
  }));
  if (warning === null || force) return { end, warning };
  throw createRefusalError(
    `promoting ${topology.name}: ${warning}`,
    advise`stop that site with ${vedette`down`} there, or make sure that it is lost, and try again; ${vedette`promote --force`} does not wait, and loses the writes that the standby lacks`,
  );
}

/** Starts the nodes that are down, as after a reboot in the middle of a promotion, and the supervisor, which runs the feeder. */
async function startMissingProcesses(ctx: Context, lease: Lease): Promise<void> {
  const stopped = (await ctx.runtime.nodes.inspect())
    .filter(
      ({ node, state }) => state === "stopped" && ctx.topology.redis.nodes.some(({ id }) => id === node),
    )
    .map(({ node }) => node);
  const steps: Step[] = [
    { do: "set-desired-state", nodes: stopped, up: true },
    ...stopped.map((node): Step => ({ do: "start", node, force: false })),
    { do: "start-supervisor" },
  ];
  if (stopped.length > 0 || !(await ctx.runtime.supervisor.getStatus()).running)
    await runSteps(ctx, "promote", lease, steps, { isPartial: true });
}

/** Waits until a node has the whole archive, unless `force` gives up the rest. */
async function applyRestOfArchive(
  ctx: Context,
  lease: Lease,
  { source }: StandbyRecord,
  request: PromotionRequest,
): Promise<void> {
  const { end } = await inspectSource(ctx, source, request);
  if (end === null) return;
  try {
    await lease.whileWaiting(() => waitForFeeder(ctx, (progress) => hasAppliedArchive(progress, end)));
  } catch (error) {
    if (!(error instanceof VedetteError)) throw error;
    if (request.force) return ctx.report(`warning: ${error.message}`);
    throw createRefusalError(
      `${error.message}, but the archive ends at ${formatUtcTime(end.until)}`,
      advise`${error.remedy ?? ""}; or give up the later writes with ${vedette`promote --force`}`,
    );
  }
}

/** Ends the feeding, and returns the record with the node to promote. After a refusal, the standby follows its source again. */
async function stopFeeder(
  ctx: Context,
  stored: StandbyRecord,
  { force }: PromotionRequest,
  signal: AbortSignal,
): Promise<StandbyRecord & { promotion: Promotion }> {
  const { topology, runtime } = ctx;
  const { promotion: chosen } = stored;
  if (stored.phase === "starting" && chosen !== undefined) return { ...stored, promotion: chosen };
  const record: StandbyRecord = { ...stored, phase: "detaching" };
  const applied = (await runtime.store.read(STANDBY_PROGRESS_RECORD))?.completeUntil ?? Infinity;
  await runtime.store.write(STANDBY_RECORD, record);
  // The feeder releases the lock when it sees that phase.
  const snapshot = await withArchiveLock({ ...ctx, report: () => {} }, signal, () =>
    observeLoadedNodes(ctx, chosen),
  );
  const isUp = snapshot.nodes.some(({ node, state }) => node === chosen?.node && state === "up");
  if (chosen !== undefined && isUp) return { ...record, promotion: chosen };
  if (chosen !== undefined && !force)
    throw createRefusalError(
      `promoting ${topology.name}: ${chosen.node} is not running, and may have accepted writes since an earlier attempt made it master`,
      advise`bring it back, or promote another node with ${vedette`promote --force`}`,
    );
  try {
    const selected = selectPromotedNode(topology, snapshot);
    if (!force && (selected.completeUntil ?? 0) < applied)
      throw createRefusalError(
        `promoting ${topology.name}: the node that had the whole archive has failed`,
        advise`run ${vedette`promote`} again`,
      );
    const epoch = computeRestoreEpoch(snapshot, await runtime.nodeRecords.read());
    return { ...record, promotion: { ...selected, epoch } };
  } catch (error) {
    if (chosen === undefined) await runtime.store.write(STANDBY_RECORD, { ...stored, phase: "following" });
    throw error;
  }
}

/** How long a started node may take to reply, in ms. A node that makes progress with its data gets longer. */
const NODE_START_TIMEOUT_MS = 10_000;

/** Observes the cluster once the chosen node, or else any node, has loaded its data. */
function observeLoadedNodes(ctx: Context, chosen: Promotion | undefined): Promise<Snapshot> {
  let loaded = "";
  const observe = async (): Promise<Snapshot> => {
    const snapshot = await observeCluster(ctx);
    loaded = snapshot.nodes.map(({ progress }) => progress?.done).join();
    return snapshot;
  };
  const isReady = ({ nodes }: Snapshot): boolean =>
    nodes.some(({ node, state }) => state === "up" && node === (chosen?.node ?? node));
  return pollLastValue(observe, isReady, {
    timeoutMs: NODE_START_TIMEOUT_MS,
    intervalMs: 200,
    progress: () => loaded,
  });
}

/** Says that clients can connect, because the replicas may take minutes to follow. */
async function announce(
  ctx: Context,
  source: string,
  { node, epoch, completeUntil }: Promotion,
): Promise<void> {
  const time = completeUntil === null ? "an unknown time" : formatUtcTime(completeUntil);
  const cause = `promoted from a standby of ${source}, with its writes up to ${time}`;
  await appendHistory(ctx, { kind: "config", node, epoch, cause, by: "vedette promote" });
  ctx.report(`${node} is the master; waiting for its replicas`);
  const difference = describeDifferingCredentials(
    source,
    await ctx.runtime.store.read(STANDBY_PROGRESS_RECORD),
  );
  if (difference !== null)
    ctx.report(`warning: ${difference}; a client that uses one of these cannot connect`);
}

async function toResult(
  { runtime }: Context,
  source: string,
  { node, completeUntil, lastWriteAt }: Promotion,
  fenceProblem: string | null,
): Promise<PromotionResult> {
  const toText = (time: number | null): string | null =>
    time === null ? null : new Date(time).toISOString();
  return {
    source,
    master: node,
    completeUntil: toText(completeUntil),
    lastWriteAt: toText(lastWriteAt),
    fenceProblem,
    damagedKeys: (await runtime.store.read(STANDBY_PROGRESS_RECORD))?.damagedKeys ?? [],
  };
}
