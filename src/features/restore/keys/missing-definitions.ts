import { escapeName } from "../../../base/untrusted-names.ts";
import type { RedisConnection } from "../../../redis/connection.ts";
import { sendBatch } from "../../../data/keys/key-batches.ts";
import { toReplyArray } from "../../../redis/diagnostic-replies.ts";

/** The names of a server's data that is not stored in keys. */
export interface Definitions {
  functionLibraries: string[];
  searchIndexes: string[];
}

/** Returns what the source has and the master lacks. A key restore copies none of it. */
export async function listMissingDefinitions(
  source: RedisConnection,
  master: RedisConnection,
): Promise<Definitions> {
  const [wanted, present] = await Promise.all([listDefinitions(source), listDefinitions(master)]);
  const listMissing = (kind: keyof Definitions) =>
    wanted[kind].filter((name) => !present[kind].includes(name));
  return { functionLibraries: listMissing("functionLibraries"), searchIndexes: listMissing("searchIndexes") };
}

/** An error reply, as from a server without the search module, counts as an empty list. */
async function listDefinitions(redis: RedisConnection): Promise<Definitions> {
  const [libraries, indexes] = await sendBatch(redis, [["FUNCTION", "LIST"], ["FT._LIST"]]);
  const toName = (name: unknown) => escapeName(Buffer.isBuffer(name) ? name : Buffer.from(String(name)));
  return {
    // Each library starts with the field `library_name`.
    functionLibraries: toReplyArray(libraries)
      .map((fields) => toName(toReplyArray(fields)[1]))
      .toSorted(),
    searchIndexes: toReplyArray(indexes).map(toName).toSorted(),
  };
}
