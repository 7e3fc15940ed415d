// Before 8.12, Redis ignores an HPERSIST from an AOF or a master if the field's TTL has passed by its own clock (redis#16219). A
// replay of the archive is always late, so it can lose a field that the source has kept.
import { AofScanner, getCommandName } from "./aof-scanner.ts";
import { queryInfo, type RedisCommand, type RedisConnection } from "../../redis/connection.ts";
import { getKeyspaceInfo } from "../../redis/info.ts";

/** The key and the fields of an `HPERSIST`. */
export type Persist = [key: Buffer, ...fields: Buffer[]];

/** How many keys a report names. */
export const MAX_NAMED_KEYS = 20;

const BATCH_SIZE = 1_000;
const BATCH_TIMEOUT_MS = 60_000;
/** A longer key or field name cannot be checked. */
const MAX_NAME_BYTES = 4_096;

/** A replica keeps an expired field: `HLEN` counts it, but no command reads it. A field that was deleted later is gone from both. */
const HIDES_FIELD_SCRIPT = `
local key = KEYS[1]
if redis.call('TYPE', key).ok ~= 'hash' then return 0 end
for _, field in ipairs(ARGV) do
  if redis.call('HEXISTS', key, field) == 0 then return redis.call('HLEN', key) - #redis.call('HKEYS', key) end
end
return 0`;

/** Returns true for the releases that have field TTLs and this defect. */
export function dropsLatePersists({
  product,
  version,
}: Record<"product" | "version", string | null>): boolean {
  return product === "Redis" && /^(?:7\.4|8\.(?:\d|10))\./.test(version ?? "");
}

/** Yields the `HPERSIST` commands in a part of an AOF, in batches. */
export async function* readPersists(chunks: AsyncIterable<Buffer>): AsyncGenerator<Persist[]> {
  const found: Persist[] = [];
  const scanner = new AofScanner({
    maxArgBytes: MAX_NAME_BYTES,
    onCommand: (command) => {
      const [, key] = command.argv;
      if (key !== undefined && getCommandName(command) === "hpersist")
        found.push([key, ...command.argv.slice(4)]);
    },
  });
  for await (const chunk of chunks) {
    scanner.push(chunk);
    if (found.length >= BATCH_SIZE) yield found.splice(0);
  }
  if (found.length > 0) yield found;
}

/** Lists the databases that have a hash with field TTLs. Only those can have lost a field. */
export async function listDatabasesWithFieldTtls(replica: RedisConnection): Promise<string[]> {
  const info = await queryInfo(replica, "keyspace");
  return Object.keys(getKeyspaceInfo(info)).filter((db) =>
    /subexpiry=[1-9]/.test(info.get("keyspace")?.get(db) ?? ""),
  );
}

/**
 * Returns the keys that lack a persisted field and have an expired one, as in `"cart:1" in db0`. Searches every database, because a
 * part of an AOF need not say which one it writes to.
 *
 * @param replica a replica that has applied the commands. Its selected database is 0 afterward.
 */
export async function findDroppedPersists(
  replica: RedisConnection,
  persists: readonly Persist[],
): Promise<string[]> {
  const checks = persists.map((persist): RedisCommand => ["EVAL", HIDES_FIELD_SCRIPT, 1, ...persist]);
  const keys: string[] = [];
  for (const db of await listDatabasesWithFieldTtls(replica)) {
    const [, ...replies] = await replica.callPipelined(
      [["SELECT", db.slice(2)], ...checks, ["SELECT", 0]],
      BATCH_TIMEOUT_MS,
    );
    // An error counts as a loss, and so does a name that was cut off.
    for (const [index, persist] of persists.entries())
      if (replies[index] !== 0 || persist.some(({ length }) => length >= MAX_NAME_BYTES))
        keys.push(`${JSON.stringify(String(persist[0]))} in ${db}`);
  }
  return keys;
}

/** Adds keys to a report. It keeps one more than it names, which shows that there are others. */
export function addDroppedPersists(known: readonly string[], found: readonly string[]): string[] {
  return [...new Set([...known, ...found])].slice(0, MAX_NAMED_KEYS + 1);
}

/** Describes the result of `addDroppedPersists` as a clause. */
export function describeDroppedPersists(keys: readonly string[]): string {
  const names = `${keys.slice(0, MAX_NAMED_KEYS).join(", ")}${keys.length > MAX_NAMED_KEYS ? " and others" : ""}`;
  return `these hashes lack fields that HPERSIST had kept, because Redis before 8.12 ignores it in a replay after the field's TTL: ${names}`;
}
