import { explain, VedetteError } from "../../../errors.ts";
import { isSilent } from "../store/s3/failures.ts";
import type { BackupStore, StoredFile } from "../store/store.ts";

/** Read at the same time. */
const AT_ONCE = 8;

/** A manifest that is there, and that nobody can read now. */
export interface Unread {
  /** Of the backup or the chain. */
  id: string;
  why: string;
}

export interface Manifests<T> {
  found: T[];
  unread: Unread[];
}

interface Kind<T> {
  /** The prefix of their file names, before `-`. */
  name: string;
  /** A larger one is not read. */
  mostBytes: number;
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
  { name: kind, mostBytes, parse }: Kind<T>,
): Promise<Manifests<T>> {
  const ids = files.flatMap(({ name }) =>
    name.startsWith(`${kind}-`) && name.endsWith(".json") ? [name.slice(0, -".json".length)] : [],
  );
  const all: Manifests<T> = { found: [], unread: [] };
  for (let i = 0; i < ids.length; i += AT_ONCE) {
    const one = async (id: string) => {
      try {
        const text = await store.read(`${id}.json`, mostBytes);
        if (text === null) return; // deleted meanwhile
        const manifest = parse(text);
        // Of a copy under another name the files would be taken for the backup's own, and deleted with it.
        if (manifest.id === id) all.found.push(manifest);
      } catch (error) {
        if (error instanceof VedetteError && isSilent(error.cause)) throw error;
        all.unread.push({ id, why: reasonOf(error, store.place) });
      }
    };
    await Promise.all(ids.slice(i, i + AT_ONCE).map(one));
  }
  return { ...all, unread: all.unread.toSorted((a, b) => b.id.localeCompare(a.id)) };
}

/** Without what was done, and where: that is told beside it. */
function reasonOf(error: unknown, place: string): string {
  const said = explain(error);
  const at = said.indexOf(": ", Math.max(0, said.indexOf(place)));
  return at === -1 ? said : said.slice(at + 2);
}
