import type { ArchiveChain } from "../format/archive-chain.ts";
import { readAofChainCatalog } from "../format/chain-store.ts";
import type { BackupRepository } from "../../catalog/backup-catalog.ts";

/** Reads the chains that this cluster has written. Imported chains have the writes of another cluster. */
export async function readOwnChains({ store, owner }: BackupRepository): Promise<ArchiveChain[]> {
  const { own } = await readAofChainCatalog(store, owner);
  return own.filter(({ origin }) => origin === null || origin.id === owner.origin?.id);
}
