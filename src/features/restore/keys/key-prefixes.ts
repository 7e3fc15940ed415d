import { formatKeyName } from "./key-batches.ts";

/** The number of keys in one database that share a prefix. */
export interface PrefixCount {
  db: number;
  /** The name up to its first colon, such as `session:*`. Null for the keys without a colon, and for the smallest groups. */
  prefix: string | null;
  keys: number;
}

/** These limits apply to each database. Names that start with an ID would otherwise give one group for each key. */
const MAX_COUNTED_PREFIXES = 10_000;
const MAX_LISTED_PREFIXES = 20;

/** Counts keys by database and prefix. */
export class PrefixCounter {
  private readonly databases = new Map<number, Map<string | null, number>>();

  add(db: number, name: Buffer): void {
    const counts = this.databases.get(db) ?? new Map<string | null, number>();
    this.databases.set(db, counts);
    const colon = name.indexOf(":");
    const own = colon === -1 ? null : name.toString("latin1", 0, colon + 1);
    const prefix = counts.has(own) || counts.size < MAX_COUNTED_PREFIXES ? own : null;
    counts.set(prefix, (counts.get(prefix) ?? 0) + 1);
  }

  /** Returns the groups by database, the largest first. Their counts add up to the number of keys. */
  list(): PrefixCount[] {
    return [...this.databases]
      .toSorted(([a], [b]) => a - b)
      .flatMap(([db, counts]) => {
        const named = [...counts]
          .flatMap(([prefix, keys]) => (prefix === null ? [] : [{ prefix, keys }]))
          .toSorted((a, b) => b.keys - a.keys || a.prefix.localeCompare(b.prefix))
          .slice(0, MAX_LISTED_PREFIXES)
          .map(({ prefix, keys }) => ({
            db,
            prefix: `${formatKeyName(Buffer.from(prefix, "latin1"))}*`,
            keys,
          }));
        const total = [...counts.values()].reduce((sum, keys) => sum + keys, 0);
        const others = named.reduce((rest, { keys }) => rest - keys, total);
        return others === 0 ? named : [...named, { db, prefix: null, keys: others }];
      });
  }
}

/** Renders one line for each group, such as `100 db0 session:*`. */
export function renderPrefixCounts(counts: readonly PrefixCount[], indent: string): string[] {
  const width = Math.max(0, ...counts.map(({ keys }) => String(keys).length));
  return counts.map(
    ({ db, prefix, keys }) => `${indent}${String(keys).padStart(width)} db${db} ${prefix ?? "(other names)"}`,
  );
}
