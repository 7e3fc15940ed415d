import { VedetteError } from "../../base/errors.ts";
import { advise, APPLY_CONFIG, CONFIG_FILE, setting } from "../../base/remedy.ts";
import type { Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { getClusterBackupOrigin } from "../backup/catalog/backup-ownership.ts";
import type { BackupStore } from "../backup/store/backup-store.ts";
import {
  getAofChainBytes,
  listChainWindows,
  type ArchiveChain,
  type RecoveryWindow,
} from "./archive-chain.ts";
import type { AofArchiveRunContext } from "./extend-chain.ts";

export interface AofArchiveRunResult {
  cluster: string;
  location: string;
  chain: string;
  node: string;
  /** The chain's time range (Unix time in ms), and the parts of it that can be restored. */
  from: number;
  until: number;
  spans: RecoveryWindow[];
  /** The stored size of the chain, in bytes. */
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
