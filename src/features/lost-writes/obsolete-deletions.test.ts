import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { expect, it } from "vitest";
import { readRedisCommandTable } from "../../redis/command-table.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import { listDeletions, omitDeletions, sortDeletions } from "./obsolete-deletions.ts";

/** The replies to PTTL on the new master. It has written `renewed` and `reused` since the failover. */
const TTLS: Record<string, number> = {
  expired: -2,
  other: -2,
  session: 9,
  renewed: 9,
  order: -1,
  reused: -1,
};
const COMMANDS = ["set", "del", "unlink"].map((name) => [name, -2, ["write"], 1, 1, 1, ["@write"]]);

const encode = (script: string) =>
  Buffer.concat(
    script
      .split(", ")
      .filter(Boolean)
      .map((line) =>
        line.startsWith("#") ? Buffer.from(`${line}\r\n`) : encodeRespCommand(line.split(" ")),
      ),
  );

/** Returns the AOF without its obsolete deletions, and the number of undecided ones. Reads it in chunks of `chunkBytes`. */
async function filter(script: string, rewritten: Set<string> | null, chunkBytes: number) {
  const aof = encode(script);
  const count = Math.ceil(aof.length / chunkBytes);
  const read = () =>
    Readable.from(
      Array.from({ length: count }, (_, i) => aof.subarray(i * chunkBytes, (i + 1) * chunkBytes)),
    );
  const answer = ([name, key]: string[]) =>
    name === "PTTL" ? TTLS[String(key)] : name === "SELECT" ? "OK" : COMMANDS;
  const redis = {
    call: async (...command: string[]) => answer(command),
    callPipelined: async (commands: string[][]) => commands.map(answer),
  } as unknown as RedisConnection;
  const deletions = await listDeletions(read(), await readRedisCommandTable(redis, []));
  const { obsolete, undecided } = await sortDeletions(redis, deletions, async () => rewritten);
  return [String(await buffer(omitDeletions(read(), obsolete))), undecided.length];
}

it.each([
  ["keys that have expired on both masters", "DEL expired, #TS:1, UNLINK other, SET a 1", "#TS:1, SET a 1"],
  ["an expired key that the new master has again", "DEL renewed", ""],
  ["a transaction of expirations", "MULTI, DEL expired, SELECT 1, DEL other, EXEC", "SELECT 1"],
])("omits the deletion of %s", async (_, script, rest) => {
  for (const chunkBytes of [1, 7, 1_000])
    expect(await filter(script, new Set(["0:renewed"]), chunkBytes)).toEqual([String(encode(rest)), 0]);
});

it.each([
  ["a session that the new master still has", "DEL session"],
  ["a key without a TTL, even if it was written again", "DEL order, DEL reused"],
  ["a key that a lost write has created", "SET expired 1, DEL expired"],
  ["a key that an unknown command may have created", "JSON.SET expired $ 1, DEL expired"],
  ["a key in a client's transaction", "MULTI, DEL expired, SET a 1, EXEC"],
])("keeps the deletion of %s", async (_, script) => {
  expect(await filter(script, new Set(["0:reused"]), 7)).toEqual([String(encode(script)), 0]);
});

it("cannot decide on a key with a TTL if the later writes are unknown", async () => {
  expect(await filter("DEL expired, DEL renewed, DEL order", null, 7)).toEqual([
    String(encode("DEL renewed, DEL order")),
    1,
  ]);
});
