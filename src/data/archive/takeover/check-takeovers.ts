import { createRefusalError, type VedetteError } from "../../../base/errors.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import {
  adviseOnReplacement,
  describeTakeover,
  getReplacement,
  isSuperseded,
  type Takeover,
  type TakeoverCheck,
} from "../../../cluster/recovery/takeover-status.ts";
import type { Context } from "../../../engine/context.ts";
import { AOF_ARCHIVE_POSITION_RECORD } from "../../../state/state-records.ts";
import { TAKEOVER_CHECK_RECORD, TAKEOVER_CLAIM_RECORD } from "../../../state/takeover-records.ts";
import { formatOriginName } from "../../catalog/backup-ownership.ts";
import type { BackupStore } from "../../store/backup-store.ts";
import { getConfirmedAt, isSilentSince, selectReplacement, wasStoppedSince } from "./takeover-decision.ts";
import { readArchiveEndOf, readTakeovers, selectRunningSuccessors } from "./takeover-store.ts";

/** Returns true if the cluster was stopped or silent since its last archive run. A run that is in progress decides about the silence itself. */
export async function isInterrupted({ topology, runtime }: Context, snapshot: Snapshot): Promise<boolean> {
  const confirmedAt = getConfirmedAt(await runtime.store.read(AOF_ARCHIVE_POSITION_RECORD));
  if (wasStoppedSince(confirmedAt, snapshot)) return true;
  const isSilent = isSilentSince(confirmedAt, topology.backup.archiveIntervalMs, snapshot.observedAt);
  return isSilent && !(await runtime.store.isLocked("archive"));
}

/**
 * Reads the takeover records that name this cluster. Changes nothing.
 *
 * @param wasInterrupted true if the cluster was stopped or silent. Otherwise no record can replace it.
 * @throws if the store fails
 */
export async function readTakeoverCheck(
  { topology, runtime, clock }: Context,
  store: BackupStore,
  wasInterrupted: boolean,
): Promise<TakeoverCheck> {
  const name = formatOriginName({ cluster: topology.name, origin: await runtime.stateDirectory.getOrigin() });
  const { takeovers, problems } = await readTakeovers(store, name);
  const claim = await runtime.store.read(TAKEOVER_CLAIM_RECORD);
  const current = takeovers.filter((each) => !isSuperseded(each, claim));
  const recordedEnd = (await runtime.store.read(AOF_ARCHIVE_POSITION_RECORD))?.restorableUntil ?? 0;
  const mayBeReplaced = wasInterrupted && current.some(({ sourceEnd }) => sourceEnd >= recordedEnd);
  const end = mayBeReplaced ? Math.max(recordedEnd, (await readArchiveEndOf(store, name)) ?? 0) : Infinity;
  const replacedBy = selectReplacement(current, end, topology.backup.archiveIntervalMs);
  const rivals = replacedBy === null ? await selectRunningSuccessors(store, current, clock.now()) : [];
  const requests = 1 + takeovers.length + problems.length + current.length;
  return { at: clock.now(), replacedBy, rivals, problems, requests };
}

/** Like `readTakeoverCheck`, but records the result, on which the supervisor acts. Returns the takeover that has replaced the cluster. */
export async function recordTakeoverCheck(
  ctx: Context,
  store: BackupStore,
  wasInterrupted: boolean,
): Promise<Takeover | null> {
  const check = await readTakeoverCheck(ctx, store, wasInterrupted);
  const takeoverClaim = await ctx.runtime.store.read(TAKEOVER_CLAIM_RECORD);
  let { replacedBy } = check;
  // Only the operator ends a replacement, also if its record disappears.
  await ctx.runtime.store.update(TAKEOVER_CHECK_RECORD, (takeoverCheck) => {
    replacedBy ??= getReplacement({ takeoverCheck, takeoverClaim });
    return { ...check, replacedBy };
  });
  return replacedBy;
}

/** Creates the error with which a replaced cluster refuses an action. */
export function createReplacedRefusal(action: string, takeover: Takeover): VedetteError {
  return createRefusalError(`${action}: ${describeTakeover(takeover)}`, adviseOnReplacement(takeover));
}
