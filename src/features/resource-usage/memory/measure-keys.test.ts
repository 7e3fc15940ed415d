import { expect, it } from "vitest";
import { selectNextKeyCount } from "./measure-keys.ts";

const SMALL_KEY = {
  database: 0,
  name: "a",
  type: "string",
  bytes: 100,
  bytesWithoutTtl: 100,
  bytesWithFieldTtl: 0,
  nameBytes: 20,
  nameStart: 0,
  nameEnd: 20,
};

it.each([
  ["small keys", {}, false, 250],
  ["large strings", { bytes: 1e7 }, false, 250],
  ["large collections", { type: "zset", bytes: 1e7 }, false, 5],
  ["long names", { bytes: 100_000, nameBytes: 100_000 }, false, 3],
  ["small hashes", { type: "hash", bytes: 2_000 }, false, 158],
  ["small hashes with expiring fields", { type: "hash", bytes: 2_000 }, true, 32],
])("limits the next call after %s", (_, overrides, hasExpiringFields, count) => {
  const keys = Array.from({ length: 250 }, () => ({ ...SMALL_KEY, ...overrides }));
  expect(selectNextKeyCount(250, keys, hasExpiringFields)).toBe(count);
});
