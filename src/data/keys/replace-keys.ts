// The one way in which a key restore and an undo replace keys on the master.
import { createHash } from "node:crypto";
import { createRefusalError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, setting, vedette } from "../../base/remedy.ts";
import type { Topology } from "../../config/topology.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { sendBatchOrThrow } from "./key-batches.ts";
import type { KeyValue, ReplacedValuesWriter } from "./replaced-values.ts";

/**
 * Each transaction that repairs keys first sets this key and deletes it again, so no client can read it. In the archive,
 * that tells the repair from a client's writes. The value describes an undo, and is empty for a key restore.
 */
export const REPAIR_MARKER = "__vedette__:repair";

/** A new value for a key that still has the value `current`. */
export interface Replacement {
  current: KeyValue;
  /** Null deletes the key. */
  payload: Buffer | null;
  /** Unix time in ms, or a negative number without a TTL. */
  expiresAt: number;
}

/** `outdated` if a client has changed the key, or another one of its group. `error` if the master has rejected the payload. */
export type ReplaceResult = "replaced" | "outdated" | { error: string };

/**
 * `ARGV` has the marker's value, and five values for each key: its group, the SHA-1 of its expected payload, its expected
 * expiry time, and its new payload and expiry time. An empty string means no payload.
 *
 * The caller checks the memory, because a full master must still accept a smaller value. The comparisons come before the
 * marker, because they can delete an expired key.
 */
const COMPARE_AND_SET_SCRIPT = `#!lua flags=allow-oom
local outdated, replies = {}, {}
for i, key in ipairs(KEYS) do
  local group, digest, expiry = unpack(ARGV, 5 * i - 3, 5 * i - 1)
  local payload = redis.call('DUMP', key)
  if (payload and redis.sha1hex(payload) or '') ~= digest or redis.call('PEXPIRETIME', key) ~= tonumber(expiry) then
    outdated[group] = true
  end
end
redis.call('SET', '${REPAIR_MARKER}', ARGV[1])
redis.call('UNLINK', '${REPAIR_MARKER}')
for i, key in ipairs(KEYS) do
  local group, _, _, payload, expiry = unpack(ARGV, 5 * i - 3, 5 * i + 1)
  replies[i] = 0
  if not outdated[group] then
    local reply = payload == '' and redis.call('UNLINK', key) or redis.pcall('RESTORE', key, expiry, payload, 'ABSTTL', 'REPLACE')
    replies[i] = type(reply) == 'table' and reply.err or 1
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
      `${action}: replacing a key needs the command ${renamed}, which redis.config.rename-command renames`,
      advise`remove it from ${setting("redis.config.rename-command")} in ${CONFIG_FILE}, or copy only the missing keys with ${vedette`restore ID --keys PATTERN`}`,
    );
}

/**
 * Saves the `current` values of keys in the master's selected database, and then replaces them in one atomic step. A group
 * is replaced only if all of its keys still have those values.
 *
 * @param marker the value of `REPAIR_MARKER`
 * @param onResults gets the result for each key, in order, as soon as the master has replied
 */
export async function replaceUnchangedKeys(
  {
    master,
    saved,
    db,
    marker,
  }: { master: RedisConnection; saved: ReplacedValuesWriter; db: number; marker: string },
  groups: readonly (readonly Replacement[])[],
  onResults: (results: ReplaceResult[]) => void,
): Promise<void> {
  const values = groups.flat().map(({ current }) => current);
  await saved.save(db, values);
  const results = await compareAndSet(master, groups, marker);
  onResults(results);
  await saved.withdraw(
    db,
    values.filter((_, index) => results[index] !== "replaced"),
  );
}

/** Writes only a marker into the archive. */
export async function writeMarker(master: RedisConnection, marker: string): Promise<void> {
  await compareAndSet(master, [], marker);
}

async function compareAndSet(
  master: RedisConnection,
  groups: readonly (readonly Replacement[])[],
  marker: string,
): Promise<ReplaceResult[]> {
  const names = groups.flat().map(({ current }) => current.name);
  const args = groups.flatMap((group, index) =>
    group.flatMap(({ current, payload, expiresAt }) => [
      index,
      current.payload === null ? "" : createHash("sha1").update(current.payload).digest("hex"),
      current.expiresAt,
      payload ?? "",
      Math.max(0, expiresAt),
    ]),
  );
  const [replies] = await sendBatchOrThrow(master, [
    ["EVAL", COMPARE_AND_SET_SCRIPT, names.length, ...names, marker, ...args],
  ]);
  return (replies as (number | Buffer)[]).map((reply) =>
    reply === 1 ? "replaced" : reply === 0 ? "outdated" : { error: String(reply) },
  );
}
