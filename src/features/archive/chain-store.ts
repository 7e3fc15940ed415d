import { VedetteError } from "../../base/errors.ts";
import type { BackupStore } from "../backup/store/backup-store.ts";
import { readManifests, type UnreadableManifest } from "../backup/catalog/read-manifests.ts";
import {
  isBackupOwnedBy,
  formatOriginName,
  type BackupOwnershipFields,
  type BackupOwnerIdentity,
} from "../backup/catalog/backup-ownership.ts";
import {
  getAofChainBytes,
  isSegmentFile,
  listAofChainFiles,
  parseArchiveChainManifest,
  type ArchiveChain,
} from "./archive-chain.ts";

/**
 * The maximum size of a chain manifest, like `MAX_MANIFEST_BYTES` for backups. A one-day chain that is
 * extended every second has 86,400 segments.
 */
const MAX_CHAIN_MANIFEST_BYTES = 64 * 1024 * 1024;

export interface AofChainCatalog {
  own: ArchiveChain[];
  /** Chains that belong to other clusters or have an unknown owner. */
  others: ArchiveChain[];
  /** Chains whose manifest cannot be read, so their owner is unknown. */
  unreadable: UnreadableManifest[];
  /** IDs of the chains with a file behind a delete marker. Empty unless the store is from `includeHidden`. */
  hidden: Set<string>;
}

/** Reads all chain manifests in a store and groups them by ownership. */
export async function readAofChainCatalog(
  store: BackupStore,
  owner: BackupOwnerIdentity,
): Promise<AofChainCatalog> {
  const kind = { name: "chain", maxBytes: MAX_CHAIN_MANIFEST_BYTES, parse: parseArchiveChainManifest };
  const files = await store.list();
  const { found, unreadable } = await readManifests(store, files, kind);
  const hiddenFiles = new Set(files.flatMap(({ name, isHidden }) => (isHidden ? [name] : [])));
  const hidden = found.filter((chain) => listAofChainFiles(chain).some((file) => hiddenFiles.has(file)));
  const own = new Set(found.filter((chain) => isBackupOwnedBy(owner, getAofChainOwnershipFields(chain))));
  return {
    own: [...own],
    others: found.filter((chain) => !own.has(chain)),
    unreadable,
    hidden: new Set(hidden.map(({ id }) => id)),
  };
}

/** Returns the summary of a chain that is used to determine its owner. */
export function getAofChainOwnershipFields(chain: ArchiveChain): BackupOwnershipFields {
  const { id, cluster, origin, from } = chain;
  return { id, cluster, origin, time: from, bytes: getAofChainBytes(chain) };
}

/** Reads a chain's manifest. Returns null if it does not exist, and throws if it is unreadable. */
export async function readAofChainManifest(store: BackupStore, id: string): Promise<ArchiveChain | null> {
  const text = await store.read(`${id}.json`, MAX_CHAIN_MANIFEST_BYTES);
  return text === null ? null : parseArchiveChainManifest(text);
}

/** Creates or replaces a chain's manifest in the store. */
export async function writeAofChainManifest(store: BackupStore, chain: ArchiveChain): Promise<void> {
  await store.replace(`${chain.id}.json`, `${JSON.stringify(chain)}\n`);
}

/** Replaces a chain's manifest. Throws if a run on another host has stored more of the chain, or ended it, meanwhile. */
export async function updateAofChainManifest(store: BackupStore, chain: ArchiveChain): Promise<void> {
  const stored = await readAofChainManifest(store, chain.id);
  if (
    stored !== null &&
    (stored.ended !== null || stored.until > chain.until || stored.segments.length > chain.segments.length)
  )
    throw new VedetteError(
      `extending the archive chain ${chain.id}: another run has continued it meanwhile`,
      {
        next: "wait for the next archive run",
      },
    );
  await writeAofChainManifest(store, chain);
}

/**
 * Deletes all files of a chain. The manifest is deleted last, so that an interrupted deletion stays visible
 * and is retried.
 */
export async function deleteAofChain(store: BackupStore, chain: ArchiveChain): Promise<void> {
  // An overlapping or killed run leaves segments that the manifest does not list.
  const segments = (await store.list())
    .map(({ name }) => name)
    .filter((name) => isSegmentFile(chain.id, name));
  for (const file of new Set([...segments, ...listAofChainFiles(chain)])) await store.delete(file);
}

/**
 * Returns the owner name for the archive's partial uploads. It differs from the name that backups use,
 * because a concurrent backup deletes the partial uploads under its own name.
 */
export function getArchiveUploadOwner(chain: Pick<ArchiveChain, "cluster" | "origin">): string {
  return `${formatOriginName(chain)}+archive`;
}
