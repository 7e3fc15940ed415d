import { createRefusalError, UsageError } from "../../../base/errors.ts";
import { advise, APPLY_CONFIG, CONFIG_FILE, setting } from "../../../base/remedy.ts";
import { pluralize } from "../../../base/units.ts";
import { escapeKeyName } from "../../../base/untrusted-names.ts";
import type { RedisCommand, RedisConnection } from "../../../redis/connection.ts";
import { matchesKeyPattern } from "../../../redis/key-pattern.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import { sumKeyCounts } from "../../../data/catalog/backup-manifest.ts";
import { compareValues, type ValueComparison } from "../../../data/keys/compare-values.ts";
import {
  BATCH_BYTES,
  BATCH_KEYS,
  describeMasterKeys,
  describeSourceKeys,
  groupBySize,
  getReadableBytes,
  sendBatchOrThrow,
  type StoredKey,
} from "../../../data/keys/key-batches.ts";
import { PrefixCounter, type PrefixCount } from "../../../data/keys/key-prefixes.ts";
import type { KeySource } from "./key-source.ts";

/** How a key of the source compares with the master's key: its value, and its expiry time. */
export type KeyState = "missing" | ValueComparison;

export const KEY_STATES = ["missing", "different", "equal", "unknown"] as const satisfies KeyState[];

/** The matching keys of a source, compared with the master. */
export interface KeyComparison extends Record<KeyState, number> {
  /** The counts of each database that has matching keys, by names such as `db0`. */
  databases: Record<string, Record<KeyState, number>>;
  /** The keys to copy, by database and prefix. */
  prefixes: PrefixCount[];
  /** The first keys of each state except `equal`. */
  examples: { db: number; key: string; state: KeyState }[];
  /** The memory of the keys to copy. */
  bytes: number;
  /** The memory of the largest one. */
  largestKeyBytes: number;
  /**
   * The source's expired keys, whether or not they match. Null if they could not be counted.
   *
   * A server hides the names of these keys. See `KeySource.expired`.
   */
  expiredInSource: number | null;
}

export interface KeySelection {
  /** The values of `--keys`: glob-style patterns, as in `SCAN MATCH`. */
  patterns: readonly string[];
  /** The value of `--db`. By default, all databases are copied. */
  onlyDatabases?: readonly number[] | undefined;
  /** Whether keys that are `different` or `unknown` are copied too. */
  overwrite: boolean;
}

/** What the copy does with a key. Only a key that existed during the comparison is ever replaced. */
export const COPY_MODES = ["create", "replace"] as const;
export type CopyMode = (typeof COPY_MODES)[number];

/** Returns the name of the list in `KeySource.workDb` that holds the keys to copy. There can be millions. */
export function getCopyListName(db: number, mode: CopyMode): string {
  return `${mode}:${db}`;
}

/** Key names by database, with one character for each byte. */
type KeyNames = ReadonlyMap<number, ReadonlySet<string>>;

/** The keys of a failover's saved writes. `deleted` counts those that were left out, because clients have deleted them since. */
export interface LostKeys {
  id: string;
  keys: KeyNames;
  deleted: number;
}

export interface KeyJob extends KeySelection {
  /** Limits the job to the keys of a failover's saved writes. */
  lostWrites?: LostKeys | undefined;
  source: KeySource;
  action: string;
  signal: AbortSignal;
  onProgress: (done: number, total: number) => void;
}

const EXAMPLES_PER_STATE = 5;
const SCAN_COUNT = 2_000;

/** Compares the source's matching keys with the master, and lists those to copy in the scratch server. Only reads from the master. */
export async function compareKeys(job: KeyJob, master: RedisConnection): Promise<KeyComparison> {
  const { scratch } = job.source;
  const sizes = selectDatabases(job);
  const prefixes = new PrefixCounter();
  const comparison: Omit<KeyComparison, "prefixes"> = {
    ...createEmptyCounts(),
    databases: {},
    examples: [],
    bytes: 0,
    largestKeyBytes: 0,
    expiredInSource: job.source.expired,
  };
  let done = 0;
  for (const [name, size] of Object.entries(sizes)) {
    const db = Number(name.slice(2));
    await scratch.call("SELECT", db);
    const onScan = (scanned: number) => job.onProgress(done + Math.min(scanned, size), sumKeyCounts(sizes));
    for await (const names of scanMatchingKeys(job, db, onScan)) {
      await selectMasterDatabase(job, master, db);
      const keys = await describeSourceKeys(scratch, names);
      await recordStates(job, comparison, prefixes, db, await compareBatch(job.source, master, db, keys));
    }
    done += size;
  }
  return { ...comparison, prefixes: prefixes.list() };
}

/** Returns the key counts of the selected databases. Throws if the source has no keys in one of them. */
function selectDatabases({ source, onlyDatabases, action }: KeyJob): Record<string, number> {
  const { keys } = source.counts;
  if (onlyDatabases === undefined) return keys;
  const unknown = onlyDatabases.find((db) => keys[`db${db}`] === undefined);
  if (unknown === undefined)
    return Object.fromEntries(
      Object.entries(keys).filter(([db]) => onlyDatabases.includes(Number(db.slice(2)))),
    );
  const known = Object.entries(keys).map(([db, count]) => `${db.slice(2)} (${pluralize(count, "key")})`);
  throw new UsageError(`${action}: the source has no keys in database ${unknown}`, {
    next:
      known.length === 0
        ? "the source is empty; choose another one"
        : `pass --db with one or more of its databases: ${known.join(", ")}`,
  });
}

/** Counts the keys of the job's lost writes that only the master has, as after a lost deletion. The pattern does not apply. */
export async function countUndeletedKeys(
  job: Omit<KeyJob, "onProgress">,
  master: RedisConnection,
): Promise<number> {
  const { source, lostWrites, onlyDatabases } = job;
  let count = 0;
  for (const [db, keys] of lostWrites?.keys ?? []) {
    if (onlyDatabases?.includes(db) === false) continue;
    await source.scratch.call("SELECT", db);
    await selectMasterDatabase(job, master, db);
    const names = [...keys].map((key) => Buffer.from(key, "latin1"));
    for (let start = 0; start < names.length; start += BATCH_KEYS) {
      const batch = names.slice(start, start + BATCH_KEYS);
      const inSource = new Set((await describeSourceKeys(source.scratch, batch)).map(({ name }) => name));
      const absent = batch.filter((name) => !inSource.has(name));
      if (absent.length > 0) count += Number(await master.call("EXISTS", ...absent));
    }
  }
  return count;
}

function createEmptyCounts(): Record<KeyState, number> {
  return { missing: 0, different: 0, equal: 0, unknown: 0 };
}

/** Yields batches of the selected database's matching keys. `SCAN` repeats no key, because that database never shrinks. */
async function* scanMatchingKeys(
  { source, patterns, lostWrites, signal }: KeyJob,
  db: number,
  onScan: (scanned: number) => void,
): AsyncGenerator<Buffer[]> {
  const globs = patterns.map((pattern) => Buffer.from(pattern));
  const match = patterns.length === 1 ? ["MATCH", ...patterns] : [];
  const isSelected = (name: Buffer) =>
    (globs.length === 1 || globs.some((glob) => matchesKeyPattern(glob, name))) &&
    (lostWrites === undefined || lostWrites.keys.get(db)?.has(name.toString("latin1")) === true);
  const pending: Buffer[] = [];
  let [cursor, scanned] = ["0", 0];
  do {
    signal.throwIfAborted();
    const [reply] = await sendBatchOrThrow(source.scratch, [["SCAN", cursor, ...match, "COUNT", SCAN_COUNT]]);
    const [next, names] = reply as [Buffer, Buffer[]];
    cursor = next.toString();
    pending.push(...names.filter(isSelected));
    while (pending.length >= (cursor === "0" ? 1 : BATCH_KEYS)) yield pending.splice(0, BATCH_KEYS);
    onScan((scanned += SCAN_COUNT));
  } while (cursor !== "0");
}

async function selectMasterDatabase(
  { action }: Pick<KeyJob, "action">,
  master: RedisConnection,
  db: number,
): Promise<void> {
  await master.call("SELECT", db).catch((error: unknown) => {
    if (!(error instanceof RedisError && error.reply === "ERR")) throw error;
    throw createRefusalError(
      `${action}: matching keys are in database ${db}, which the master does not have (${error.message})`,
      advise`set ${setting("redis.config.databases")} to at least ${db + 1} in ${CONFIG_FILE} and run ${APPLY_CONFIG}, or exclude that database with --db`,
    );
  });
}

async function compareBatch(
  source: KeySource,
  master: RedisConnection,
  db: number,
  keys: readonly StoredKey[],
): Promise<Map<StoredKey, KeyState>> {
  const current = await describeMasterKeys(
    master,
    keys.map(({ name }) => name),
  );
  const readableBytes = await getReadableBytes(master);
  const states = new Map<StoredKey, KeyState>();
  const comparable = keys.flatMap((key, i) => {
    const other = current[i] ?? null;
    states.set(key, other === null ? "missing" : other.expiresAt === key.expiresAt ? "unknown" : "different");
    const memoryBytes = Math.max(key.memoryBytes, other?.memoryBytes ?? 0);
    const isReadable = memoryBytes <= readableBytes;
    return states.get(key) === "unknown" && isReadable ? [{ key, memoryBytes }] : [];
  });
  for (const group of groupBySize(comparable, Math.min(readableBytes, BATCH_BYTES))) {
    const results = await compareValues(
      source,
      master,
      db,
      group.map(({ key }) => key.name),
    );
    for (const [i, { key }] of group.entries()) states.set(key, results[i] ?? "unknown");
  }
  return states;
}

async function recordStates(
  { source: { scratch, workDb }, overwrite }: KeyJob,
  comparison: Omit<KeyComparison, "prefixes">,
  prefixes: PrefixCounter,
  db: number,
  states: ReadonlyMap<StoredKey, KeyState>,
): Promise<void> {
  const lists: Record<CopyMode, Buffer[]> = { create: [], replace: [] };
  for (const [{ name, memoryBytes }, state] of states) {
    comparison[state] += 1;
    (comparison.databases[`db${db}`] ??= createEmptyCounts())[state] += 1;
    if (state === "equal") continue;
    if (comparison[state] <= EXAMPLES_PER_STATE)
      comparison.examples.push({ db, key: escapeKeyName(name), state });
    if (state !== "missing" && !overwrite) continue;
    prefixes.add(db, name);
    comparison.bytes += memoryBytes;
    comparison.largestKeyBytes = Math.max(comparison.largestKeyBytes, memoryBytes);
    lists[state === "missing" ? "create" : "replace"].push(name);
  }
  const appends = COPY_MODES.filter((mode) => lists[mode].length > 0).map((mode): RedisCommand => [
    "RPUSH",
    getCopyListName(db, mode),
    ...lists[mode],
  ]);
  await sendBatchOrThrow(scratch, [["SELECT", workDb], ...appends, ["SELECT", db]]);
}
