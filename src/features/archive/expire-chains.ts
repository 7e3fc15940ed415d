import { describeError } from "../../base/errors.ts";
import { loadBackupOwnerIdentity } from "../backup/catalog/backup-ownership.ts";
import { findImportKeepReason } from "../backup/catalog/import-policy.ts";
import { readImportEvidence } from "../backup/catalog/store-heartbeat.ts";
import { findExpiredAofChains, type ArchiveChain } from "./archive-chain.ts";
import { deleteAofChain, readAofChainCatalog } from "./chain-store.ts";
import type { AofArchiveRunContext } from "./extend-chain.ts";

/**
 * Deletes the chains that have left the retention period, and returns the others. A failed deletion is retried later, and
 * does not stop archiving.
 *
 * @param openChains the IDs of the chains that a later run may extend
 */
export async function deleteExpiredChains(
  { ctx, store, origin }: Pick<AofArchiveRunContext, "ctx" | "store" | "origin">,
  openChains: readonly string[],
): Promise<ArchiveChain[]> {
  const owner = await loadBackupOwnerIdentity(ctx);
  const { own, others } = await readAofChainCatalog(store, owner);
  const evidence = await readImportEvidence({ store, owner }, others);
  // No run closes a chain whose position record was lost, so it would never expire.
  const isAbandoned = (chain: ArchiveChain) =>
    chain.origin?.id === origin?.id && !openChains.includes(chain.id);
  const chains = own.map((chain) => (isAbandoned(chain) ? { ...chain, ended: "abandoned" } : chain));
  const expired = findExpiredAofChains(
    chains,
    ctx.topology.backup.archiveRetentionMs,
    ctx.clock.now(),
  ).filter((chain) => findImportKeepReason(chain, evidence, owner.now) === null);
  for (const chain of expired)
    await deleteAofChain(store, chain).catch((error: unknown) =>
      ctx.report(
        `could not delete ${chain.id}, which is older than archiveRetention: ${describeError(error)}`,
      ),
    );
  return chains.filter((chain) => !expired.includes(chain));
}
