import { expect, it } from "vitest";
import { parseInfo, getMemoryInfo } from "../redis/info.ts";
import { explainMaxmemoryOverflow } from "./memory-headroom.ts";

const createMemoryInfo = (used: number, max: number, policy: string) =>
  getMemoryInfo(
    parseInfo(`# Memory\r\nused_memory:${used}\r\nmaxmemory:${max}\r\nmaxmemory_policy:${policy}\r\n`),
  );

it("allows data that fits, and any amount if there is no limit", () => {
  expect(
    explainMaxmemoryOverflow(createMemoryInfo(50_000_000, 100_000_000, "allkeys-lru"), 40_000_000),
  ).toBeNull();
  expect(explainMaxmemoryOverflow(createMemoryInfo(50_000_000, 0, "allkeys-lru"), 1e12)).toBeNull();
});

it("rejects data that would cause evictions and reports the sizes", () => {
  const shortage = explainMaxmemoryOverflow(
    createMemoryInfo(52_428_800, 104_857_600, "allkeys-lru"),
    62_914_560,
  );
  expect(shortage).toBe(
    "the test data needs up to 60 MiB, but 50 MiB of maxmemory 100 MiB is already in use, so allkeys-lru would evict the application's keys",
  );
});

it("refuses a single small key on a server that is full", () => {
  expect(
    explainMaxmemoryOverflow(createMemoryInfo(99_500_000, 100_000_000, "volatile-ttl"), 1_000),
  ).toContain("volatile-ttl would evict");
  expect(explainMaxmemoryOverflow(createMemoryInfo(99_500_000, 100_000_000, "noeviction"), 1_000)).toContain(
    "would be rejected",
  );
});
