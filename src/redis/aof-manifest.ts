/** The append-only files that make up the data set, according to Redis's AOF manifest. */
export interface AofFiles {
  /** The base file; null until the first one is written. */
  base: string | null;
  /** The incremental files, in the order in which Redis loads them. */
  increments: string[];
}

/**
 * Parses an AOF manifest (aof.c, aofLoadManifestFromFile). Returns null if it is malformed.
 *
 * Each line is `file NAME seq N type T`, where T is `b` for the base, `i` for an incremental file, or `h` for
 * a history file that Redis is about to delete.
 */
export function parseAofManifest(text: string): AofFiles | null {
  const files: AofFiles = { base: null, increments: [] };
  for (const line of text.split("\n").map((each) => each.trim())) {
    if (line === "" || line.startsWith("#")) continue;
    const [, quoted, plain, type] =
      /^file (?:"([^"]*)"|(\S+)) seq \d+ type ([bhi])(?: .*)?$/.exec(line) ?? [];
    const name = quoted ?? plain;
    if (name === undefined || name.includes("/")) return null;
    if (type === "b") files.base = name;
    if (type === "i") files.increments.push(name);
  }
  return files;
}

/** The most that is read of a node's AOF manifest, in bytes. A real one has a short line for each file. */
export const MAX_AOF_MANIFEST_BYTES = 1024 * 1024;

/** Returns the sequence number of an incremental file, or 0 for any other name. */
export function parseIncrementNumber(name: string): number {
  return Number(/\.(\d+)\.incr\.aof$/.exec(name)?.[1] ?? 0);
}
