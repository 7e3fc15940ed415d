import { getFileStem, isValidStoreFileName } from "../backup-store.ts";

/** Returns the keys and the common prefixes of a listing page, sorted. */
export function listKeys(
  objects: readonly { Key?: string | undefined }[] = [],
  prefixes: readonly { Prefix?: string | undefined }[] = [],
): string[] {
  return [...objects.map(({ Key = "" }) => Key), ...prefixes.map(({ Prefix = "" }) => Prefix)].sort();
}

/** Returns the stems of the keys that name a file directly in `folder`. */
export function toStems(folder: string, keys: readonly string[]): string[] {
  return keys
    .map((key) => key.slice(folder.length))
    .filter(isValidStoreFileName)
    .map(getFileStem);
}

/**
 * Returns a marker that follows all files with the stem of the last key, or null if that key is no file with a suffix.
 *
 * The server's own marker does not work with the delimiter ".": MinIO (2025-01) then repeats a page forever if a stem has more
 * than 1,000 files. This one also saves pages on a server that ignores the delimiter.
 */
export function getMarkerAfterStem(folder: string, keys: readonly string[]): string | null {
  const name = keys.at(-1)?.slice(folder.length) ?? "";
  // "~" follows every character of a valid name.
  return isValidStoreFileName(name) && name.includes(".") ? `${folder}${getFileStem(name)}.~` : null;
}
