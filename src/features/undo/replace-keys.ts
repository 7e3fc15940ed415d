import { createHash } from "node:crypto";
import { createRefusalError } from "../../base/errors.ts";
import type { Topology } from "../../config/topology.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { comparePayloads } from "../restore/keys/compare-values.ts";
import {
  BATCH_BYTES,
  describeMasterKeys,
  getReadableBytes,
  groupBySize,
  MAX_KEY_BYTES,
  sendBatchOrThrow,
} from "../restore/keys/key-batches.ts";
import { requireRoom, waitForOneReplica } from "../restore/keys/pace-copy.ts";
import {
  readMasterValues,
  type KeyValue,
  type ReplacedValuesWriter,
} from "../restore/keys/replaced-values.ts";
import type { LoadedReplay } from "./replay.ts";
import { MISSING, skipKey, type SkippedKeys, type TrackedKey } from "./tracked-keys.ts";

/** The number of keys by what an undo does to them. */
export interface KeyChanges {
  /** Keys that come back. */
  created: number;
  /** Keys that get another value or TTL. */
  replaced: number;
  /** Keys that only the selected writes have created. */
  deleted: number;
}

export function getKeyChange({ expiresAt, undoneExpiresAt }: TrackedKey): keyof KeyChanges {
  return expiresAt === MISSING ? "created" : undoneExpiresAt === MISSING ? "deleted" : "replaced";
}

export interface ReplaceJob extends LoadedReplay {
  master: RedisConnection;
  hasReplicas: boolean;
  saved: ReplacedValuesWriter;
  outcome: KeyChanges & SkippedKeys;
  signal: AbortSignal;
}

/**
 * Replaces or deletes each key if it still has the expected value and expiry time. `ARGV` has four values for each key: the
 * SHA-1 of its expected payload, its expected expiry time, and its new payload and expiry time. An empty string means no
 * payload. Returns 1 for a changed key, 0 for one that differs, and -1 for a payload that the server cannot load. See `isRepair`
 * for the repeated key.
 */
const COMPARE_AND_SET_SCRIPT = `
local replies = {}
for i, key in ipairs(KEYS) do
  local digest, expiry, newPayload, newExpiry = unpack(ARGV, 4 * i - 3, 4 * i)
  local payload = redis.call('DUMP', key)
  replies[i] = 0
  if (payload and redis.sha1hex(payload) or '') == digest and redis.call('PEXPIRETIME', key) == tonumber(expiry) then
    local reply = newPayload == '' and redis.call('UNLINK', key, key)
      or redis.pcall('RESTORE', key, newExpiry, newPayload, 'ABSTTL', 'REPLACE')
    local failure = type(reply) == 'table' and reply.err
    if failure and string.sub(failure, 1, 4) ~= 'ERR ' then return reply end
    replies[i] = failure and -1 or 1
  end
end
return replies
`;

/** Refuses a cluster that has renamed a command of the script, which would otherwise fail within a batch. */
export function assertScriptCommands({ redis }: Topology, action: string): void {
  const renamed = redis.nodes
    .flatMap(({ directives }) => directives)
    .filter(({ name }) => name === "rename-command")
    .map(({ args: [command = ""] }) => command.toUpperCase())
    .find((command) => command === "EVAL" || COMPARE_AND_SET_SCRIPT.includes(`call('${command}'`));
  if (renamed !== undefined)
    throw createRefusalError(
      `${action}: an undo needs the command ${renamed}, which redis.config.rename-command renames`,
      "copy the missing keys back instead (docs/guides/recovery.md#copy-keys-back)",
    );
}

interface Replacement {
  key: TrackedKey;
  current: KeyValue;
  payload: Buffer | null;
  memoryBytes: number;
  transferBytes: number;
}

/**
 * Gives pending keys of one database their value without the selected writes, after saving the value that it replaces.
 *
 * @returns the keys whose value on the master is not the one that the archive shows, and which stay unchanged
 */
export async function replaceKeys(
  job: ReplaceJob,
  db: number,
  keys: readonly TrackedKey[],
): Promise<TrackedKey[]> {
  const { master, scratch, outcome } = job;
  await Promise.all([master, scratch].map((redis) => redis.call("SELECT", db)));
  const sizes = await describeMasterKeys(
    master,
    keys.map(({ name }) => name),
  );
  const readableBytes = await getReadableBytes(master);
  const sized = keys.flatMap((key, index) => {
    const currentBytes = sizes[index]?.memoryBytes ?? 0;
    if (key.memoryBytes <= MAX_KEY_BYTES && currentBytes <= readableBytes)
      return [{ key, memoryBytes: currentBytes + key.memoryBytes }];
    skipKey(outcome, key, "large");
    return [];
  });
  const changed: TrackedKey[] = [];
  for (const group of groupBySize(sized, Math.min(readableBytes, BATCH_BYTES))) {
    const pending = await listReplacements(
      job,
      db,
      group.map(({ key }) => key),
      changed,
    );
    await job.saved.save(
      db,
      pending.map(({ current }) => current),
    );
    while (pending.length > 0) {
      job.signal.throwIfAborted();
      changed.push(
        ...(await compareAndSet(job, db, pending.splice(0, await requireRoom(master, db, pending)))),
      );
    }
  }
  return changed;
}

/** Returns the replacements for the keys that the master has as the archive shows them. Adds the others to `changed`. */
async function listReplacements(
  job: ReplaceJob,
  db: number,
  keys: readonly TrackedKey[],
  changed: TrackedKey[],
): Promise<Replacement[]> {
  const { replay, scratch, master } = job;
  const names = keys.map(({ name }) => name);
  const [values, undone] = await Promise.all([
    readMasterValues(master, names),
    replay.call<[Buffer | null, number][]>(scratch, ["dump", db, ...names]),
  ]);
  const comparisons = await comparePayloads(
    { scratch, workDb: replay.layout.workDb },
    db,
    names,
    values.map(({ payload }) => payload),
  );
  return keys.flatMap((key, index) => {
    const [current, [payload, expiresAt] = [null, NaN]] = [values[index], undone[index]];
    const isAsArchived =
      current?.expiresAt === key.expiresAt && (key.expiresAt === MISSING || comparisons[index] === "equal");
    // The value without the selected writes may have expired just now.
    if (isAsArchived && expiresAt === key.undoneExpiresAt)
      return [
        {
          key,
          current,
          payload,
          memoryBytes: key.memoryBytes,
          transferBytes: key.name.length + (payload?.length ?? 0),
        },
      ];
    const existsOnBoth = current?.expiresAt !== MISSING && key.expiresAt !== MISSING;
    changed.push({ ...key, isUncomparable: existsOnBoth && comparisons[index] === "unknown" });
    return [];
  });
}

/** Returns the keys that a client has changed since they were read. */
async function compareAndSet(
  job: ReplaceJob,
  db: number,
  batch: readonly Replacement[],
): Promise<TrackedKey[]> {
  const { replay, scratch, master, outcome } = job;
  const args = batch.flatMap(({ key, current, payload }) => [
    current.payload === null ? "" : createHash("sha1").update(current.payload).digest("hex"),
    current.expiresAt,
    payload ?? "",
    Math.max(0, key.undoneExpiresAt),
  ]);
  const keys = batch.map(({ key }) => key);
  const [reply] = await sendBatchOrThrow(master, [
    ["EVAL", COMPARE_AND_SET_SCRIPT, keys.length, ...keys.map(({ name }) => name), ...args],
  ]);
  const select = (result: number): TrackedKey[] =>
    keys.filter((_, index) => (reply as number[])[index] === result);
  for (const key of select(1)) outcome[getKeyChange(key)]++;
  for (const key of select(-1)) skipKey(outcome, key, "rejected");
  await replay.call(scratch, ["finish", db, ...select(1).map(({ name }) => name)]);
  if (job.hasReplicas) await waitForOneReplica(master);
  return select(0);
}
