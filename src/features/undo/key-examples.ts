import { escapeKeyName, escapeName } from "../../base/untrusted-names.ts";
import type { LoadedReplay } from "./replay.ts";
import { MISSING, type PendingKey } from "./tracked-keys.ts";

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
  { id, db, name }: PendingKey,
): Promise<KeyExample> {
  const [now, afterward] = await replay.call<[ValueDescription, ValueDescription]>(scratch, "describe", [id]);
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
