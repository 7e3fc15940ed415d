import type { BackupStore } from "../store/store.ts";
import { readManifests, type Unread } from "../kept/manifests.ts";
import { isOwn, nameOfOrigin, type Kept, type Owner } from "../kept/owner.ts";
import { bytesOf, filesOf, parseChain, type Chain } from "./chain.ts";

/** As `MANIFEST_BYTES`: a chain of a day that grows every second has 86,400 segments. */
const CHAIN_BYTES = 64 * 1024 * 1024;

export interface Chains {
  own: Chain[];
  /** Of other clusters, and those of which nobody can tell whose they are. */
  others: Chain[];
  /** Whose they are nobody knows. */
  unread: Unread[];
  /** IDs of the chains with a file behind a delete marker. Empty unless the store is from `includeHidden`. */
  hidden: Set<string>;
}

export async function chainsOf(store: BackupStore, owner: Owner): Promise<Chains> {
  const kind = { name: "chain", mostBytes: CHAIN_BYTES, parse: parseChain };
  const files = await store.list();
  const { found, unread } = await readManifests(store, files, kind);
  const hiddenFiles = new Set(files.flatMap(({ name, isHidden }) => (isHidden ? [name] : [])));
  const hidden = found.filter((chain) => filesOf(chain).some((file) => hiddenFiles.has(file)));
  const own = new Set(found.filter((chain) => isOwn(owner, keptOf(chain))));
  return {
    own: [...own],
    others: found.filter((chain) => !own.has(chain)),
    unread,
    hidden: new Set(hidden.map(({ id }) => id)),
  };
}

export function keptOf(chain: Chain): Kept {
  const { id, cluster, origin, from } = chain;
  return { id, cluster, origin, time: from, bytes: bytesOf(chain) };
}

/** Null when there is none. Throws for one that cannot be read. */
export async function readChain(store: BackupStore, id: string): Promise<Chain | null> {
  const text = await store.read(`${id}.json`, CHAIN_BYTES);
  return text === null ? null : parseChain(text);
}

export async function writeChain(store: BackupStore, chain: Chain): Promise<void> {
  await store.replace(`${chain.id}.json`, `${JSON.stringify(chain)}\n`);
}

/** The manifest goes last: what was cut short is seen, and deleted another time. */
export async function deleteChain(store: BackupStore, chain: Chain): Promise<void> {
  for (const file of filesOf(chain)) await store.delete(file);
}

/** Under whose name half-written files are: backups of the cluster go on at the same time, and clear away what is theirs. */
export function archiverOf(chain: Pick<Chain, "cluster" | "origin">): string {
  return `${nameOfOrigin(chain)}+archive`;
}
