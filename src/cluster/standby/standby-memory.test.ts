import { expect, it } from "vitest";
import type { RedisStatus } from "../snapshot.ts";
import { describeMemoryShortage } from "./standby-memory.ts";
import type { SourceArchiveEnd } from "./standby-status.ts";

const CACHE = { maxMemoryBytes: 100, maxBacklogBytes: 20, evictionPolicy: "allkeys-lru" };
const NO_EVICTION = { evictionPolicy: "noeviction" };
const EMPTY_BACKLOG = { memoryBytes: 80, memoryOverhead: { backlog: 0 } };

it.each<[string, object, object | null, string | null]>([
  ["with its source's settings, however much it uses", { memoryBytes: 150 }, {}, null],
  ["with another algorithm", {}, { evictionPolicy: "allkeys-lfu" }, null],
  ["at its limit", { memoryBytes: 100 }, null, null],
  ["whose replicas are behind", { memoryOverhead: { backlog: 20, replicas: 9, aof: 1 } }, null, null],
  ["without a limit", { maxMemoryBytes: 0 }, null, null],
  ["that rejects writes like its source", NO_EVICTION, NO_EVICTION, null],
  ["that cannot evict from a full cache", NO_EVICTION, {}, "9 B"],
  ["that need not evict from a cache yet", { ...NO_EVICTION, memoryBytes: 90 }, {}, null],
  ["that rejects writes earlier", { ...NO_EVICTION, maxBacklogBytes: 25 }, NO_EVICTION, "5 B"],
  ["with a larger backlog and as much more memory", { maxMemoryBytes: 105, maxBacklogBytes: 25 }, {}, null],
  ["with a larger backlog that is still empty", { ...EMPTY_BACKLOG, maxBacklogBytes: 25 }, {}, "5 B"],
  ["whose usage is unknown", { memoryBytes: null }, { maxMemoryBytes: 200 }, "100 B"],
  ["whose source is unknown", {}, null, "10 B"],
  ["whose source's backlog is unknown", {}, { maxBacklogBytes: undefined }, "10 B"],
  ["whose source has a higher limit", {}, { maxMemoryBytes: 104 }, "4 B"],
  ["whose source has no limit", {}, { maxMemoryBytes: 0 }, "10 B"],
  ["whose source never evicts", {}, { evictionPolicy: "noeviction" }, "10 B"],
  ["whose source evicts only keys with a TTL", {}, { evictionPolicy: "volatile-lru" }, "10 B"],
])("estimates the shortage of a node %s", (_, node, source, shortage) => {
  const status = {
    node: "a",
    ...CACHE,
    memoryBytes: 110,
    memoryOverhead: { backlog: 20 },
    ...node,
  } as RedisStatus;
  expect(describeMemoryShortage(status, source && ({ ...CACHE, ...source } as SourceArchiveEnd))).toEqual(
    shortage && expect.stringContaining(`about ${shortage} too little`),
  );
});
