import { KeyGrouper } from "../../cluster/key-groups/key-grouper.ts";

/** The number of keys in one database whose names have the same fixed parts. */
export interface PrefixCount {
  db: number;
  /** A pattern such as `cart:*:items`. Null for the names without a fixed part, and for the smallest groups. */
  prefix: string | null;
  keys: number;
}

/** This limit applies to each database. */
const MAX_LISTED_PREFIXES = 20;

/** Counts keys in the groups that a key census would show, apart from their type. */
export class PrefixCounter {
  private readonly grouper = new KeyGrouper();

  add(db: number, name: Buffer): void {
    // With one byte for each key, the number of keys decides which groups matter.
    const sizes = { bytes: 1, bytesWithoutTtl: 0, bytesWithFieldTtl: 0 };
    this.grouper.add({ database: db, name: name.toString(), type: "", ...sizes });
  }

  /** Returns the groups by database, the largest first. Their counts add up to the number of keys. */
  list(): PrefixCount[] {
    return [...Map.groupBy(this.grouper.listGroups(), ({ database }) => database)]
      .toSorted(([a], [b]) => a - b)
      .flatMap(([db, groups]) => {
        const named = groups
          .filter(({ pattern }) => pattern !== "*")
          .toSorted((a, b) => b.keys - a.keys || a.pattern.localeCompare(b.pattern))
          .slice(0, MAX_LISTED_PREFIXES)
          .map(({ pattern, keys }) => ({ db, prefix: pattern, keys }));
        const total = groups.reduce((sum, { keys }) => sum + keys, 0);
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
