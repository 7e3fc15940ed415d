import type { RedisConnection } from "../../redis/client.ts";
import { replicationInfo } from "../../redis/info.ts";
import { AofScan } from "../backup/archive/aof-format.ts";
import { sampleCommand } from "../backup/proof/digest.ts";
import type { Context } from "../context.ts";
import { readInto, replicationOf, type Reader } from "./parting.ts";
import { keyId, keysOf, type KeyPlaces } from "./written-keys.ts";

/** Reading a value for its digest holds a server up: bytes. */
const LARGEST = 64 * 1024;
const AT_ONCE = 200;
const DEADLINE_MS = 30_000;
export const ABSENT = "absent";

/**
 * The value that a server holds under each key, as a digest that is the same on every server; `absent`, or null for what is too large to
 * be read now. The connection is left in another database.
 */
export async function statesOf(
  redis: RedisConnection,
  ids: readonly string[],
): Promise<Map<string, string | null>> {
  const states = new Map<string, string | null>();
  for (let at = 0; at < ids.length; at += AT_ONCE) {
    const part = ids.slice(at, at + AT_ONCE).map((id) => ({ id, ...partsOf(id) }));
    const sizes = await redis.callAll(
      part.flatMap(({ db, key }) => [["SELECT", db] as const, ["MEMORY", "USAGE", key] as const]),
      DEADLINE_MS,
    );
    const small = part.filter(
      (_, i) => typeof sizes[2 * i + 1] === "number" && Number(sizes[2 * i + 1]) <= LARGEST,
    );
    for (const [i, { id }] of part.entries()) states.set(id, sizes[2 * i + 1] === null ? ABSENT : null);
    const digests = await redis.callAll(
      small.flatMap(({ db, key }) => [["SELECT", db] as const, sampleCommand(key)]),
      DEADLINE_MS,
    );
    for (const [i, { id }] of small.entries()) {
      const reply = digests[2 * i + 1];
      if (Array.isArray(reply)) states.set(id, reply[0] === "none" ? ABSENT : `${reply[0]} ${reply[1]}`);
    }
  }
  return states;
}

export function partsOf(id: string): { db: number; key: Buffer } {
  const colon = id.indexOf(":");
  return { db: Number(id.slice(0, colon)), key: Buffer.from(id.slice(colon + 1), "latin1") };
}

/**
 * The keys that were written to since the history of the master began.
 *
 * @param reader who has that history in its backlog
 * @throws when it does not reach back so far
 */
export async function writtenSince(
  ctx: Context,
  reader: Reader,
  offset: number,
  places: KeyPlaces,
): Promise<Set<string>> {
  const { replId, masterOffset } = replicationInfo(await replicationOf(ctx, reader.node));
  const written = new Set<string>();
  const scan = new AofScan({
    keep: LARGEST,
    command: (command) => {
      for (const key of keysOf(places, command)) written.add(keyId(command.db ?? 0, key));
    },
  });
  const until = (masterOffset ?? 0) + 1;
  await readInto(scan, ctx, reader, { replId: replId ?? "", from: offset + 1, until });
  return written;
}
