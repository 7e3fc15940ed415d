import { formatBytes } from "../../../base/units.ts";
import { escapeKeyName } from "../../../base/untrusted-names.ts";
import type { RedisCommand, RedisConnection } from "../../../redis/connection.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import { COPY_MODES, getCopyListName, type CopyMode, type KeyJob } from "./compare-keys.ts";
import {
  BATCH_BYTES,
  BATCH_KEYS,
  describeMasterKeys,
  describeSourceKeys,
  getReadableBytes,
  dumpSourceKeys,
  groupBySize,
  MAX_KEY_BYTES,
  sendBatch,
  sendBatchOrThrow,
  type StoredKey,
} from "./key-batches.ts";
import {
  countOnlineReplicas,
  describeStop,
  requireRoom,
  waitForAllReplicas,
  waitForOneReplica,
  type CopyStop,
} from "./pace-copy.ts";
import { readMasterValues, type ReplacedValuesWriter } from "./replaced-values.ts";

/** What happened to the keys that a plan selected. The counts add up to that number. */
export interface KeyCopyOutcome {
  /** Missing keys that were copied. */
  created: number;
  /** Keys that `--overwrite` replaced. */
  overwritten: number;
  /** Missing keys that a client has created since the plan. They keep the client's value. */
  createdByClients: number;
  /** Keys that have expired since the plan. */
  expired: number;
  /** Keys that are too large, or that the master has rejected. Any such key makes the exit code 1. */
  failed: number;
  /** The first ten of them. In `key`, bytes other than printable ASCII are `\xNN`. */
  failures: { db: number; key: string; reason: string }[];
  /** Keys that were not copied because the copy stopped. After a lost connection, the master may have up to one batch of them. */
  remaining: number;
  /** Why the copy stopped. It makes the exit code 1. */
  stopped: CopyStop | null;
}

const MAX_LISTED_FAILURES = 10;

export interface CopyJob extends KeyJob {
  /** Receives each value before the copy replaces it. */
  saved: ReplacedValuesWriter;
}

/** Returns the outcome before the first key is copied. */
export function createEmptyOutcome(remaining: number): KeyCopyOutcome {
  const counts = { created: 0, overwritten: 0, createdByClients: 0, expired: 0, failed: 0 };
  return { ...counts, failures: [], remaining, stopped: null };
}

/**
 * Copies the keys that `compareKeys` has listed to the master, with their expiry times. Each key is written atomically.
 * Never throws: the outcome says why the copy stopped, and what it had done by then.
 *
 * @param total the number of listed keys
 */
export async function copyKeys(
  job: CopyJob,
  master: RedisConnection,
  databases: readonly number[],
  total: number,
): Promise<KeyCopyOutcome> {
  const outcome = createEmptyOutcome(total);
  try {
    const replicaCount = await countOnlineReplicas(master);
    for (const mode of COPY_MODES)
      for (const db of databases)
        for await (const names of readCopyList(job, db, mode)) {
          await copyBatch({ job, master, db, mode, outcome, hasReplicas: replicaCount > 0 }, names);
          job.onProgress(total - outcome.remaining, total);
        }
    await waitForAllReplicas(master, replicaCount);
  } catch (error) {
    master.abort(); // a batch that has timed out must not arrive later
    outcome.stopped = describeStop(error, job.signal);
  }
  return outcome;
}

/** Yields batches of the listed keys. The scratch server has their database selected. */
async function* readCopyList({ source }: KeyJob, db: number, mode: CopyMode): AsyncGenerator<Buffer[]> {
  for (let start = 0; ; start += BATCH_KEYS) {
    const [, names] = await sendBatchOrThrow(source.scratch, [
      ["SELECT", source.workDb],
      ["LRANGE", getCopyListName(db, mode), start, start + BATCH_KEYS - 1],
      ["SELECT", db],
    ]);
    if (!Array.isArray(names) || names.length === 0) return;
    yield names as Buffer[];
  }
}

interface BatchTarget {
  job: CopyJob;
  master: RedisConnection;
  db: number;
  mode: CopyMode;
  outcome: KeyCopyOutcome;
  hasReplicas: boolean;
}

type DumpedKey = StoredKey & { payload: Buffer; transferBytes: number };

async function copyBatch(target: BatchTarget, names: readonly Buffer[]): Promise<void> {
  const { job, master, db, outcome } = target;
  const { scratch } = job.source;
  await master.call("SELECT", db);
  const keys = await describeSourceKeys(scratch, names);
  countKeys(outcome, "expired", names.length - keys.length);
  for (const { name, memoryBytes } of keys.filter((key) => key.memoryBytes > MAX_KEY_BYTES))
    recordFailure(
      target,
      name,
      `it takes ${formatBytes(memoryBytes)}, and the limit is ${formatBytes(MAX_KEY_BYTES)}`,
    );
  const copyable = keys.filter((key) => key.memoryBytes <= MAX_KEY_BYTES);
  for await (const group of target.mode === "replace"
    ? saveInGroups(target, copyable)
    : groupBySize(copyable, BATCH_BYTES)) {
    const payloads = await dumpSourceKeys(
      scratch,
      group.map(({ name }) => name),
    );
    const pending = group.flatMap((key, i): DumpedKey[] => {
      const payload = payloads[i];
      return Buffer.isBuffer(payload)
        ? [{ ...key, payload, transferBytes: key.name.length + payload.length }]
        : [];
    });
    countKeys(outcome, "expired", group.length - pending.length);
    while (pending.length > 0) {
      job.signal.throwIfAborted();
      await writeKeys(target, pending.splice(0, await requireRoom(master, db, pending)));
    }
  }
}

/** Yields groups of keys to replace, each after saving the master's values. A value that cannot be saved stays. */
async function* saveInGroups(target: BatchTarget, keys: readonly StoredKey[]): AsyncGenerator<StoredKey[]> {
  const { job, master, db } = target;
  const current = await describeMasterKeys(
    master,
    keys.map(({ name }) => name),
  );
  const readableBytes = await getReadableBytes(master);
  const savable = keys.flatMap((key, index) => {
    const currentBytes = current[index]?.memoryBytes ?? 0;
    if (currentBytes <= readableBytes) return [{ key, memoryBytes: Math.max(key.memoryBytes, currentBytes) }];
    const reason = `its current value takes ${formatBytes(currentBytes)}, and the master can send only ${formatBytes(readableBytes)} to save it`;
    recordFailure(target, key.name, reason);
    return [];
  });
  for (const group of groupBySize(savable, Math.min(readableBytes, BATCH_BYTES))) {
    const groupKeys = group.map(({ key }) => key);
    await job.saved.save(
      db,
      await readMasterValues(
        master,
        groupKeys.map(({ name }) => name),
      ),
    );
    yield groupKeys;
  }
}

async function writeKeys(target: BatchTarget, keys: readonly DumpedKey[]): Promise<void> {
  const { master, mode, outcome, hasReplicas } = target;
  const flags = mode === "replace" ? ["ABSTTL", "REPLACE"] : ["ABSTTL"];
  const replies = await sendBatch(
    master,
    keys.map(({ name, expiresAt, payload }): RedisCommand => [
      "RESTORE",
      name,
      Math.max(0, expiresAt),
      payload,
      ...flags,
    ]),
  );
  let refusal: RedisError | null = null;
  for (const [i, { name }] of keys.entries()) {
    const reply = replies[i];
    if (!(reply instanceof RedisError)) countKeys(outcome, mode === "replace" ? "overwritten" : "created");
    else if (reply.reply === "BUSYKEY") countKeys(outcome, "createdByClients");
    // ERR concerns this key, such as a payload that the master cannot load. OOM, READONLY and others concern all keys.
    else if (reply.reply === "ERR") recordFailure(target, name, reply.message);
    else refusal ??= reply;
  }
  if (refusal !== null) throw refusal;
  if (hasReplicas) await waitForOneReplica(master);
}

function countKeys(
  outcome: KeyCopyOutcome,
  field: "created" | "overwritten" | "createdByClients" | "expired" | "failed",
  count = 1,
): void {
  outcome[field] += count;
  outcome.remaining -= count;
}

function recordFailure({ outcome, db }: BatchTarget, name: Buffer, reason: string): void {
  countKeys(outcome, "failed");
  if (outcome.failures.length < MAX_LISTED_FAILURES)
    outcome.failures.push({ db, key: escapeKeyName(name), reason });
}
