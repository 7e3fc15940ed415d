import { expect, it } from "vitest";
import { countFittingKeys } from "./memory-policy.ts";

const MB = 1_000_000;
const createKeys = (count: number, bytes: number) =>
  Array.from({ length: count }, () => ({ memoryBytes: bytes, transferBytes: bytes }));
const SMALL_DATABASE = { keys: 100, expires: 0 };

it("accepts every key without maxmemory", () => {
  expect(
    countFittingKeys({ usedBytes: 900 * MB, maxBytes: 0 }, SMALL_DATABASE, createKeys(5, 100 * MB)),
  ).toBe(5);
});

it("leaves room for the payloads in the query buffer and the replication backlog", () => {
  expect(
    countFittingKeys({ usedBytes: 88 * MB, maxBytes: 100 * MB }, SMALL_DATABASE, createKeys(9, MB)),
  ).toBe(3);
});

it("accepts no key within 2% of maxmemory", () => {
  expect(
    countFittingKeys({ usedBytes: 98 * MB, maxBytes: 100 * MB }, SMALL_DATABASE, createKeys(1, 10)),
  ).toBe(0);
});

it.each([
  ["the keys in Redis", { keys: 2 ** 20 - 10, expires: 0 }],
  ["the keys in Valkey", { keys: 7 * 2 ** 17 - 10, expires: 0 }],
  ["the TTLs", { keys: 1_500_000, expires: 2 ** 20 - 10 }],
])("stops before the hash table of %s doubles, if the new table does not fit", (_, database) => {
  expect(countFittingKeys({ usedBytes: 90 * MB, maxBytes: 100 * MB }, database, createKeys(500, 10))).toBe(9);
  expect(countFittingKeys({ usedBytes: 70 * MB, maxBytes: 100 * MB }, database, createKeys(500, 10))).toBe(
    500,
  );
});
