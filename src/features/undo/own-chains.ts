import type { ArchiveChain } from "../archive/archive-chain.ts";
import { readAofChainCatalog } from "../archive/chain-store.ts";
import type { BackupRepository } from "../backup/catalog/backup-catalog.ts";

/** Reads the chains that this cluster has written. Imported chains have the writes of another cluster. */
export async function readOwnChains({ store, owner }: BackupRepository): Promise<ArchiveChain[]> {
  const { own } = await readAofChainCatalog(store, owner);
  return own.filter(({ origin }) => origin === null || origin.id === owner.origin?.id);
}
