import { expect, it } from "vitest";
import type { RedisStatus } from "./snapshot.ts";
import { describeStandbyEviction } from "./standby-memory.ts";
import type { SourceArchiveEnd } from "./standby-status.ts";

const MB = 2 ** 20;
const CACHE = { maxMemoryBytes: 100 * MB, evictionPolicy: "allkeys-lru" };
const VOLATILE = { evictionPolicy: "volatile-lru" };

it.each<[string, object, object | null, boolean]>([
  ["at its limit", { memoryBytes: 100 * MB }, null, false],
  ["of a full cache", {}, {}, false],
  ["of a full cache with another algorithm", {}, { evictionPolicy: "allkeys-lfu" }, false],
  ["that needs more memory than its source for a full cache", { memoryBytes: 103 * MB }, {}, true],
  [
    "of a small full cache",
    { maxMemoryBytes: 10 * MB, memoryBytes: 11 * MB },
    { maxMemoryBytes: 10 * MB },
    false,
  ],
  [
    "whose replicas are behind",
    { memoryBytes: 150 * MB, memoryOverhead: { replicas: 45 * MB, aof: 5 * MB } },
    {},
    false,
  ],
  ["whose usage is unknown", { memoryBytes: null }, {}, true],
  ["whose source is unknown", {}, null, true],
  ["whose source has a higher limit", {}, { maxMemoryBytes: 200 * MB }, true],
  ["whose source has no limit", {}, { maxMemoryBytes: 0 }, true],
  ["whose source never evicts", {}, { evictionPolicy: "noeviction" }, true],
  ["whose source evicts only keys with a TTL", {}, VOLATILE, true],
  ["that has keys with a TTL to evict", { ...VOLATILE, memoryBytes: 150 * MB }, VOLATILE, true],
  ["that has no key to evict", { ...VOLATILE, memoryBytes: 150 * MB, hasExpiringKeys: false }, null, false],
  ["that never evicts", { memoryBytes: 150 * MB, evictionPolicy: "noeviction" }, null, false],
])("judges a node %s", (_, node, source, wouldEvict) => {
  const status = { node: "a", ...CACHE, memoryBytes: 101 * MB, ...node } as RedisStatus;
  const description = describeStandbyEviction(
    status,
    source && ({ ...CACHE, ...source } as SourceArchiveEnd),
  );
  expect(description !== null).toBe(wouldEvict);
});
