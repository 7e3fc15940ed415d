import { listWiderPatterns } from "../../base/untrusted-names.ts";
import type { KeyGroup } from "./key-census.ts";
import { addTotals } from "./key-grouper.ts";

/** A family counts only if it has this many times the bytes of its largest member. Otherwise, that member says more. */
const MIN_FAMILY_FACTOR = 3;

/** Groups of one type that differ only in their database and in at most one word, such as a tenant's name. */
export interface KeyFamily {
  /** Largest first. */
  members: KeyGroup[];
  /** The sums of the members, with the database of the largest one and a pattern that matches all of them. */
  total: KeyGroup;
}

/**
 * Returns the largest family whose bytes are spread over its members, or null if there is none.
 * @param amounts the size or the growth of each group, in bytes
 */
export function findLargestKeyFamily(amounts: ReadonlyMap<KeyGroup, number>): KeyFamily | null {
  const families = new Map<
    string,
    { pattern: string; members: KeyGroup[]; bytes: number; maxBytes: number }
  >();
  for (const [group, bytes] of [...amounts].filter((each) => each[1] > 0).sort((a, b) => b[1] - a[1]))
    for (const pattern of new Set([group.pattern, ...listWiderPatterns(group.pattern)])) {
      const id = `${group.type} ${pattern}`;
      const family = families.get(id) ?? { pattern, members: [], bytes: 0, maxBytes: bytes };
      families.set(id, { ...family, members: [...family.members, group], bytes: family.bytes + bytes });
    }
  // The sort is stable, so the narrowest pattern wins a tie.
  const [largest] = [...families.values()]
    .filter(({ bytes, maxBytes }) => bytes >= MIN_FAMILY_FACTOR * maxBytes)
    .sort((one, other) => other.bytes - one.bytes);
  if (largest === undefined) return null;
  const { members, pattern } = largest;
  return { members, total: { ...members.reduce(addTotals), pattern } };
}
