import { describeError } from "../../base/errors.ts";
import { NewerManifestError } from "./backup-manifest.ts";
import {
  isStoreError,
  isStoreOutage,
  StoreAccessError,
  type BackupStore,
  type BackupStoreFile,
} from "../store/backup-store.ts";

/** The number of manifests that are read concurrently. */
const READ_CONCURRENCY = 8;

/** A manifest that exists but cannot currently be read. */
export interface UnreadableManifest {
  /** The ID of the backup or chain. */
  id: string;
  /** Starts with the name of the file. */
  reason: string;
  /** True if a later version of Vedette wrote it. It is then not damaged. */
  isNewerFormat: boolean;
  /**
   * Set if the store refused the file, which is then not known to be damaged.
   *
   * Its permissions can be the cause.
   */
  isStoreError?: true;
}

export interface ManifestReadResult<T> {
  found: T[];
  unreadable: UnreadableManifest[];
}

interface ManifestKind<T> {
  /** The part of the file name before the first `-`. */
  name: string;
  /** The size limit; a larger manifest is not read. */
  maxBytes: number;
  /** Parses a manifest. Throws an error with the reason if the text is invalid. */
  parse: (text: string) => T;
}

/**
 * Reads and parses the manifests among a store's files. An unreadable manifest, such as one in an archival
 * storage class, is listed separately and does not affect the others.
 *
 * @throws VedetteError if the store fails for a reason that does not concern one file; see `isStoreOutage`
 */
export async function readManifests<T extends { id: string }>(
  store: Pick<BackupStore, "location" | "read" | "isListingComplete">,
  files: readonly BackupStoreFile[],
  { name: kind, maxBytes, parse }: ManifestKind<T>,
): Promise<ManifestReadResult<T>> {
  const ids = files.flatMap(({ name }) =>
    name.startsWith(`${kind}-`) && name.endsWith(".json") ? [name.slice(0, -".json".length)] : [],
  );
  const result: ManifestReadResult<T> = { found: [], unreadable: [] };
  for (let i = 0; i < ids.length; i += READ_CONCURRENCY) {
    const readOne = async (id: string) => {
      try {
        const text = await store.read(`${id}.json`, maxBytes);
        if (text === null && (await store.isListingComplete?.()) === false)
          throw new StoreAccessError(`reading ${store.location}: no reachable host has the file`, {
            isRefusal: true,
          });
        if (text === null) return; // deleted since it was listed
        const manifest = parse(text);
        // Ignore a copy under another name. Deleting the copy would delete the original's files.
        if (manifest.id === id) result.found.push(manifest);
      } catch (error) {
        if (isStoreOutage(error)) throw error;
        result.unreadable.push({
          id,
          reason: `${id}.json: ${extractReason(error, store.location)}`,
          isNewerFormat: error instanceof NewerManifestError,
          ...(isStoreError(error) && { isStoreError: true }),
        });
      }
    };
    await Promise.all(ids.slice(i, i + READ_CONCURRENCY).map(readOne));
  }
  return { ...result, unreadable: result.unreadable.toSorted((a, b) => b.id.localeCompare(a.id)) };
}

/**
 * Returns an error's description without its leading action and location, which the caller already displays.
 */
function extractReason(error: unknown, location: string): string {
  const description = describeError(error);
  const separator = description.indexOf(": ", Math.max(0, description.indexOf(location)));
  return separator === -1 ? description : description.slice(separator + 2);
}
