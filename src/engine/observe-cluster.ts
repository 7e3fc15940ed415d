import { markObserverStarved } from "../cluster/checks/starvation-checks.ts";
import { isSlowedDown, isStarved, stretchTimeout } from "../base/cpu-starvation.ts";
import { listNodesWithAddressTaken } from "../cluster/advice/foreign-listeners.ts";
import { collectSnapshot } from "../cluster/status/collect-snapshot.ts";
import { needsDataChoice } from "../cluster/failover/data-choice.ts";
import { getActiveFailoverPause } from "../cluster/failover/failover-pause.ts";
import { LOADING_STATE } from "../cluster/status/redis-status.ts";
import type {
  FailoverPauseStatus,
  RedisStatus,
  ProcessAndStoredState,
  SentinelStatus,
  Snapshot,
} from "../cluster/snapshot.ts";
import type {
  UncommittedRestoreStatus,
  PasswordRotationStatus,
} from "../cluster/status/maintenance-status.ts";
import { describeMissingMaster } from "../cluster/cluster-view.ts";
import { describeError, VedetteError } from "../base/errors.ts";
import { advise, vedette } from "../base/remedy.ts";
import type { ConnectionPool } from "../redis/connection-pool.ts";
import { INCIDENTS_RECORD } from "../state/incident-record.ts";
import {
  APPLICATION_OVERLOAD_RECORD,
  AOF_ARCHIVE_POSITION_RECORD,
  ARCHIVE_SPACE_RECORD,
  BACKUP_INVENTORY_RECORD,
  AVAILABILITY_HEARTBEAT_RECORD,
  CERTIFICATE_RENEWAL_RECORD,
  CHANGED_SERVICES_RECORD,
  CHANGED_USER_SECRETS_RECORD,
  DISMISSED_FINDINGS_RECORD,
  KEY_COUNT_BASELINE_RECORD,
  CROWDED_NODES_RECORD,
  MASTER_ACTIVITY_RECORD,
  SAFETY_COPIES_RECORD,
  SCRIPT_PROBLEMS_RECORD,
  FAILOVER_PAUSE_RECORD,
  getScheduledRunRecord,
  CREDENTIALS_FAILURE_RECORD,
  RESTORE_TEST_RECORD,
  PASSWORD_SECRET_CHANGES_RECORD,
  FAILED_ALERT_DELIVERIES_RECORD,
  SWITCHOVER_SCHEDULE_RECORD,
} from "../state/state-records.ts";
import { EXTERNAL_MASTER_RECORD } from "../state/adoption-records.ts";
import { KEY_CENSUS_RECORD, MEMORY_GROWTH_RECORD } from "../state/memory-records.ts";
import { isRestoreComplete, RESTORE_RECORD } from "../state/restore-record.ts";
import { PASSWORD_ROTATION_RECORD } from "../state/rotation-record.ts";
import { STANDBY_PROGRESS_RECORD, STANDBY_RECORD } from "../state/standby-records.ts";
import type { ClusterNode } from "../config/topology.ts";
import {
  createObserveOptions,
  getQueryTimeoutMs,
  SLOW_QUERY_TIMEOUT_MS,
  requireNode,
  type Context,
  type ObservingContext,
} from "./context.ts";
import { addEarlierDivergence } from "./earlier-divergence.ts";
import { readLastWriteTime } from "./last-write-time.ts";
import { isAppendingToTruncatedAof } from "./truncated-aof.ts";
import { addNodeLogErrorsToSnapshot } from "./log-reasons.ts";
import { inspectAuxServices } from "../runtimes/interface/aux-service-host.ts";
import { inspectLocalNodes } from "../runtimes/interface/node-host.ts";
import { RUNTIME_TRAITS } from "../config/runtime-traits.ts";
import { listDamagedRecords, nullIfDamaged } from "./damaged-records.ts";
import { DamagedRecordError } from "../state/cluster-store.ts";
import { TAKEOVER_CHECK_RECORD, TAKEOVER_CLAIM_RECORD } from "../state/takeover-records.ts";

/** How long safe start normally fences a master (s). */
const NORMAL_FENCE_SECONDS = 3;

/**
 * Observes the entire cluster once and returns a snapshot. Nodes that are down do not cause an error. For a
 * foreign process on a node's address, only its owner is reported.
 * @param pool keeps connections for the next observation; connecting is half of an observation's cost
 */
export async function observeCluster(ctx: ObservingContext, pool = ctx.pool): Promise<Snapshot> {
  const observed = await addSuspensions(
    ctx,
    await addEarlierDivergence(ctx, await observeWithoutLogs(ctx, pool)),
  );
  const snapshot = needsDataChoice(observed) ? await addLastWriteTimes(ctx, observed) : observed;
  return addNodeLogErrorsToSnapshot(ctx.runtime, await addAofTruncation(ctx, snapshot));
}

/** Observes the cluster like `observeCluster`, but without reading the nodes' logs, which may be remote and slow. */
export function observeWithoutLogs(ctx: ObservingContext, pool = ctx.pool): Promise<Snapshot> {
  return observeAndConfirm(ctx, pool, (timeoutMs) => observeOnce(ctx, pool, timeoutMs));
}

/**
 * Observes only what a failover depends on: the servers' replies, this host's processes and the failover pause. It
 * waits for no other host's agent, so use it while clients are waiting.
 *
 * The snapshot is not fit for findings: it has no supervisor, operation or services, and other hosts count as unreachable.
 */
export function observeServers(ctx: ObservingContext, pool = ctx.pool): Promise<Snapshot> {
  return observeAndConfirm(ctx, pool, async (timeoutMs) => {
    const [processes, pause] = await Promise.all([
      inspectLocalNodes(ctx.runtime.nodes),
      readActivePause(ctx),
    ]);
    const supervisor = { running: false, pid: null, startedAt: null };
    const facts = { processes, pause, supervisor, operation: null, auxServices: [], addressMismatch: null };
    return collectSnapshot(
      ctx.topology,
      facts,
      createObserveOptions({ ...ctx, ...(pool && { pool }) }, timeoutMs),
    );
  });
}

/** Calls `observe`, and calls it again if the result may be an effect of timing. */
async function observeAndConfirm(
  ctx: ObservingContext,
  pool: ConnectionPool | undefined,
  observe: (timeoutMs?: number) => Promise<Snapshot>,
): Promise<Snapshot> {
  const first = await observe();
  const observed =
    ctx.idleTimeoutMs === undefined && shouldRetryObservation(first, pool)
      ? await observe(stretchTimeout(SLOW_QUERY_TIMEOUT_MS))
      : first;
  const snapshot = await addLoadProgress(ctx, isStarved() ? markObserverStarved(observed) : observed);
  // A node that started between the process inspection and its reply appears to be a foreign process, so
  // observe again to confirm.
  return listNodesWithAddressTaken(snapshot).length === 0
    ? snapshot
    : addForeignPortOwners(ctx, await observe());
}

/**
 * Returns the master that a majority of the Sentinels reports.
 * @param activity the current activity, used as the prefix of the error message
 * @throws {VedetteError} if there is no master
 */
export async function requireMaster(ctx: Context, activity: string): Promise<ClusterNode> {
  const snapshot = await observeCluster(ctx);
  const id = snapshot.master?.node ?? null;
  if (id !== null) return requireNode(ctx.topology, id);
  throw new VedetteError(
    `${activity}: cluster ${ctx.topology.name} has no master: ${describeMissingMaster(snapshot)}`,
    {
      next: advise`run ${vedette`status`} for details`,
    },
  );
}

/**
 * Returns true if the observation should be repeated with a longer timeout: a server timed out while this process was
 * waiting for a CPU, or no master is known and some running Sentinels did not reply.
 *
 * On a busy host this resolves within a second or two and should not fail a command. Callers with a pool
 * observe repeatedly and need no retry. Nodes that run with other addresses or TLS settings may never
 * reply, so they get no retry either.
 */
function shouldRetryObservation(
  { master, nodes, sentinels, addressMismatch }: Snapshot,
  pool: ConnectionPool | undefined,
): boolean {
  if (pool !== undefined || addressMismatch !== null) return false;
  if ([...nodes, ...sentinels].some(({ queryFailure }) => queryFailure === "timeout") && isSlowedDown())
    return true;
  return master === null && sentinels.some(({ pid, up }) => pid !== null && !up);
}

/**
 * Adds the runtime's progress information to nodes that are loading or unreachable, so that a node busy with
 * its data is not reported as hung.
 */
async function addLoadProgress(ctx: ObservingContext, snapshot: Snapshot): Promise<Snapshot> {
  const needsProgress = ({ state, pid, progress }: RedisStatus) =>
    pid !== null && progress === null && (state === "unreachable" || state === "loading");
  const { processMonitor } = ctx.runtime;
  if (processMonitor === null || !snapshot.nodes.some(needsProgress)) return snapshot;
  const addNodeProgress = async (status: RedisStatus): Promise<RedisStatus> => {
    const progress = needsProgress(status) ? await processMonitor.getProgress(status.node) : null;
    if (progress === null) return status;
    return progress.work === "load"
      ? { ...status, progress, ...LOADING_STATE, cause: undefined }
      : { ...status, progress };
  };
  return { ...snapshot, nodes: await Promise.all(snapshot.nodes.map(addNodeProgress)) };
}

/** Adds `isSuspended` to the servers that have timed out, which tells a frozen server from a slow one. */
async function addSuspensions({ runtime }: ObservingContext, snapshot: Snapshot): Promise<Snapshot> {
  const addSuspension = async <T extends RedisStatus | SentinelStatus>(status: T): Promise<T> => {
    if (status.queryFailure !== "timeout" || status.pid === null) return status;
    const usage = await runtime.processMonitor?.getUsage(status.node).catch(() => null);
    return usage?.isSuspended === true ? { ...status, isSuspended: true } : status;
  };
  const [nodes, sentinels] = await Promise.all([
    Promise.all(snapshot.nodes.map(addSuspension)),
    Promise.all(snapshot.sentinels.map(addSuspension)),
  ]);
  return { ...snapshot, nodes, sentinels };
}

/** Adds `lastWriteAt` to the data nodes whose files can be read, so that their data can be compared. */
export async function addLastWriteTimes(
  { topology, runtime: { data } }: ObservingContext,
  snapshot: Snapshot,
): Promise<Snapshot> {
  if (data === null) return snapshot;
  const addLastWriteTime = async (status: RedisStatus): Promise<RedisStatus> => {
    const node = topology.redis.nodes.find(({ id }) => id === status.node);
    if (node === undefined || status.isProcessUnknown === true) return status;
    const lastWriteAt = await readLastWriteTime(data, node).catch(() => null); // the time stays unknown
    return lastWriteAt === null ? status : { ...status, lastWriteAt };
  };
  return { ...snapshot, nodes: await Promise.all(snapshot.nodes.map(addLastWriteTime)) };
}

/** Adds `hasTruncatedAof` to the master if it stays fenced. */
async function addAofTruncation(ctx: ObservingContext, snapshot: Snapshot): Promise<Snapshot> {
  const master = snapshot.nodes.find(({ node }) => node === snapshot.master?.node);
  if (master?.fenced !== true || master.state !== "up" || master.isProcessUnknown === true) return snapshot;
  if ((master.uptimeSeconds ?? 0) <= NORMAL_FENCE_SECONDS) return snapshot;
  // After an error, the finding still reports the fence.
  if (!(await isAppendingToTruncatedAof(ctx, master.node).catch(() => false))) return snapshot;
  const nodes = snapshot.nodes.map((each) => (each === master ? { ...each, hasTruncatedAof: true } : each));
  return { ...snapshot, nodes };
}

async function addForeignPortOwners(ctx: ObservingContext, snapshot: Snapshot): Promise<Snapshot> {
  const addOwner = async <T extends RedisStatus | SentinelStatus>(status: T): Promise<T> => {
    if (status.foreignListener === null || status.isProcessUnknown === true) return status;
    const owner = await ctx.runtime.conflicts?.findPortOwner(status.node);
    const foreign = owner?.description ?? "another process";
    return {
      ...status,
      foreignListener: foreign,
      ...(owner?.kind !== undefined && { foreignListenerKind: owner.kind }),
      reason: `${status.host}:${status.port} is in use by ${foreign}`,
      cause: undefined,
    };
  };
  const [nodes, sentinels] = await Promise.all([
    Promise.all(snapshot.nodes.map(addOwner)),
    Promise.all(snapshot.sentinels.map(addOwner)),
  ]);
  return { ...snapshot, nodes, sentinels };
}

async function observeOnce(
  ctx: ObservingContext,
  pool: ConnectionPool | undefined,
  timeoutMs = getQueryTimeoutMs(ctx),
): Promise<Snapshot> {
  const facts = collectRuntimeFacts(ctx);
  // A report waits for a lost host's agent and servers at the same time. An observation that leads to an action
  // reads the facts first, so that the replies are never older than the process states and the lease.
  const canOverlap = ctx.idleTimeoutMs !== undefined && RUNTIME_TRAITS[ctx.topology.runtime].hasHostAgents;
  return collectSnapshot(
    ctx.topology,
    canOverlap ? facts : await facts,
    createObserveOptions({ ...ctx, ...(pool && { pool }) }, timeoutMs),
  );
}

async function collectRuntimeFacts(ctx: ObservingContext): Promise<ProcessAndStoredState> {
  const { runtime } = ctx;
  return awaitAllProperties({
    processes: runtime.nodes.inspect(),
    auxServices: inspectAuxServices(runtime.auxServices),
    supervisor: runtime.supervisor.getStatus(),
    operation: runtime.store.getOperation(),
    damagedRecords: listDamagedRecords(runtime.store),
    pause: readActivePause(ctx),
    addressMismatch:
      ctx.unapplied === undefined ? runtime.stateDirectory.describeAddressDrift() : Promise.resolve(null),
    unappliedChanges: Promise.resolve(ctx.unapplied ?? null),
    changedDefaultsAdvice: Promise.try(() => runtime.stateDirectory.adviseOnChangedDefaults()),
    restore: readRestoreStatus(ctx),
    rotation: readRotationStatus(ctx),
    passwordSecret: runtime.store.read(PASSWORD_SECRET_CHANGES_RECORD),
    changedUserSecrets: runtime.store.read(CHANGED_USER_SECRETS_RECORD),
    certificateRenewal: runtime.store.read(CERTIFICATE_RENEWAL_RECORD),
    changedServices: runtime.store.read(CHANGED_SERVICES_RECORD),
    overloads: runtime.store.read(APPLICATION_OVERLOAD_RECORD),
    masterActivity: runtime.store.read(MASTER_ACTIVITY_RECORD),
    crowdedNodes: runtime.store.read(CROWDED_NODES_RECORD),
    externalMaster: runtime.store.read(EXTERNAL_MASTER_RECORD).catch(nullIfDamaged),
    standbyRecord: runtime.store.read(STANDBY_RECORD).catch(nullIfDamaged),
    standbyProgress: runtime.store.read(STANDBY_PROGRESS_RECORD),
    takeoverCheck: runtime.store.read(TAKEOVER_CHECK_RECORD),
    takeoverClaim: runtime.store.read(TAKEOVER_CLAIM_RECORD),
    incidents: runtime.store.read(INCIDENTS_RECORD),
    switchoverSchedule: runtime.store.read(SWITCHOVER_SCHEDULE_RECORD).catch(nullIfDamaged),
    backup: runtime.store.read(getScheduledRunRecord("backup")),
    prune: runtime.store.read(getScheduledRunRecord("prune")),
    credentialsFailure: runtime.store.read(CREDENTIALS_FAILURE_RECORD),
    backupInventory: runtime.store.read(BACKUP_INVENTORY_RECORD),
    drill: runtime.store.read(getScheduledRunRecord("drill")),
    restoreTest: runtime.store.read(RESTORE_TEST_RECORD),
    archive: runtime.store.read(AOF_ARCHIVE_POSITION_RECORD),
    archiveLowSpaceNodes: runtime.store.read(ARCHIVE_SPACE_RECORD),
    safetyCopies: runtime.store.read(SAFETY_COPIES_RECORD),
    scriptProblems: runtime.store.read(SCRIPT_PROBLEMS_RECORD),
    keyBaseline: runtime.store.read(KEY_COUNT_BASELINE_RECORD),
    keyCensus: runtime.store.read(KEY_CENSUS_RECORD),
    memoryGrowth: runtime.store.read(MEMORY_GROWTH_RECORD),
    alertDeliveryFailures: runtime.store.read(FAILED_ALERT_DELIVERIES_RECORD),
    dismissed: runtime.store.read(DISMISSED_FINDINGS_RECORD).catch(nullIfDamaged),
    availabilityHeartbeat: runtime.store.read(AVAILABILITY_HEARTBEAT_RECORD),
  });
}

/** Returns the active failover pause. A damaged record counts as one, so that the supervisor does not act. */
export async function readActivePause({
  runtime,
  clock,
}: ObservingContext): Promise<FailoverPauseStatus | null> {
  try {
    return getActiveFailoverPause(await runtime.store.read(FAILOVER_PAUSE_RECORD), clock.now());
  } catch (error) {
    if (!(error instanceof DamagedRecordError)) throw error;
    const now = clock.now();
    return {
      by: "an unknown user",
      reason: "assumed, because its record is damaged",
      since: now,
      until: now,
    };
  }
}

/** Like `Promise.all`, but for an object of promises. */
async function awaitAllProperties<T extends Record<string, Promise<unknown>>>(
  promises: T,
): Promise<{ [K in keyof T]: Awaited<T[K]> }> {
  const entries = await Promise.all(
    Object.entries(promises).map(async ([name, promise]) => [name, await promise]),
  );
  return Object.fromEntries(entries) as { [K in keyof T]: Awaited<T[K]> };
}

async function readRestoreStatus({ runtime }: ObservingContext): Promise<UncommittedRestoreStatus | null> {
  try {
    const record = await runtime.store.read(RESTORE_RECORD);
    if (record === null) return null;
    const isRollingBack = record.phase === "rollback" || record.phase === "rollback-start";
    return {
      source: record.source,
      isComplete: isRestoreComplete(record),
      isRollingBack,
      isDeleting: record.phase === "cleanup",
    };
  } catch (error) {
    return { source: `an unknown source (${describeError(error)})`, isComplete: false };
  }
}

/**
 * Reads the password rotation record. An unreadable record counts as a rotation in progress, and
 * `rotate --commit` reports the error.
 */
async function readRotationStatus({ runtime }: ObservingContext): Promise<PasswordRotationStatus | null> {
  try {
    const record = await runtime.store.read(PASSWORD_ROTATION_RECORD);
    return record && { ...record, isApplied: record.phase === "retire" };
  } catch {
    return { users: [], since: null, isApplied: false };
  }
}
