import type { BackupStore } from "../store/store.ts";
import { readManifests, type UnreadableManifest } from "../kept/manifests.ts";
import { isOwnedBy, formatOriginName, type StoredItemSummary, type BackupOwner } from "../kept/owner.ts";
import { getChainBytes, listChainFiles, parseChain, type ArchiveChain } from "./chain.ts";

/** As `MANIFEST_BYTES`: a chain of a day that grows every second has 86,400 segments. */
const MAX_CHAIN_MANIFEST_BYTES = 64 * 1024 * 1024;

export interface ChainCatalog {
  own: ArchiveChain[];
  /** Of other clusters, and those of which nobody can tell whose they are. */
  others: ArchiveChain[];
  /** Whose they are nobody knows. */
  unread: UnreadableManifest[];
  /** IDs of the chains with a file behind a delete marker. Empty unless the store is from `includeHidden`. */
  hidden: Set<string>;
}

export async function readChainCatalog(store: BackupStore, owner: BackupOwner): Promise<ChainCatalog> {
  const kind = { name: "chain", maxBytes: MAX_CHAIN_MANIFEST_BYTES, parse: parseChain };
  const files = await store.list();
  const { found, unread } = await readManifests(store, files, kind);
  const hiddenFiles = new Set(files.flatMap(({ name, isHidden }) => (isHidden ? [name] : [])));
  const hidden = found.filter((chain) => listChainFiles(chain).some((file) => hiddenFiles.has(file)));
  const own = new Set(found.filter((chain) => isOwnedBy(owner, summarizeChain(chain))));
  return {
    own: [...own],
    others: found.filter((chain) => !own.has(chain)),
    unread,
    hidden: new Set(hidden.map(({ id }) => id)),
  };
}

export function summarizeChain(chain: ArchiveChain): StoredItemSummary {
  const { id, cluster, origin, from } = chain;
  return { id, cluster, origin, time: from, bytes: getChainBytes(chain) };
}

/** Null when there is none. Throws for one that cannot be read. */
export async function readChain(store: BackupStore, id: string): Promise<ArchiveChain | null> {
  const text = await store.read(`${id}.json`, MAX_CHAIN_MANIFEST_BYTES);
  return text === null ? null : parseChain(text);
}

export async function writeChain(store: BackupStore, chain: ArchiveChain): Promise<void> {
  await store.replace(`${chain.id}.json`, `${JSON.stringify(chain)}\n`);
}

/** The manifest goes last: what was cut short is seen, and deleted another time. */
export async function deleteChain(store: BackupStore, chain: ArchiveChain): Promise<void> {
  for (const file of listChainFiles(chain)) await store.delete(file);
}

/** Under whose name half-written files are: backups of the cluster go on at the same time, and clear away what is theirs. */
export function getArchiveUploadOwner(chain: Pick<ArchiveChain, "cluster" | "origin">): string {
  return `${formatOriginName(chain)}+archive`;
}
