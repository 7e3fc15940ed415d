import { formatBytes } from "../../../base/units.ts";
import { escapeKeyName } from "../../../base/untrusted-names.ts";
import type { RedisCommand, RedisConnection } from "../../../redis/connection.ts";
import { COPY_MODES, getCopyListName, type CopyMode, type KeyJob } from "./compare-keys.ts";
import {
  BATCH_BYTES,
  BATCH_KEYS,
  describeMasterKeys,
  describeSourceKeys,
  getReadableBytes,
  dumpSourceKeys,
  groupBySize,
  sendBatchOrThrow,
  type StoredKey,
} from "../../../data/keys/key-batches.ts";
import { MAX_KEY_BYTES } from "../../../data/keys/memory-policy.ts";
import {
  countOnlineReplicas,
  describeStop,
  requireRoom,
  waitForAllReplicas,
  waitForOneReplica,
  type CopyStop,
} from "../../../data/keys/pace-copy.ts";
import { REPAIR_MARKER, replaceUnchangedKeys } from "../../../data/keys/replace-keys.ts";
import { readMasterValues, type ReplacedValuesWriter } from "../../../data/keys/replaced-values.ts";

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
  /** Keys that are too large, that clients keep writing, or that the master has rejected. Any such key makes the exit code 1. */
  failed: number;
  /** The first ten of them. In `key`, bytes other than printable ASCII are `\xNN`. */
  failures: { db: number; key: string; reason: string }[];
  /** Keys that were not copied because the copy stopped. After a lost connection, the master may have up to one batch of them. */
  remaining: number;
  /** Why the copy stopped. It makes the exit code 1. */
  stopped: CopyStop | null;
}

const MAX_LISTED_FAILURES = 10;
const MAX_OVERWRITE_ATTEMPTS = 10;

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
  await master.call("SELECT", db);
  const keys = await describeSourceKeys(job.source.scratch, names);
  countKeys(outcome, "expired", names.length - keys.length);
  for (const { name, memoryBytes } of keys.filter((key) => key.memoryBytes > MAX_KEY_BYTES))
    recordFailure(
      target,
      name,
      `it takes ${formatBytes(memoryBytes)}, and the limit is ${formatBytes(MAX_KEY_BYTES)}`,
    );
  const copyable = keys.filter((key) => key.memoryBytes <= MAX_KEY_BYTES);
  const isReplacing = target.mode === "replace";
  for (const group of isReplacing
    ? await groupSavableKeys(target, copyable)
    : groupBySize(copyable, BATCH_BYTES)) {
    const payloads = await dumpSourceKeys(
      job.source.scratch,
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
      const fitting = pending.splice(0, await requireRoom(master, db, pending));
      await (isReplacing ? overwriteKeys : createKeys)(target, fitting);
      if (target.hasReplicas) await waitForOneReplica(master);
    }
  }
}

/** Returns groups of keys whose current values the master can send at once. A value that cannot be saved stays. */
async function groupSavableKeys(target: BatchTarget, keys: readonly StoredKey[]): Promise<StoredKey[][]> {
  const { master } = target;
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
  return groupBySize(savable, Math.min(readableBytes, BATCH_BYTES)).map((group) =>
    group.map(({ key }) => key),
  );
}

/** Saves and replaces keys. A key that a client changes in between is saved again, so that no write is lost. */
async function overwriteKeys(target: BatchTarget, keys: readonly DumpedKey[]): Promise<void> {
  const { job, master, db, outcome } = target;
  let pending = keys;
  for (let attempt = 1; pending.length > 0 && attempt <= MAX_OVERWRITE_ATTEMPTS; attempt++) {
    const values = await readMasterValues(
      master,
      pending.map(({ name }) => name),
      MAX_KEY_BYTES,
    );
    const groups = pending.map((key, index) =>
      values.slice(index, index + 1).map((current) => ({ ...key, current })),
    );
    const attempted = pending;
    await replaceUnchangedKeys({ master, saved: job.saved, db, marker: "" }, groups, (results) => {
      pending = attempted.filter(({ name }, index) => {
        const result = results[index];
        if (result === "replaced") countKeys(outcome, "overwritten");
        else if (typeof result === "object") recordFailure(target, name, result.error);
        return result === "outdated";
      });
    });
  }
  for (const { name } of pending)
    recordFailure(target, name, "clients keep writing it; repeat the command while they pause");
}

/** Without `REPLACE`, `RESTORE` overwrites nothing, so this also works where scripts are disabled. */
async function createKeys(target: BatchTarget, keys: readonly DumpedKey[]): Promise<void> {
  const { master, outcome } = target;
  const replies = await sendBatchOrThrow(master, [
    ["MULTI"],
    ["SET", REPAIR_MARKER, ""],
    ["UNLINK", REPAIR_MARKER],
    ...keys.map(({ name, expiresAt, payload }): RedisCommand => [
      "RESTORE",
      name,
      Math.max(0, expiresAt),
      payload,
      "ABSTTL",
    ]),
    ["EXEC"],
  ]);
  const results = (replies.at(-1) as unknown[]).slice(-keys.length);
  for (const [index, { name }] of keys.entries()) {
    const result = results[index];
    // allow-text-match: an error reply of Redis within the reply of EXEC
    const exists = result instanceof Error && result.message.startsWith("BUSYKEY");
    if (!(result instanceof Error)) countKeys(outcome, "created");
    else if (exists) countKeys(outcome, "createdByClients");
    else recordFailure(target, name, result.message);
  }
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
