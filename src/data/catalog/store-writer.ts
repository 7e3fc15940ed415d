// A cloned machine has the original's state, with its ID. Only the store can show that both use it. See docs/decisions/backup-ownership.md.
import { createRefusalError, type VedetteError } from "../../base/errors.ts";
import { tryParseJson } from "../../base/file-reads.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { hasElapsed } from "../../base/time-window.ts";
import { getRunningSince } from "../../cluster/status/running-since.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { getBackupStoreLocation } from "../../config/topology.ts";
import { withLease, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { getBootId } from "../../state/process-identity.ts";
import { WRITER_STAMP_RECORD, WriterStamp } from "../../state/writer-record.ts";
import { isStoreOutage, type BackupStore } from "../store/backup-store.ts";
import { withOptionalStore } from "../store/optional-store.ts";
import { formatOriginName } from "./backup-ownership.ts";
import { decideWriter, getProbationMs } from "./writer-decision.ts";

const MAX_STAMP_BYTES = 1024;

/** In ms. It is shorter than the heartbeat's interval, so that no heartbeat skips its stamp. */
const MIN_STAMP_INTERVAL_MS = 25_000;

const getStampFileName = (originId: string): string => `writer-${originId}.stamp`;

/** A copy on Kubernetes is recognized by its addresses, and a copy of Linux hosts has its own copy of a directory store. */
function canShareStore({ topology, runtime }: Context): boolean {
  if (RUNTIME_TRAITS[topology.runtime].hasAddressPerNode) return false;
  return runtime.backupHosts === null || topology.backup.s3 !== null;
}

/** Returns the result of `decideWriter`, and whether the store has a stamp. */
async function readWriter(
  { runtime, clock }: Context,
  store: BackupStore,
  snapshot: Snapshot,
  originId: string,
): Promise<{ since: number | null; isStamped: boolean }> {
  // The store comes first, because another process of this cluster records a stamp before it stores it.
  const text = await store.read(getStampFileName(originId), MAX_STAMP_BYTES).catch((error: unknown) => {
    if (isStoreOutage(error)) throw error;
    return null;
  });
  const stored = WriterStamp.safeParse(tryParseJson(text ?? "")).data ?? null;
  const own = await runtime.store.read(WRITER_STAMP_RECORD);
  return {
    since: decideWriter(own, stored, getRunningSince(snapshot), clock.now()),
    isStamped: stored !== null,
  };
}

/** Waits as `getProbationMs` requires. Returns true if it has waited, so that an earlier snapshot is too old to act on. */
export async function awaitProbation(ctx: Context, signal?: AbortSignal): Promise<boolean> {
  const own = await ctx.runtime.store.read(WRITER_STAMP_RECORD);
  const getWaitMs = (runningSince: number | null): number =>
    getProbationMs(own, runningSince, getBootId(), ctx.clock.now());
  const waitMs = getWaitMs(Infinity) && getWaitMs(getRunningSince(await observeCluster(ctx)));
  if (waitMs === 0) return false;
  ctx.report(
    `waiting ${Math.ceil(waitMs / 1000)}s after the boot, to see whether another cluster writes under this one's ID`,
  );
  await ctx.clock.sleep(waitMs, signal);
  signal?.throwIfAborted();
  return true;
}

/**
 * Stamps the configured store before this cluster writes to it, unless it has just done so.
 *
 * @throws {VedetteError} if another cluster keeps the ID, or the store fails
 */
export async function claimStore(
  ctx: Context,
  store: BackupStore,
  snapshot: Snapshot,
  action: string,
): Promise<void> {
  const { topology, runtime, clock } = ctx;
  if (!canShareStore(ctx) || store.location !== getBackupStoreLocation(topology)) return;
  const [origin, own] = [
    await runtime.stateDirectory.getOrigin(),
    await runtime.store.read(WRITER_STAMP_RECORD),
  ];
  const isRecent = own !== null && !hasElapsed(own.at, MIN_STAMP_INTERVAL_MS, clock.now());
  if (origin === null || (isRecent && (getRunningSince(snapshot) ?? 0) <= own.at)) return;
  const name = formatOriginName({ cluster: topology.name, origin });
  await awaitProbation(ctx);
  const { since, isStamped } = await readWriter(ctx, store, snapshot, origin.id);
  if (since === null) throw createCopyRefusal(action, store, name);
  if (!isStamped) await store.prepare(`${name}+stamp`);
  const stamp = { at: clock.now(), since };
  // The record never goes back, so that no earlier stamp of this cluster looks foreign.
  await runtime.store.update(WRITER_STAMP_RECORD, (last) => ({
    since,
    bootId: getBootId(),
    at: Math.max(stamp.at, last?.at ?? 0),
  }));
  await store.replace(getStampFileName(origin.id), JSON.stringify(stamp));
}

/** Throws if another cluster keeps this one's ID, whose newest backups and archive are then that cluster's. Changes nothing. */
export async function assertKeepsId(ctx: Context, store: BackupStore, action: string): Promise<void> {
  const { topology, runtime } = ctx;
  if (!canShareStore(ctx) || (await runtime.store.read(WRITER_STAMP_RECORD)) === null) return;
  const origin = await runtime.stateDirectory.getOrigin();
  if (origin === null || (await readWriter(ctx, store, await observeCluster(ctx), origin.id)).since !== null)
    return;
  throw createCopyRefusal(action, store, formatOriginName({ cluster: topology.name, origin }));
}

function createCopyRefusal(action: string, { location }: BackupStore, name: string): VedetteError {
  return createRefusalError(
    `${action}: another cluster writes to ${location} as ${name}, so this one is a copy, or was reset to a snapshot`,
    advise`run ${vedette`up`}, which gives this cluster its own ID`,
  );
}

/** Gives the cluster a new ID if another one keeps its present one. If the store fails, `claimStore` decides later. */
export async function renewIdOfCopy(ctx: Context): Promise<void> {
  const { topology, runtime, report } = ctx;
  if (!canShareStore(ctx)) return;
  const origin = await runtime.stateDirectory.getOrigin();
  if (origin === null || (await runtime.store.read(WRITER_STAMP_RECORD)) === null) return;
  const location = getBackupStoreLocation(topology);
  const snapshot = await observeCluster(ctx);
  const reading = withOptionalStore(ctx, location, (store) => readWriter(ctx, store, snapshot, origin.id));
  if ((await reading.catch(() => null))?.since !== null) return;
  await withLease(ctx, "up", "change", () => runtime.stateDirectory.renewId());
  const name = formatOriginName({ cluster: topology.name, origin });
  report(
    `warning: another cluster has written to ${location} as ${name} since this state was copied or saved, so this cluster gets a new ID; to read the earlier backups, add --from-cluster ${name}`,
  );
}
