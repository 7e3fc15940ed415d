import { describeError } from "../../../base/errors.ts";
import { listOpenIncidents, isChainNeededBy } from "../../../cluster/incident.ts";
import type { Context } from "../../../engine/context.ts";
import { INCIDENTS_RECORD, recordIncident } from "../../../state/incident-record.ts";
import { AOF_ARCHIVE_POSITION_RECORD, type ReplacedAofChain } from "../../../state/state-records.ts";
import { loadBackupOwnerIdentity } from "../../catalog/backup-ownership.ts";
import { findImportKeepReason } from "../../catalog/import-policy.ts";
import { readImportEvidence } from "../../catalog/store-heartbeat.ts";
import type { BackupStore } from "../../store/backup-store.ts";
import { findExpiredAofChains, listArchiveGaps, type RecoveryWindow } from "../format/archive-chain.ts";
import { deleteAofChain, readAofChainCatalog } from "../format/chain-store.ts";
import { listGapIncidents } from "./gap-policy.ts";

/**
 * Deletes the chains that have left the retention period, unless an open incident needs them. It needs no lock, so it delays
 * no run. A failed deletion is reported, and retried later.
 */
export async function deleteExpiredChains(
  ctx: Context,
  store: BackupStore,
  signal: AbortSignal,
): Promise<void> {
  const owner = await loadBackupOwnerIdentity(ctx);
  const { own, others } = await readAofChainCatalog(store, owner);
  const evidence = await readImportEvidence({ store, owner }, others);
  const record = await ctx.runtime.store.read(AOF_ARCHIVE_POSITION_RECORD);
  const openChains = new Set([record?.chain, ...(record?.replacedChains ?? []).map(({ id }) => id)]);
  // No run closes a chain whose position record was lost, so it would never expire.
  const chains = own.map((chain) =>
    chain.origin?.id === owner.origin?.id && !openChains.has(chain.id)
      ? { ...chain, ended: "abandoned" }
      : chain,
  );
  const open = listOpenIncidents({ incidents: await ctx.runtime.store.read(INCIDENTS_RECORD) });
  const expired = findExpiredAofChains(
    chains,
    ctx.topology.backup.archiveRetentionMs,
    ctx.clock.now(),
  ).filter(
    (chain) =>
      findImportKeepReason(chain, evidence, owner.now) === null &&
      !open.some((each) => isChainNeededBy(each, chain)),
  );
  for (const chain of expired.toReversed())
    await deleteAofChain(store, chain, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      ctx.report(
        `could not delete ${chain.id}, which is older than archiveRetention: ${describeError(error)}`,
      );
    });
}

/**
 * Records an incident for each long gap between the cluster's chains, and returns all gaps.
 *
 * @param replacedChains the chains that may still close the gap before their successor
 */
export async function recordArchiveGaps(
  ctx: Context,
  store: BackupStore,
  replacedChains: readonly ReplacedAofChain[],
): Promise<RecoveryWindow[]> {
  const { topology, runtime, clock } = ctx;
  const { own, unreadable } = await readAofChainCatalog(store, await loadBackupOwnerIdentity(ctx));
  // A chain that is out of sight may cover any gap.
  if (unreadable.some(({ isNewerFormat }) => isNewerFormat) || (await store.isListingComplete?.()) === false)
    return [];
  const gaps = listArchiveGaps(own, clock.now());
  for (const incident of listGapIncidents(topology.backup, gaps, replacedChains, clock.now()))
    await recordIncident(runtime.store, incident, { kind: "archive-gap", by: "vedette backup archive" });
  return gaps;
}
