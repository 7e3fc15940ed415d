/** The append-only files that make up the data set, according to Redis's AOF manifest. */
export interface AofFiles {
  /** The base file; null until the first one is written. */
  base: string | null;
  /** The incremental files, in the order in which Redis loads them. */
  increments: string[];
}

/** A line of a manifest. The type is `b` for the base, `i` for an incremental file, or `h` for a file that Redis is about to delete. */
export interface AofManifestEntry {
  name: string;
  sequence: number;
  type: string;
}

/** Parses each line `file NAME seq N type T` (aof.c, aofLoadManifestFromFile), with null for a malformed or truncated one. */
export function parseAofManifestLines(text: string): (AofManifestEntry | null)[] {
  const lines = text.split("\n").map((each) => each.trim());
  return lines
    .filter((line) => line !== "" && !line.startsWith("#"))
    .map((line) => {
      const [, quoted, name = quoted, sequence, type = ""] =
        /^file (?:"([^"]*)"|(\S+)) seq (\d{1,15}) type ([bhi])(?: .*)?$/.exec(line) ?? [];
      return name === undefined || name.includes("/") ? null : { name, sequence: Number(sequence), type };
    });
}

/** Parses a whole manifest. Returns null if it is malformed. */
export function parseAofManifest(text: string): AofFiles | null {
  const entries = parseAofManifestLines(text);
  const listNames = (type: string): string[] =>
    entries.flatMap((each) => (each?.type === type ? each.name : []));
  return entries.includes(null) ? null : { base: listNames("b").at(-1) ?? null, increments: listNames("i") };
}

/** Returns the manifest of these files. It numbers the incremental files in ascending order, as Redis requires. */
export function formatAofManifest({ base, increments }: AofFiles): string {
  const formatLine = (name: string, index: number, type: string): string =>
    `file ${/[\s\\]/.test(name) ? `"${name}"` : name} seq ${index + 1} type ${type}\n`;
  return (
    (base === null ? "" : formatLine(base, 0, "b")) +
    increments.map((name, index) => formatLine(name, index, "i")).join("")
  );
}

/** The most that is read of a node's AOF manifest, in bytes. A real one has a short line for each file. */
export const MAX_AOF_MANIFEST_BYTES = 1024 * 1024;

/** Returns the sequence number of an incremental file, or 0 for any other name. */
export function parseIncrementNumber(name: string): number {
  return Number(/(?:^|\.)(\d+)\.incr\.aof$/.exec(name)?.[1] ?? 0);
}
