import { splitNamePattern } from "../../base/untrusted-names.ts";
import type { KeyGroup } from "../key-census.ts";

/** A key as the census reads it. `name` has one character for each byte, and may be shortened. */
export interface MeasuredKey {
  database: number;
  name: string;
  type: string;
  bytes: number;
  hasTtl: boolean;
}

/** One segment of a pattern. The totals include all longer patterns, and `group` has the keys that end here. */
interface Segment {
  keys: number;
  bytes: number;
  group: Omit<KeyGroup, "database" | "pattern" | "type"> | null;
  children: Map<string, Segment> | null;
  /** The separators before which the children's words are variable. New words then go to the wildcard. */
  variableBefore: string[] | null;
}

/** The tree is simplified when it exceeds this size, which bounds its memory to a few MB. */
const MAX_SEGMENTS = 10_000;
/** A position with more different words than this holds a variable, such as a user name. */
const MAX_FIXED_WORDS = 32;
/** With more words than this, even the word of one large key is a variable. */
const MANY_WORDS = 256;
/** A word at a variable position stays if its keys have this share of all bytes. */
const HEAVY_SHARE = 0.02;
const MIN_KEYS_OF_COMMON_WORD = 10;
/** Up to 5% of random Base64 tokens begin with a word and a separator. */
const MAX_STRAY_SHARE = 0.1;

const createSegment = (): Segment => ({
  keys: 0,
  bytes: 0,
  group: null,
  children: null,
  variableBefore: null,
});

const createTotals = () => ({ keys: 0, bytes: 0, bytesWithoutTtl: 0, largestKeyBytes: 0 });

const SEPARATORS = [":", "/", "|", "_", "-", "."];

const getSeparator = (label: string) => (SEPARATORS.includes(label.slice(-1)) ? label.slice(-1) : "");

/** Splits the pattern of a name after every separator, so that `session_alice` and `session_bob` share `session_`. */
const splitLabels = (name: string) =>
  splitNamePattern(name).flatMap((segment) =>
    /[-_.]./.test(segment) ? segment.split(/(?<=[-_.])/) : segment,
  );

/**
 * Groups keys by database, type and the fixed parts of their names, in bounded memory.
 *
 * `splitNamePattern` removes the parts that do not look like words. A word can be variable too, as in `user:alice:cart`,
 * and only the number of its alternatives shows that.
 */
export class KeyGrouper {
  /** The first label holds the database and the type. */
  private readonly roots = new Map<string, Segment>();
  private segmentCount = 0;
  private simplifyAt = MAX_SEGMENTS;
  private totalBytes = 0;

  add({ database, name, type, bytes, hasTtl }: MeasuredKey): void {
    const rootLabel = `${database} ${type}`;
    let segment = this.roots.get(rootLabel);
    if (segment === undefined) this.roots.set(rootLabel, (segment = createSegment()));
    for (const label of splitLabels(name)) {
      segment = findChild(segment, label) ?? this.addChild(segment, label);
      segment.keys++;
      segment.bytes += bytes;
    }
    const group = (segment.group ??= createTotals());
    group.keys++;
    group.bytes += bytes;
    if (!hasTtl) group.bytesWithoutTtl += bytes;
    group.largestKeyBytes = Math.max(group.largestKeyBytes, bytes);
    this.totalBytes += bytes;
    if (this.segmentCount > this.simplifyAt) this.shrink();
  }

  /** Returns all groups, largest first. Call it after the last key. */
  listGroups(): KeyGroup[] {
    this.mergeVariableWords(MAX_FIXED_WORDS);
    for (const root of this.roots.values()) mergeStrayWords(root, HEAVY_SHARE * this.totalBytes);
    const groups = new Map<string, KeyGroup>();
    for (const [rootLabel, root] of this.roots) {
      const [database = "", type = ""] = rootLabel.split(" ");
      const visit = ({ group, children }: Segment, path: string) => {
        for (const [label, child] of children ?? []) visit(child, path + label);
        if (group === null) return;
        const pattern = joinWildcards(path);
        const id = `${rootLabel} ${pattern}`;
        groups.set(id, { database: Number(database), pattern, type, ...addGroups(groups.get(id), group) });
      };
      visit(root, "");
    }
    return [...groups.values()].sort((one, other) => other.bytes - one.bytes);
  }

  /** Returns the pattern of the group that a key was added to. Call it after `listGroups`. */
  findPattern({ database, type, name }: MeasuredKey): string {
    let segment = this.roots.get(`${database} ${type}`);
    let path = "";
    for (const label of splitLabels(name)) {
      const found = segment?.children?.has(label) === true ? label : `*${getSeparator(label)}`;
      segment = segment?.children?.get(found);
      path += found;
    }
    return joinWildcards(path);
  }

  private addChild(parent: Segment, label: string): Segment {
    const child = createSegment();
    (parent.children ??= new Map()).set(label, child);
    this.segmentCount++;
    return child;
  }

  /** Merges no more than necessary, because a word that seems rare may still turn out to be heavy. */
  private shrink(): void {
    for (const limit of [MANY_WORDS, MAX_FIXED_WORDS, 4, 0])
      if (this.segmentCount > MAX_SEGMENTS / 2) this.mergeVariableWords(limit);
    // With thousands of databases, the tree cannot become small enough.
    this.simplifyAt = Math.max(MAX_SEGMENTS, 2 * this.segmentCount);
  }

  private mergeVariableWords(limit: number): void {
    const visit = (segment: Segment): number => {
      mergeChildren(segment, limit, HEAVY_SHARE * this.totalBytes);
      let count = 1;
      for (const child of segment.children?.values() ?? []) count += visit(child);
      return count;
    };
    this.segmentCount = [...this.roots.values()].reduce((sum, root) => sum + visit(root), 0);
  }
}

function findChild({ children, variableBefore }: Segment, label: string): Segment | undefined {
  const child = children?.get(label);
  if (child !== undefined || variableBefore === null) return child;
  const separator = getSeparator(label);
  return variableBefore.includes(separator) ? children?.get(`*${separator}`) : undefined;
}

/** Merges the children into a wildcard wherever more than `limit` of them end with the same separator. */
function mergeChildren(parent: Segment, limit: number, heavyBytes: number): void {
  const { children } = parent;
  if (children === null || children.size <= limit) return;
  for (const separator of ["", ...SEPARATORS]) {
    const wildcardLabel = `*${separator}`;
    const words = [...children].filter(
      ([label]) => getSeparator(label) === separator && label !== wildcardLabel,
    );
    if (words.length <= limit) continue;
    const wildcard = children.get(wildcardLabel) ?? createSegment();
    children.set(wildcardLabel, wildcard);
    parent.variableBefore = [...new Set([...(parent.variableBefore ?? []), separator])];
    for (const [label, child] of words) {
      const mayBePersonal = words.length > MANY_WORDS && child.keys < MIN_KEYS_OF_COMMON_WORD;
      if (child.bytes >= heavyBytes && !mayBePersonal) continue;
      children.delete(label);
      mergeSegment(wildcard, child);
    }
  }
}

/**
 * Merges the rare words next to a common wildcard. They are the random tokens that happen to begin with letters: single keys,
 * or the few whose letters end with a `-` or `_` of Base64.
 */
function mergeStrayWords({ children }: Segment, heavyBytes: number): void {
  if (children === null) return;
  const wildcard = children.get("*");
  for (const [label, child] of children) {
    const maxKeys = /[-_]$/.test(label) ? Math.max(1, MAX_STRAY_SHARE * (wildcard?.keys ?? 0)) : 1;
    const isStray = child.keys <= maxKeys && child.bytes < heavyBytes;
    if (wildcard !== undefined && wildcard.keys > MAX_FIXED_WORDS && isStray) {
      children.delete(label);
      wildcard.group = addGroups(wildcard.group, sumGroups(child));
    } else mergeStrayWords(child, heavyBytes);
  }
}

function sumGroups({ group, children }: Segment): NonNullable<Segment["group"]> {
  return [...(children?.values() ?? [])].map(sumGroups).reduce(addGroups, group ?? createTotals());
}

function mergeSegment(target: Segment, source: Segment): void {
  target.keys += source.keys;
  target.bytes += source.bytes;
  if (source.group !== null) target.group = addGroups(target.group, source.group);
  for (const [label, child] of source.children ?? []) {
    const existing = findChild(target, label);
    if (existing === undefined) (target.children ??= new Map()).set(label, child);
    else mergeSegment(existing, child);
  }
}

function addGroups(one: Segment["group"] | undefined, other: NonNullable<Segment["group"]>) {
  return {
    keys: (one?.keys ?? 0) + other.keys,
    bytes: (one?.bytes ?? 0) + other.bytes,
    bytesWithoutTtl: (one?.bytesWithoutTtl ?? 0) + other.bytesWithoutTtl,
    largestKeyBytes: Math.max(one?.largestKeyBytes ?? 0, other.largestKeyBytes),
  };
}

const joinWildcards = (pattern: string) => pattern.replaceAll(/\*(?:[-:/|_.]\*)+/g, "*");
