import {
  ALL_PAGES,
  getExpiry,
  getKeyPrefix,
  getReceipt,
  INCREMENT,
  listChanges,
  type NumberedAction,
} from "./actions.ts";

// Computes what the data must be from the writes whose receipts it has.

/**
 * One command or transaction. Each increments its receipt, a key that no other write uses. Clients never retry a write,
 * so the value of the receipt is the number of executions.
 */
export interface Write extends NumberedAction {
  /** `unknown` means that no reply arrived. */
  outcome: "rejected" | "unknown" | "acknowledged";
  /** The number of replicas that `WAIT` reported. */
  replicas: number;
  /** The server that received the write. */
  server: string;
  /** When the client sent the write, and when it learned the outcome (Unix ms). */
  sentAt: number;
  endedAt: number;
  /** The label of the data set that received the write. Without a label, the write belongs to every data set. */
  dataSet: string | null;
}

/** The workload's keys on one server, in the form of `Change`. */
export interface StoredData {
  values: ReadonlyMap<string, string>;
  /** When the reading started and ended (Unix ms). A key that expires in between may be present or absent. */
  readFrom: number;
  readUntil: number;
}

/** Data that is taken as correct, and the number of the first write after it. */
export interface Baseline {
  values: ReadonlyMap<string, string>;
  firstWrite: number;
}

/** A change of one key, and the write that makes it. */
export interface KeyChange {
  write: Write;
  value: string | null;
}

export interface WrongKey {
  key: string;
  problem: string;
}

const NO_DATA: Baseline = { values: new Map(), firstWrite: 0 };

/** Returns true if the client received a successful reply to the write. */
export function isAcknowledged({ outcome }: Write): boolean {
  return outcome === "acknowledged";
}

/** Returns a function that lists the changes that `writes` make to a key, and the keys that they name. */
export function indexChanges(writes: readonly Write[]): {
  keys: string[];
  listChangesOf: (key: string) => KeyChange[];
} {
  const byKey = new Map<string, KeyChange[]>();
  for (const write of writes)
    for (const { key, value } of listChanges(write)) {
      if (!byKey.has(key)) byKey.set(key, []);
      byKey.get(key)!.push({ write, value });
    }
  const flushes = byKey.get(ALL_PAGES) ?? [];
  byKey.delete(ALL_PAGES);
  return {
    keys: [...byKey.keys()],
    listChangesOf: (key) => [...(byKey.get(key) ?? []), ...(getKeyPrefix(key) === "page" ? flushes : [])],
  };
}

/** Describes each key that contradicts the writes whose receipts are in `data`. */
export function listWrongKeys(writes: readonly Write[], data: StoredData, baseline = NO_DATA): WrongKey[] {
  const { values } = data;
  const applied = writes.slice(baseline.firstWrite).filter((write) => values.has(getReceipt(write)));
  const { keys, listChangesOf } = indexChanges(applied);
  return [...new Set([...keys, ...baseline.values.keys(), ...values.keys()])]
    .filter((key) => getKeyPrefix(key) !== "write")
    .flatMap((key) => {
      const allowed = listPossibleValues(listChangesOf(key), baseline.values.get(key) ?? null).flatMap(
        (value) => applyExpiry(value, data),
      );
      const actual = values.get(key) ?? null;
      if (allowed.includes(actual)) return [];
      return [{ key, problem: `${key} is ${actual ?? "absent"} instead of ${allowed.at(-1) ?? "absent"}` }];
    });
}

/** Concurrent writes run in any order, and a write without a reply can run at any later time. */
function listPossibleValues(changes: readonly KeyChange[], initial: string | null): (string | null)[] {
  if (changes.length === 0) return [initial];
  if (changes[0]!.value === INCREMENT) return [String(Number(initial) + changes.length)];
  const lastSentAt = changes.reduce((last, { write }) => Math.max(last, write.sentAt), 0);
  return changes
    .filter(({ write }) => !isAcknowledged(write) || write.endedAt >= lastSentAt)
    .map(({ value }) => value);
}

function applyExpiry(value: string | null, { readFrom, readUntil }: StoredData): (string | null)[] {
  const expiry = value === null ? Infinity : getExpiry(value);
  if (expiry < readFrom) return [null];
  return expiry <= readUntil ? [null, value] : [value];
}
