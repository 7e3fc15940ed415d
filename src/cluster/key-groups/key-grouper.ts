import { joinLabels, matchesPattern, splitNamePattern, toWildcardLabel } from "../../base/untrusted-names.ts";
import type { KeyGroup } from "./key-census.ts";

/** A key to group. `name` is decoded as UTF-8. */
export interface MeasuredKey extends Pick<
  KeyGroup,
  "database" | "type" | "bytes" | "bytesWithoutTtl" | "bytesWithFieldTtl"
> {
  name: string;
}

type Totals = Omit<KeyGroup, "database" | "pattern" | "type" | "jobs">;

/** One label of a pattern. `keys` and `bytes` include all longer patterns, and `group` has the keys that end here. */
interface Segment {
  keys: number;
  bytes: number;
  group: Totals | null;
  children: Map<string, Segment> | null;
  /** The wildcard children that also take all new words with their separator. */
  variables: string[] | null;
}

/** The tree is simplified when it exceeds this size, which bounds its memory to a few MB. */
const MAX_SEGMENTS = 10_000;
/** A position with more different words than this holds a variable, such as a user name. */
const MAX_FIXED_WORDS = 32;
/** With more words than this, even the word of one large key is a variable. */
const MANY_WORDS = 256;
/** A word at a variable position stays if its keys have this share of all bytes. */
const HEAVY_SHARE = 0.02;
/** A tree without variable positions becomes small by losing the branches below this share. */
const NEGLIGIBLE_SHARE = 0.002;
const MIN_KEYS_OF_COMMON_WORD = 10;
const MAX_STRAY_SHARE = 0.05;
const MAX_COMMON_GROUPS = 100;

const createSegment = (): Segment => ({ keys: 0, bytes: 0, group: null, children: null, variables: null });

const createTotals = (): Totals => ({
  keys: 0,
  bytes: 0,
  bytesWithoutTtl: 0,
  bytesWithFieldTtl: 0,
  largestKeyBytes: 0,
});

/**
 * Groups keys by database, type and the fixed parts of their names, in bounded memory.
 *
 * `splitNamePattern` removes the parts that do not look like words. A word can be variable too, as in `user:alice:cart`,
 * and only the number of its alternatives shows that.
 */
export class KeyGrouper {
  /** The first label holds the database and the type. */
  private readonly roots = new Map<string, Segment>();
  /** The patterns of the groups that stray groups have joined, by the stray's root label and pattern. */
  private readonly joined = new Map<string, string>();
  private segmentCount = 0;
  private simplifyAt = MAX_SEGMENTS;
  private totalBytes = 0;

  add({ database, name, type, bytes, bytesWithoutTtl, bytesWithFieldTtl }: MeasuredKey): void {
    let segment = this.roots.getOrInsertComputed(`${database} ${type}`, createSegment);
    for (const label of splitNamePattern(name)) {
      segment = findChild(segment, label) ?? this.addChild(segment, label);
      segment.keys++;
      segment.bytes += bytes;
    }
    const group = (segment.group ??= createTotals());
    group.keys++;
    group.bytes += bytes;
    group.bytesWithoutTtl += bytesWithoutTtl;
    group.bytesWithFieldTtl += bytesWithFieldTtl;
    group.largestKeyBytes = Math.max(group.largestKeyBytes, bytes);
    this.totalBytes += bytes;
    if (this.segmentCount > this.simplifyAt) this.shrink();
  }

  /** Returns all groups, largest first. Call it after the last key. */
  listGroups(): KeyGroup[] {
    this.mergeVariableWords(MAX_FIXED_WORDS);
    return [...this.roots]
      .flatMap(([rootLabel, root]) => {
        const [database = "", type = ""] = rootLabel.split(" ");
        const groups = sumByPattern(root);
        for (const [stray, common] of joinStrayGroups(groups, HEAVY_SHARE * this.totalBytes))
          this.joined.set(`${rootLabel} ${stray}`, common);
        return [...groups].map(([pattern, totals]) => ({
          database: Number(database),
          pattern,
          type,
          ...totals,
        }));
      })
      .sort((one, other) => other.bytes - one.bytes);
  }

  /** Returns the pattern of the group that a key was added to. Call it after `listGroups`. */
  findPattern({ database, type, name }: Pick<MeasuredKey, "database" | "type" | "name">): string {
    let segment = this.roots.get(`${database} ${type}`);
    const path: string[] = [];
    for (const label of splitNamePattern(name)) {
      const found = [label, toWildcardLabel(label)].find((each) => segment?.children?.has(each));
      path.push(found ?? "*");
      if (found === undefined) break;
      segment = segment?.children?.get(found);
    }
    const pattern = joinLabels(path);
    return this.joined.get(`${database} ${type} ${pattern}`) ?? pattern;
  }

  private addChild(parent: Segment, label: string): Segment {
    const child = createSegment();
    (parent.children ??= new Map()).set(label, child);
    this.segmentCount++;
    return child;
  }

  /** Merges no more than necessary, because a word that seems rare may still turn out to be heavy. */
  private shrink(): void {
    const isLarge = () => this.segmentCount > MAX_SEGMENTS / 2;
    for (const limit of [MANY_WORDS, MAX_FIXED_WORDS]) if (isLarge()) this.mergeVariableWords(limit);
    if (isLarge()) this.simplify((segment) => cutBranches(segment, NEGLIGIBLE_SHARE * this.totalBytes));
    // With thousands of databases, the tree cannot become small enough.
    this.simplifyAt = Math.max(MAX_SEGMENTS, 2 * this.segmentCount);
  }

  private mergeVariableWords(limit: number): void {
    this.simplify((segment) => mergeChildren(segment, limit, HEAVY_SHARE * this.totalBytes));
  }

  /** Changes each segment, from the roots down, and counts the remaining ones. */
  private simplify(change: (segment: Segment) => void): void {
    const visit = (segment: Segment): number => {
      change(segment);
      let count = 1;
      for (const child of segment.children?.values() ?? []) count += visit(child);
      return count;
    };
    this.segmentCount = [...this.roots.values()].reduce((sum, root) => sum + visit(root), 0);
  }
}

function findChild({ children, variables }: Segment, label: string): Segment | undefined {
  const child = children?.get(label);
  if (child !== undefined || variables === null) return child;
  const wildcard = toWildcardLabel(label);
  return variables.includes(wildcard) ? children?.get(wildcard) : undefined;
}

/** Merges the children into a wildcard wherever more than `limit` of them end with the same separator. */
function mergeChildren(parent: Segment, limit: number, heavyBytes: number): void {
  const { children } = parent;
  if (children === null || children.size <= limit) return;
  const allWords = [...children].filter(([label]) => !label.startsWith("*"));
  for (const [wildcardLabel, words] of Map.groupBy(allWords, ([label]) => toWildcardLabel(label))) {
    if (words.length <= limit) continue;
    const wildcard = children.getOrInsertComputed(wildcardLabel, createSegment);
    parent.variables = [...new Set([...(parent.variables ?? []), wildcardLabel])];
    for (const [label, child] of words) {
      const mayBePersonal = words.length > MANY_WORDS && child.keys < MIN_KEYS_OF_COMMON_WORD;
      if (child.bytes >= heavyBytes && !mayBePersonal) continue;
      children.delete(label);
      mergeSegment(wildcard, child);
    }
  }
}

/** Replaces the children below `minBytes`, and everything after them, with one wildcard. */
function cutBranches(parent: Segment, minBytes: number): void {
  const { children } = parent;
  for (const [label, child] of children ?? []) {
    if (children === null || label === "*" || child.bytes >= minBytes) continue;
    children.delete(label);
    const group = sumByPattern(child).values().reduce(addTotals, createTotals());
    mergeSegment(children.getOrInsertComputed("*", createSegment), { ...child, group, children: null });
    parent.variables = parent.variables?.filter((each) => each !== label) ?? null;
  }
}

function sumByPattern(root: Segment): Map<string, Totals> {
  const groups = new Map<string, Totals>();
  const visit = ({ group, children }: Segment, path: readonly string[]) => {
    for (const [label, child] of children ?? []) visit(child, [...path, label]);
    if (group === null) return;
    const pattern = joinLabels(path);
    groups.set(pattern, addTotals(groups.get(pattern) ?? createTotals(), group));
  };
  visit(root, []);
  return groups;
}

/**
 * Adds each stray group to the narrowest common group whose pattern matches it. Strays are mostly random tokens that happen
 * to contain a word, or to begin or end with a separator.
 *
 * @returns the common pattern for each removed one
 */
function joinStrayGroups(groups: Map<string, Totals>, heavyBytes: number): Map<string, string> {
  const common: { pattern: string; keys: number }[] = [];
  const joined = new Map<string, string>();
  for (const [pattern, totals] of [...groups].sort(([, one], [, other]) => other.keys - one.keys)) {
    const { keys, bytes } = totals;
    const isStrayOf = (each: (typeof common)[number]) =>
      matchesPattern(each.pattern, pattern) &&
      (keys < MIN_KEYS_OF_COMMON_WORD ||
        (keys < MAX_STRAY_SHARE * each.keys && hasSameWords(each.pattern, pattern)));
    const target = bytes < heavyBytes ? common.find(isStrayOf)?.pattern : undefined;
    if (target !== undefined) {
      groups.set(target, addTotals(groups.get(target) ?? createTotals(), totals));
      groups.delete(pattern);
      joined.set(pattern, target);
    } else if (keys > MAX_FIXED_WORDS && common.length < MAX_COMMON_GROUPS) {
      common.push({ pattern, keys });
      common.sort((one, other) => other.pattern.length - one.pattern.length);
    }
  }
  return joined;
}

const hasSameWords = (one: string, other: string): boolean =>
  one.replaceAll(/\P{L}/gu, "") === other.replaceAll(/\P{L}/gu, "");

function mergeSegment(target: Segment, source: Segment): void {
  target.keys += source.keys;
  target.bytes += source.bytes;
  if (source.group !== null) target.group = addTotals(target.group ?? createTotals(), source.group);
  for (const [label, child] of source.children ?? []) {
    const existing = findChild(target, label);
    if (existing === undefined) (target.children ??= new Map()).set(label, child);
    else mergeSegment(existing, child);
  }
}

/** Adds the keys of another group to a group. */
export function addTotals<T extends Totals>(one: T, other: Totals): T {
  return {
    ...one,
    keys: one.keys + other.keys,
    bytes: one.bytes + other.bytes,
    bytesWithoutTtl: one.bytesWithoutTtl + other.bytesWithoutTtl,
    bytesWithFieldTtl: one.bytesWithFieldTtl + other.bytesWithFieldTtl,
    largestKeyBytes: Math.max(one.largestKeyBytes, other.largestKeyBytes),
  };
}
