import { advise, vedette } from "../../../base/remedy.ts";
import { computeStreamSha256 } from "../../store/encoding/checksum-stream.ts";
import { StoreAccessError, StoreFileMissingError, type BackupStore } from "../../store/backup-store.ts";
import type { ArchiveChain, ChainDamage } from "../format/archive-chain.ts";
import { listChainFiles, mapChainFiles, readChainIndex } from "../format/chain-store.ts";
import {
  findFirstSizeProblem,
  listSuspectFiles,
  matchesListing,
  toChainDamage,
  type FileProblem,
  type IndexedFile,
} from "./damage-decision.ts";

/** A check of the listing does not download a larger file. */
const MAX_SUSPECT_BYTES = 64 * 1024 * 1024;

export interface ChainCheckOptions {
  /** `listing` compares names, sizes and times. `content` also reads every file. Neither needs a private key. */
  depth: "listing" | "content";
  signal: AbortSignal;
}

/**
 * Compares a chain with the store, and returns it with its present damage.
 *
 * @throws if the store fails, which says nothing about the chain
 */
export async function checkChain(
  store: BackupStore,
  chain: ArchiveChain,
  options: ChainCheckOptions,
): Promise<ArchiveChain> {
  const damage = await findDamage(store, chain, options);
  if (damage?.problem === "missing" && (await store.isListingComplete?.()) === false)
    throw createIncompleteListingError(`checking ${chain.id}`, store, damage.file);
  return { ...chain, damage };
}

async function findDamage(
  store: BackupStore,
  chain: ArchiveChain,
  { depth, signal }: ChainCheckOptions,
): Promise<ChainDamage | undefined> {
  const listing = await listChainFiles(store, chain.id);
  const suspects = listSuspectFiles(chain, listing);
  if (depth === "listing" && suspects.length === 0 && matchesListing(chain, listing)) return undefined;
  const index = await readChainIndex(store, chain, listing);
  const files = [chain.base, ...index.segments];
  const unlisted = findFirstSizeProblem(files, listing);
  const listed =
    unlisted === null
      ? files
      : files.slice(
          0,
          files.findIndex(({ file }) => file === unlisted.file),
        );
  const altered = await mapChainFiles(listed, signal, async (each) => {
    if (depth === "content" || (suspects.includes(each.file) && each.bytes <= MAX_SUSPECT_BYTES))
      return compareChecksum(store, each, signal);
    return chain.damage?.file === each.file && chain.damage.problem === "checksum" ? chain.damage : null;
  });
  // Of several neighbors that were overwritten together, only the last one is out of order.
  for (let first = altered.findIndex((each) => each !== null); first > 0; first--) {
    const previous = listed[first - 1];
    if (previous === undefined || previous.bytes > MAX_SUSPECT_BYTES) break;
    if ((altered[first - 1] = await compareChecksum(store, previous, signal)) === null) break;
  }
  const problem = altered.find((each) => each !== null) ?? unlisted ?? index.problem;
  return problem === null ? undefined : toChainDamage(chain, index, problem);
}

/** Reads a stored file, and returns its problem, or null if it is intact. */
async function compareChecksum(
  store: BackupStore,
  { file, bytes, sha256 }: IndexedFile,
  signal: AbortSignal,
): Promise<FileProblem | null> {
  try {
    const actual = await computeStreamSha256(await store.open(file), bytes, signal);
    return actual === sha256 ? null : { file, problem: "checksum" };
  } catch (error) {
    if (error instanceof StoreFileMissingError) return { file, problem: "missing" };
    throw error;
  }
}

/** Returns the error for a file that may be on a host that did not reply. */
export function createIncompleteListingError(
  action: string,
  store: BackupStore,
  file: string,
): StoreAccessError {
  return new StoreAccessError(`${action}: no host that replies has ${file} in ${store.location}`, {
    isRefusal: true,
    next: advise`run ${vedette`status`} to see which host is down, and retry when it is back`,
  });
}
