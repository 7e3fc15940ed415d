import { describeError, VedetteError } from "../../../errors.ts";
import { isStoreUnreachableError } from "../store/s3/failures.ts";
import type { BackupStore, StoredFile } from "../store/store.ts";

/** Read at the same time. */
const READ_CONCURRENCY = 8;

/** A manifest that is there, and that nobody can read now. */
export interface UnreadableManifest {
  /** Of the backup or the chain. */
  id: string;
  why: string;
}

export interface ManifestReadResult<T> {
  found: T[];
  unread: UnreadableManifest[];
}

interface ManifestKind<T> {
  /** The prefix of their file names, before `-`. */
  name: string;
  /** A larger one is not read. */
  maxBytes: number;
  /** Throws with the reason for a text that it does not understand. */
  parse: (text: string) => T;
}

/**
 * The manifests among the files of a store, as far as they can be had: one that cannot (it lies in an archive class of its
 * bucket, say) hides no other. Throws when the store itself has gone silent.
 */
export async function readManifests<T extends { id: string }>(
  store: BackupStore,
  files: readonly StoredFile[],
  { name: kind, maxBytes, parse }: ManifestKind<T>,
): Promise<ManifestReadResult<T>> {
  const ids = files.flatMap(({ name }) =>
    name.startsWith(`${kind}-`) && name.endsWith(".json") ? [name.slice(0, -".json".length)] : [],
  );
  const result: ManifestReadResult<T> = { found: [], unread: [] };
  for (let i = 0; i < ids.length; i += READ_CONCURRENCY) {
    const readOne = async (id: string) => {
      try {
        const text = await store.read(`${id}.json`, maxBytes);
        if (text === null) return; // deleted meanwhile
        const manifest = parse(text);
        // Of a copy under another name the files would be taken for the backup's own, and deleted with it.
        if (manifest.id === id) result.found.push(manifest);
      } catch (error) {
        if (error instanceof VedetteError && isStoreUnreachableError(error.cause)) throw error;
        result.unread.push({ id, why: extractReason(error, store.place) });
      }
    };
    await Promise.all(ids.slice(i, i + READ_CONCURRENCY).map(readOne));
  }
  return { ...result, unread: result.unread.toSorted((a, b) => b.id.localeCompare(a.id)) };
}

/** Without what was done, and where: that is told beside it. */
function extractReason(error: unknown, location: string): string {
  const description = describeError(error);
  const separator = description.indexOf(": ", Math.max(0, description.indexOf(location)));
  return separator === -1 ? description : description.slice(separator + 2);
}
