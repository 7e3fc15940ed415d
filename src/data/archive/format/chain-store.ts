import { setMaxListeners } from "node:events";
import { VedetteError } from "../../../base/errors.ts";
import { mapConcurrently } from "../../../base/map-concurrently.ts";
import type { BackupStore } from "../../store/backup-store.ts";
import { readManifests, type UnreadableManifest } from "../../catalog/read-manifests.ts";
import {
  isBackupOwnedBy,
  formatOriginName,
  type BackupOwnershipFields,
  type BackupOwnerIdentity,
} from "../../catalog/backup-ownership.ts";
import {
  countSegments,
  getAofChainBytes,
  isIndexPageFile,
  isSegmentFile,
  parseArchiveChainManifest,
  type ArchiveChain,
} from "./archive-chain.ts";
import { joinIndexPages, MAX_PAGE_BYTES, parseIndexPage, type ChainIndex } from "./chain-index.ts";
import type { ChainListing } from "../check/damage-decision.ts";

/**
 * The maximum size of a chain manifest, like `MAX_MANIFEST_BYTES` for backups. One of schema 1 can list 86,400 segments.
 */
const MAX_CHAIN_MANIFEST_BYTES = 64 * 1024 * 1024;

export const CHAIN_MANIFEST_KIND = {
  name: "chain",
  maxBytes: MAX_CHAIN_MANIFEST_BYTES,
  parse: parseArchiveChainManifest,
};

/** A chain has thousands of small files, so the time for it is mostly the store's latency. */
const STORE_CONCURRENCY = 16;

/** Like `mapConcurrently`, for the requests for a chain's files. Each may listen to `signal`. */
export function mapChainFiles<T, R>(
  files: readonly T[],
  signal: AbortSignal,
  work: (file: T) => Promise<R>,
): Promise<R[]> {
  setMaxListeners(0, signal);
  return mapConcurrently(files, STORE_CONCURRENCY, async (file) => {
    signal.throwIfAborted();
    return work(file);
  });
}

export interface AofChainCatalog {
  own: ArchiveChain[];
  /** Chains that belong to other clusters or have an unknown owner. */
  others: ArchiveChain[];
  /** Chains whose manifest cannot be read, so their owner is unknown. */
  unreadable: UnreadableManifest[];
  /** The IDs of all chains that have a file, even without a manifest. */
  ids: string[];
}

/** Reads all chain manifests in a store and groups them by ownership. It lists no segments. */
export async function readAofChainCatalog(
  store: BackupStore,
  owner: BackupOwnerIdentity,
): Promise<AofChainCatalog> {
  const ids = await store.listStems("chain-");
  const files = ids.map((id) => ({ name: `${id}.json`, bytes: 0 }));
  const { found, unreadable } = await readManifests(store, files, CHAIN_MANIFEST_KIND);
  const own = new Set(found.filter((chain) => isBackupOwnedBy(owner, getAofChainOwnershipFields(chain))));
  return { own: [...own], others: found.filter((chain) => !own.has(chain)), unreadable, ids };
}

/** Lists the files of a chain. Read its manifest first, because an active chain keeps growing. */
export async function listChainFiles(store: BackupStore, id: string): Promise<ChainListing> {
  return new Map((await store.list(`${id}.`)).map((file) => [file.name, file]));
}

/** Reads the index pages in a chain's listing, and returns its segments. */
export async function readChainIndex(
  store: BackupStore,
  chain: ArchiveChain,
  listing: ChainListing,
): Promise<ChainIndex> {
  const files = [...listing.values()].filter(({ name }) => isIndexPageFile(chain.id, name));
  const pages = await mapConcurrently(files, STORE_CONCURRENCY, async ({ name, bytes }) => {
    const text = bytes > MAX_PAGE_BYTES ? "" : await store.read(name, MAX_PAGE_BYTES);
    return text === null ? [] : [[name, parseIndexPage(chain.id, name, text)] as const];
  });
  return joinIndexPages(chain, new Map(pages.flat()));
}

/** Returns the summary of a chain that is used to determine its owner. */
export function getAofChainOwnershipFields(chain: ArchiveChain): BackupOwnershipFields {
  const { id, cluster, origin, from } = chain;
  return { id, cluster, origin, time: from, bytes: getAofChainBytes(chain) };
}

/** Reads a chain's manifest. Returns null if it does not exist or describes another chain, and throws if it is unreadable. */
export async function readAofChainManifest(store: BackupStore, id: string): Promise<ArchiveChain | null> {
  const text = await store.read(`${id}.json`, MAX_CHAIN_MANIFEST_BYTES);
  const chain = text === null ? null : parseArchiveChainManifest(text);
  return chain?.id === id ? chain : null;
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
    (stored.ended !== null || stored.until > chain.until || countSegments(stored) > countSegments(chain))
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
 * Deletes all files of a chain, including those that an overlapping or killed run has left. The manifest is deleted last, so
 * that an interrupted deletion stays visible and is retried.
 */
export async function deleteAofChain(
  store: BackupStore,
  { id, base }: ArchiveChain,
  signal: AbortSignal,
): Promise<void> {
  const names = [...(await listChainFiles(store, id)).keys()];
  const segments = names.filter((name) => isSegmentFile(id, name)).toReversed();
  for (const group of [
    segments,
    names.filter((name) => isIndexPageFile(id, name)),
    [base.file],
    [`${id}.json`],
  ])
    await mapChainFiles(group, signal, (name) => store.delete(name));
}

/**
 * Returns the owner name for the archive's partial uploads. It differs from the name that backups use,
 * because a concurrent backup deletes the partial uploads under its own name.
 */
export function getArchiveUploadOwner(chain: Pick<ArchiveChain, "cluster" | "origin">): string {
  return `${formatOriginName(chain)}+archive`;
}
