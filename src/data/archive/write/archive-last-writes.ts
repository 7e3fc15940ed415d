import { pollUntil } from "../../../base/clock.ts";
import { VedetteError } from "../../../base/errors.ts";
import { canBeRunning } from "../../../cluster/status/host-status.ts";
import type { RedisStatus, Snapshot } from "../../../cluster/snapshot.ts";
import { FENCE_SETTINGS } from "../../../cluster/failover/fence-settings.ts";
import type { NodeId } from "../../../config/topology.ts";
import { queryNode, withNodeConnection, type Context } from "../../../engine/context.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import { queryInfo } from "../../../redis/connection.ts";
import { getPersistenceInfo, getReplicationInfo } from "../../../redis/info.ts";
import { AOF_ARCHIVE_POSITION_RECORD } from "../../../state/state-records.ts";
import type { BackupStore } from "../../store/backup-store.ts";
import { getClusterBackupOrigin, loadBackupOwnerIdentity } from "../../catalog/backup-ownership.ts";
import { assertStorePresent } from "../../catalog/missing-store.ts";
import { archiveAof } from "./archive-aof.ts";
import { getLastArchivedCommandTime, type ArchiveChain } from "../format/archive-chain.ts";
import { withArchiveLock } from "./archive-run.ts";
import { readAofChainCatalog, readAofChainManifest, writeAofChainManifest } from "../format/chain-store.ts";

/** The maximum number of archive runs. A run that starts a new chain needs another one. */
const MAX_RUNS = 3;

/** How long each run waits for the archived node to reach the master's offset, in ms. */
const CATCH_UP_TIMEOUT_MS = 10_000;

/** How long restart holds keep the fences, in ms. Kubernetes must stop the supervisor within that time. */
const HOLD_MS = 60_000;

/**
 * Makes every data node reject writes, archives the last ones, and marks the active chain as final.
 *
 * If no data node runs, it only checks for that mark.
 *
 * The calling command must hold the lease, so that the supervisor does not lift the fences, and must then stop the nodes.
 * The fences end with the servers' processes. If the stop never follows, the supervisor lifts them.
 *
 * @throws {VedetteError} unless the chain provably has every acknowledged write; it is then not marked
 */
export async function archiveLastWrites(
  ctx: Context,
  store: BackupStore,
  signal: AbortSignal,
): Promise<void> {
  const { nodes } = await observeCluster(ctx);
  if (nodes.every(({ state, pid }) => state !== "up" && pid === null))
    return assertArchiveIsFinal(ctx, store);
  const running = nodes.filter(({ state }) => state === "up").map(({ node }) => node);
  await Promise.all(running.map((node) => queryNode(ctx, node, "CONFIG", "SET", ...FENCE_SETTINGS)));
  const master = requireFencedMaster(await observeCluster(ctx));
  const id = await archiveUpToOffset(ctx, store, master, signal);
  await withArchiveLock(ctx, signal, async () => {
    // With Sentinels, the supervisor and the node scripts could lift a fence, and a crashed master could restart without one.
    if ((await observeCluster(ctx)).sentinels.some(({ up }) => up))
      for (const node of running)
        await ctx.runtime.holds.set(node, ctx.clock.now() + HOLD_MS, "the cluster is stopping");
    const { runId, replId } = requireFencedMaster(await observeCluster(ctx));
    if (runId !== master.runId || replId !== master.replId)
      throw new VedetteError(`${master.node} has restarted or is no longer the master`);
    const chain = await readAofChainManifest(store, id);
    const record = await ctx.runtime.store.read(AOF_ARCHIVE_POSITION_RECORD);
    if (chain?.ended !== null || record?.chain !== id)
      throw new VedetteError(`another archive run has replaced the chain ${id}`);
    signal.throwIfAborted();
    await writeAofChainManifest(store, toFinalChain(chain, ctx.clock.now()));
  });
}

/** Throws unless the store has the mark of this cluster's last stop. The first archive run after a start removes it. */
async function assertArchiveIsFinal(ctx: Context, store: BackupStore): Promise<void> {
  await assertStorePresent(ctx, store, `reading the archive of ${ctx.topology.name}`);
  const { own } = await readAofChainCatalog(store, await loadBackupOwnerIdentity(ctx));
  const id = (await getClusterBackupOrigin(ctx))?.id;
  if (!own.some(({ isFinal, ended, origin }) => isFinal === true && ended === null && origin?.id === id))
    throw new VedetteError("the data nodes had already stopped without archiving them");
}

/** Returns the only master. Throws if it or any other node may accept writes. */
function requireFencedMaster({ nodes }: Snapshot): RedisStatus {
  const unknown = nodes.find((each) => each.state !== "up" && canBeRunning(each));
  if (unknown !== undefined)
    throw new VedetteError(`${unknown.node} is not responding, and may still accept writes`);
  const masters = nodes.filter(({ role }) => role === "master");
  const [master] = masters;
  if (master === undefined || masters.length > 1)
    throw new VedetteError(`the cluster has ${masters.length} running masters instead of one`);
  if (!master.fenced) throw new VedetteError(`${master.node} accepts writes again`);
  return master;
}

/**
 * Archives until a chain has all writes up to the master's offset, and returns its ID. Only a run that extends a chain proves
 * that: it reads to the end of the AOF, and checks that the node has neither restarted nor resynced since the run before.
 */
async function archiveUpToOffset(
  ctx: Context,
  store: BackupStore,
  master: RedisStatus,
  signal: AbortSignal,
): Promise<string> {
  let last: { chain: string | null; node: NodeId | null } | null =
    await ctx.runtime.store.read(AOF_ARCHIVE_POSITION_RECORD);
  for (let run = 1; run <= MAX_RUNS; run += 1) {
    const hasAllWrites = last?.node != null && (await waitForWrittenOffset(ctx, last.node, master, signal));
    const result = await archiveAof(ctx, store, signal, { isForced: true });
    if (hasAllWrites && result.chain === last?.chain) return result.chain;
    last = result;
  }
  throw new VedetteError(`the archived node, ${last?.node}, has not caught up with ${master.node}`);
}

/** Waits until a node has written the master's offset to its AOF. Returns false after a timeout, or if the node is unreachable. */
async function waitForWrittenOffset(
  ctx: Context,
  node: NodeId,
  master: RedisStatus,
  signal: AbortSignal,
): Promise<boolean> {
  const isWritten = async () => {
    const info = await withNodeConnection(ctx, node, (redis) => queryInfo(redis));
    const { replId, replicaOffset, masterOffset } = getReplicationInfo(info);
    const hasOffset = (replicaOffset ?? masterOffset ?? -1) >= (master.offset ?? Infinity);
    return replId === master.replId && hasOffset && getPersistenceInfo(info).aofBufferBytes === 0;
  };
  const options = { timeoutMs: CATCH_UP_TIMEOUT_MS, stretches: true, clock: ctx.clock, signal };
  return (await pollUntil(isWritten, options).catch(() => null)) !== null;
}

/**
 * Returns the chain with the mark. It ends after the current second, because a restore lists only whole seconds. Its node has
 * caught up, which ends any delay.
 */
function toFinalChain(chain: ArchiveChain, now: number): ArchiveChain {
  const end = Math.max(now, chain.until, getLastArchivedCommandTime(chain));
  const delays = chain.delays.map(({ from, until }) => ({ from, until: Math.min(until ?? end, end) }));
  return { ...chain, until: (Math.floor(end / 1000) + 1) * 1000, delays, isFinal: true };
}
