import { escapeKeyName, escapeName } from "../../base/untrusted-names.ts";
import { comparePayloads } from "../restore/keys/compare-values.ts";
import { BATCH_BYTES, BATCH_KEYS, groupBySize } from "../restore/keys/key-batches.ts";
import type { KeyRef } from "./archived-writes.ts";
import type { LoadedReplay } from "./replay.ts";
import type { Doubt, KeyState } from "./replay-script.ts";

/** The reply of `PEXPIRETIME` for a key that does not exist. */
export const MISSING = -2;

/** A key that the selected writes have affected. Each expiry time is in Unix ms, -1 without a TTL, or `MISSING`. */
export interface TrackedKey extends KeyRef {
  state: KeyState;
  /** In the archive. */
  expiresAt: number;
  /** Without the selected writes. */
  undoneExpiresAt: number;
  /** Without the selected writes. */
  memoryBytes: number;
  /** True if the master's payload differs from the archive's, and no digest can tell whether its value does. */
  isUncomparable?: boolean;
}

/** Returns the present state of tracked keys in one database. */
export async function inspectKeys(
  loaded: LoadedReplay,
  db: number,
  names: readonly Buffer[],
): Promise<TrackedKey[]> {
  const { replay, scratch } = loaded;
  const replies = await replay.call<[Buffer, number, number, number, number][]>(scratch, [
    "inspect",
    db,
    ...names,
  ]);
  const keys = replies.map(([state, expiresAt, undoneExpiresAt, memoryBytes], index) => ({
    db,
    name: names[index] ?? Buffer.alloc(0),
    state: String(state) as KeyState,
    expiresAt,
    undoneExpiresAt,
    memoryBytes,
  }));
  const repaired = keys.filter(({ state }, index) => state === "pending" && replies[index]?.[4] === 1);
  for (const group of groupBySize(repaired, BATCH_BYTES)) await judgeRepairs(loaded, db, group);
  return keys;
}

/**
 * Sets the state of keys that a key restore or an undo has replaced since the selected writes. A different value may be an
 * incomplete repair of those writes, or the repair of other damage, so only the operator can decide.
 */
async function judgeRepairs(
  { replay, scratch, overwrite }: LoadedReplay,
  db: number,
  keys: readonly TrackedKey[],
): Promise<void> {
  const names = keys.map(({ name }) => name);
  const undone = await replay.call<[Buffer | null, number][]>(scratch, ["dump", db, ...names]);
  await scratch.call("SELECT", db);
  const source = { scratch, workDb: replay.layout.workDb };
  const comparisons = await comparePayloads(
    source,
    db,
    names,
    undone.map(([payload]) => payload),
  );
  for (const [index, key] of keys.entries())
    if (comparisons[index] === "equal" && key.expiresAt === key.undoneExpiresAt) key.state = "same";
    else if (!overwrite) key.state = "restored";
}

/** Yields all tracked keys, in batches of one database. The server holds their list, because there can be millions. */
export async function* listTrackedKeys(loaded: LoadedReplay): AsyncGenerator<TrackedKey[]> {
  const { replay, scratch } = loaded;
  for (const db of [...replay.planner.databases].toSorted((a, b) => a - b))
    for (let start = 0; ; start += BATCH_KEYS) {
      const names = await replay.call<Buffer[]>(scratch, ["list", db, start, start + BATCH_KEYS - 1]);
      if (names.length === 0) break;
      yield await inspectKeys(loaded, db, names);
    }
}

/** Why a key stays as it is. Besides a doubt, clients keep writing it, or it cannot be compared or copied. */
export type SkipReason = Doubt | "changing" | "uncomparable" | "large" | "rejected";

/** The keys that an undo leaves alone, although the selected writes have affected them. */
export interface SkippedKeys {
  /** The number of affected keys that are left alone. */
  skipped: number;
  /** Their number for each [reason](docs/guides/recovery.md#undo-bad-writes). */
  skippedByReason: Partial<Record<SkipReason, number>>;
  /** Up to 10,000 for each reason. A name has the escapes of `redis-cli`. */
  skippedKeys: { db: number; key: string; reason: SkipReason }[];
}

const MAX_LISTED_KEYS = 10_000;

export const createSkippedKeys = (): SkippedKeys => ({ skipped: 0, skippedByReason: {}, skippedKeys: [] });

export function skipKey(keys: SkippedKeys, { db, name }: KeyRef, reason: SkipReason): void {
  keys.skipped++;
  const count = (keys.skippedByReason[reason] = (keys.skippedByReason[reason] ?? 0) + 1);
  if (count <= MAX_LISTED_KEYS) keys.skippedKeys.push({ db, key: escapeKeyName(name), reason });
}

/** A key before and after an undo. */
export interface KeyExample {
  db: number;
  key: string;
  /** A summary of the value, with the entries that differ first. Null if the key does not exist. */
  now: string | null;
  /** The same without the selected writes. */
  afterward: string | null;
}

type ValueDescription = [type: Buffer, size: number, expiresAt: number, entries: Buffer[]];

const MAX_SHOWN_ENTRIES = 3;
const MAX_ENTRY_BYTES = 60;
/** Redis accepts later expiry times than a `Date` does. */
const MAX_DATE = 8.64e15;

/** Describes a key's value in the archive, and without the selected writes. */
export async function describeKey(
  { replay, scratch }: LoadedReplay,
  { db, name }: KeyRef,
): Promise<KeyExample> {
  const [now, afterward] = await replay.call<[ValueDescription, ValueDescription]>(scratch, [
    "describe",
    db,
    name,
  ]);
  return {
    db,
    key: escapeKeyName(name),
    now: summarizeValue(now, afterward),
    afterward: summarizeValue(afterward, now),
  };
}

function summarizeValue(
  [type, size, expiresAt, entries]: ValueDescription,
  other: ValueDescription,
): string | null {
  if (expiresAt === MISSING) return null;
  const isShared = (entry: Buffer): number => Number(other[3].some((each) => each.equals(entry)));
  const shown = entries
    .toSorted((a, b) => isShared(a) - isShared(b))
    .slice(0, MAX_SHOWN_ENTRIES)
    .map((entry) => `"${escapeName(entry, MAX_ENTRY_BYTES)}"`);
  const kind = escapeName(type);
  const expiry = expiresAt < 0 ? "" : `, expires ${new Date(Math.min(expiresAt, MAX_DATE)).toISOString()}`;
  if (kind === "string") return `${shown.join("")}${size > (entries[0]?.length ?? 0) ? "..." : ""}${expiry}`;
  const list =
    shown.length === 0 ? "" : `: ${[...shown, ...(size > shown.length ? ["..."] : [])].join(", ")}`;
  return `${kind}${size < 0 ? "" : ` of ${size}`}${list}${expiry}`;
}
