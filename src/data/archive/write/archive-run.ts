import { pollUntil } from "../../../base/clock.ts";
import { classifyError, VedetteError } from "../../../base/errors.ts";
import { advise, APPLY_CONFIG, CONFIG_FILE, setting } from "../../../base/remedy.ts";
import type { Lock } from "../../../state/cluster-store.ts";
import type { Context } from "../../../engine/context.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import { getClusterBackupOrigin } from "../../catalog/backup-ownership.ts";
import type { BackupStore } from "../../store/backup-store.ts";
import {
  getAofChainBytes,
  listChainWindows,
  type ArchiveChain,
  type RecoveryWindow,
} from "../format/archive-chain.ts";
import type { AofArchiveRunContext } from "./extend-chain.ts";

export interface AofArchiveRunResult {
  cluster: string;
  /** The backup store. */
  location: string;
  /** The name of the archive chain. */
  chain: string;
  /** The node whose AOF was archived. */
  node: string;
  /** The chain's time range (Unix time in ms), and the parts of it that can be restored. */
  from: number;
  until: number;
  spans: RecoveryWindow[];
  /** The stored size of the chain. */
  bytes: number;
  /** The bytes that this run stored. */
  addedBytes: number;
  /** Why this run started a new chain; null if it extended the existing one. */
  newChainReason: string | null;
}

/** Throws unless `backup.pointInTime` is set. */
export function assertArchiveEnabled({ topology }: Context): void {
  if (topology.backup.pointInTime) return;
  throw new VedetteError(`archiving ${topology.name}: backup.pointInTime is not set`, {
    next: advise`set ${setting("backup.pointInTime", "true")} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
  });
}

/** How long to wait for another run, in ms. After that, the error names its process. */
const MAX_WAIT_MS = 120_000;

/** Runs `work` with the archive lock. It waits for the lock, because on a busy cluster the supervisor's runs hold it much of the time. */
export async function withArchiveLock<T>(
  ctx: Context,
  signal: AbortSignal,
  work: () => Promise<T>,
): Promise<T> {
  const { store } = ctx.runtime;
  // On Linux hosts, only the error shows a lock that this host has released before the others.
  const isHeld = async (error: unknown): Promise<boolean> =>
    classifyError(error) === "LEASE_HELD" || store.isLocked("archive");
  const tryAcquire = (): Promise<Lock | null> =>
    store
      .acquireLock("archive")
      .catch(async (error: unknown) => ((await isHeld(error)) ? null : store.acquireLock("archive")));
  let lock = await tryAcquire();
  if (lock === null) {
    ctx.report("waiting for the archive run that is in progress");
    lock = await pollUntil(tryAcquire, { timeoutMs: MAX_WAIT_MS, intervalMs: 100, signal });
  }
  if (lock === null) signal.throwIfAborted();
  lock ??= await store.acquireLock("archive");
  try {
    return await work();
  } finally {
    await lock.release();
  }
}

/** Observes the cluster for one run. The caller must hold the archive lock. */
export async function createArchiveRunContext(
  ctx: Context,
  store: BackupStore,
  signal: AbortSignal,
): Promise<AofArchiveRunContext> {
  const action = `archiving ${ctx.topology.name}`;
  return {
    ctx,
    store,
    action,
    signal,
    origin: await getClusterBackupOrigin(ctx),
    snapshot: await observeCluster(ctx),
  };
}

/** Describes the chain that a run has started or extended. */
export function toArchiveRunResult(
  { location }: BackupStore,
  chain: ArchiveChain,
  changes: Pick<AofArchiveRunResult, "addedBytes" | "newChainReason">,
): AofArchiveRunResult {
  const { cluster, id, node, from, until } = chain;
  const [spans, bytes] = [listChainWindows(chain), getAofChainBytes(chain)];
  return { cluster, location, chain: id, node, from, until, spans, bytes, ...changes };
}
