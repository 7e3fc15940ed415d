import { rm } from "node:fs/promises";
import { join } from "node:path";
import { Readable } from "node:stream";
import type { Snapshot as ClusterSnapshot } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { getLocalHostIdSuffix, type RedisNode } from "../../config/topology.ts";
import { assertOperationAllowed, withoutOwnOperation } from "../../engine/preconditions.ts";
import { requireNode, withTaskLock, appendHistory, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import {
  saveAndStoreSnapshot,
  type BackupRequest,
  type BackupJob,
  type StoredSnapshot,
} from "./store-snapshot.ts";
import type { BackupProgress } from "./rdb-snapshot.ts";
import { getReservedBytes } from "../../data/store/store-space.ts";
import { noteNewBackup } from "./retention/backup-inventory.ts";
import { assertStorePresent } from "../../data/catalog/missing-store.ts";
import { releaseBackupFile } from "../../data/catalog/unfinished-backups.ts";
import { pinBackupsOnKeyDrop } from "./retention/key-drop-pinning.ts";
import { awaitProbation, claimStore } from "../../data/catalog/store-writer.ts";
import { formatOriginName, getClusterBackupOrigin } from "../../data/catalog/backup-ownership.ts";
import { sumKeyCounts, serializeManifest, type BackupManifest } from "../../data/catalog/backup-manifest.ts";
import { verifyNewBackup, type NewBackupVerification } from "./verify-new-backup.ts";
import { saveCredentialsWithBackup } from "../../data/catalog/save-credentials.ts";
import { assertSpaceForBackup } from "../../data/store/free-space.ts";
import { waitForDefaultBackup } from "../../data/catalog/scheduled-backup.ts";
import { withPrivateTempDir } from "../../runtimes/shared/node-data/work-dir.ts";
import {
  getRequestedBackupSourceNode,
  chooseBackupSourceNode,
  chooseIsolatedSourceNode,
} from "../../data/catalog/backup-source.ts";
import type { BackupStore } from "../../data/store/backup-store.ts";
import { checkNoReplicaDiverged } from "../../cluster/failover/divergence.ts";

/**
 * The maximum number of snapshot attempts. Another save may replace the RDB file before it is read, and on a
 * slow network a write may arrive between reading the key counts and `BGSAVE`. Another cluster may also take
 * the backup's ID.
 */
const MAX_SNAPSHOT_ATTEMPTS = 5;

/**
 * Saves the full data set, stores it, and verifies it by loading it and comparing it with its source.
 *
 * Files get their final names only when complete. On failure, or when `signal` aborts, the written files are
 * deleted. A backup that could not be verified is kept, and its manifest records that. Does not hold the
 * operation lease, so a long backup does not block node restarts.
 * @throws VedetteError if the nodes' own settings prevent a server from loading the backup, because the nodes
 *   would not restart either. The backup is kept.
 */
export async function createBackup(
  ctx: Context,
  request: BackupRequest,
  signal: AbortSignal,
  onProgress: (progress: BackupProgress) => void = () => {},
): Promise<BackupManifest> {
  const action = `backing up ${ctx.topology.name}`;
  await waitForDefaultBackup(ctx, signal);
  await awaitProbation(ctx, signal);
  const observed = await observeCluster(ctx);
  const snapshot = request.holdsLease === true ? withoutOwnOperation(observed) : observed;
  const { node, source } = resolveSourceNode(ctx, snapshot, request, action);
  if (request.allowsNewStore !== true) await assertStorePresent(ctx, request.store, action);
  ctx.report(`backing up from ${source.node}: ${source.reason}`);
  return withTaskLock(ctx, "backup", async () => {
    const origin = await getClusterBackupOrigin(ctx);
    const cluster = formatOriginName({ cluster: ctx.topology.name, origin });
    await request.store.prepare(cluster);
    await claimStore(ctx, request.store, observed, action);
    await saveCredentialsWithBackup(ctx, request.store);
    return withPrivateTempDir(ctx.topology, "backup", async (dir) => {
      const rdb = join(dir, "dump.rdb");
      const { epoch } = snapshot;
      // A backup on the other side of a partition may start in the same second.
      const idSuffix = snapshot.unreachableHosts === undefined ? "" : getLocalHostIdSuffix(ctx.topology);
      const job = { ctx, action, origin, idSuffix, node, source, epoch, request, rdb, signal, onProgress };
      const reservedBytes = await getReservedBytes(ctx.topology, snapshot, request.store);
      const isDefault = request.isScheduled === true && ctx.topology.usesDefault.backupSchedule;
      await assertSpaceForBackup(ctx, node, request.store, action, isDefault ? reservedBytes : undefined);
      const { manifest, settingsError } = await takeVerifiedBackup(job);
      await appendBackupHistory(ctx, manifest, request.store);
      await noteNewBackup(ctx, request.store, manifest);
      await pinBackupsOnKeyDrop(ctx, request.store, manifest);
      await request.store.repair?.({ cluster, signal, reservedBytes });
      if (settingsError !== null) throw createUnverifiedBackupError(manifest, settingsError);
      return manifest;
    });
  });
}

function resolveSourceNode(ctx: Context, snapshot: ClusterSnapshot, request: BackupRequest, action: string) {
  const { from, allowsIsolatedSource = false } = request;
  const usual =
    from === null ? chooseBackupSourceNode(snapshot) : getRequestedBackupSourceNode(snapshot, from);
  const source = usual ?? (allowsIsolatedSource ? chooseIsolatedSourceNode(snapshot, from) : null);
  const operation = allowsIsolatedSource && source?.isIsolated === true ? "isolatedBackup" : "backup";
  assertOperationAllowed(ctx, snapshot, { operation }, action);
  if (from !== null) requireNode(ctx.topology, from);
  const node = source === null ? null : requireNode(ctx.topology, source.node);
  if (source !== null && node?.kind === "redis") return { node, source };
  const divergence = checkNoReplicaDiverged({
    nodes: snapshot.nodes.filter((each) => (from ?? each.node) === each.node),
  });
  if (divergence !== null)
    throw new VedetteError(`${action}: ${divergence.reason}`, { next: divergence.next });
  const reason =
    from === null
      ? "no master or connected replica is available"
      : `${from} is not up or not in sync, so it cannot provide a complete data set`;
  throw new VedetteError(`${action}: ${reason}`, { next: advise`run ${vedette`status`}` });
}

async function takeVerifiedBackup(
  job: BackupJob,
): Promise<{ manifest: BackupManifest } & Pick<NewBackupVerification, "settingsError">> {
  const { ctx, node, request, signal, action } = job;
  const startedAt = ctx.clock.monotonic();
  for (let attempt = 1; ; attempt += 1) {
    const saved = await saveAndStoreSnapshot(job);
    let isComplete = false;
    try {
      const verification = await verifyNewBackup(job, saved);
      if (verification === null && attempt < MAX_SNAPSHOT_ATTEMPTS) continue;
      if (verification === null) throw createSnapshotMismatchError(action, node);
      const manifest = buildManifest(job, saved, verification, Math.round(ctx.clock.monotonic() - startedAt));
      signal.throwIfAborted();
      isComplete = await storeManifest(job, manifest);
      if (isComplete) return { manifest, settingsError: verification.settingsError };
      if (attempt >= MAX_SNAPSHOT_ATTEMPTS) throw createManifestNameTakenError(job, manifest);
    } finally {
      if (!isComplete) await request.store.delete(saved.stored.file);
      await releaseBackupFile(request.store, job.origin, saved.stored.file);
      await rm(job.rdb, { force: true });
    }
  }
}

/**
 * Stores the manifest. Returns false if another cluster, whose data file has a different extension, took the
 * same ID in the same second.
 */
async function storeManifest({ request, signal }: BackupJob, manifest: BackupManifest): Promise<boolean> {
  const text = Buffer.from(serializeManifest(manifest));
  const cluster = formatOriginName(manifest);
  return request.store.create(`${manifest.id}.json`, Readable.from([text]), { cluster, signal });
}

function buildManifest(
  { ctx, origin, source, node: { host, port }, epoch, request }: BackupJob,
  { snapshot, stored, durationsMs }: StoredSnapshot,
  { verified }: NewBackupVerification,
  total: number,
): BackupManifest {
  const { compression, recipients } = ctx.topology.backup;
  const { node, role, lagBytes, isIsolated } = source;
  const isUnencrypted = recipients.length === 0;
  const { time, version, memoryBytes, databases, expected } = snapshot;
  return {
    schema: 2,
    ...stored,
    cluster: ctx.topology.name,
    origin,
    time: new Date(time).toISOString(),
    compression,
    encryption: isUnencrypted ? null : "age",
    redisVersion: version,
    memoryBytes,
    databases,
    epoch,
    source: { node, host, port, role, lagBytes, isIsolated },
    // Key names can be secrets (`session:TOKEN`), and anyone with read access to the store can read the
    // manifest.
    expected: isUnencrypted ? expected : { ...expected, samples: [] },
    isScheduled: request.isScheduled === true,
    fall: null,
    released: false,
    verified,
    durationsMs: { ...durationsMs, verify: verified?.ms ?? 0, total },
  };
}

function createSnapshotMismatchError(action: string, node: RedisNode): VedetteError {
  return new VedetteError(
    `${action}: in every attempt, the RDB file of ${node.id} did not match the state that the node reported when the save started`,
    {
      next: "check whether the node's `save` settings cause constant saves, or back up another node with --from",
    },
  );
}

function createManifestNameTakenError({ action, request }: BackupJob, { id }: BackupManifest): VedetteError {
  return new VedetteError(
    `${action}: gave up after ${MAX_SNAPSHOT_ATTEMPTS} attempts, because ${id}.json already exists in ${request.store.location}`,
    { next: advise`check which other clusters write to the backup store, then run ${vedette`backup`} again` },
  );
}

function createUnverifiedBackupError(
  { id }: BackupManifest,
  { message, remedy }: VedetteError,
): VedetteError {
  return new VedetteError(`${message}; the backup was kept as ${id}, but is not verified`, { next: remedy });
}

async function appendBackupHistory(
  ctx: Context,
  manifest: BackupManifest,
  store: BackupStore,
): Promise<void> {
  const { id, bytes, source, epoch, durationsMs, verified, expected } = manifest;
  const status = verified === null ? "not verified" : verified.ok ? "verified" : "verification failed";
  await appendHistory(ctx, {
    kind: "backup",
    node: source.node,
    epoch,
    backup: { id, bytes, isVerified: verified?.ok === true },
    cause: `${id} to ${store.location}: ${sumKeyCounts(expected.keys)} keys, ${bytes} bytes, ${status}`,
    durationsMs,
    by: "vedette backup",
  });
}
