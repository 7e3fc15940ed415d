import { expect, it } from "vitest";
import { detectKeyCountDrop } from "./key-count-drop.ts";
import type { KeyCountBaseline } from "../status/maintenance-status.ts";

const createBaseline = (
  keys: Record<string, number>,
  overrides: Partial<KeyCountBaseline> = {},
): KeyCountBaseline => ({
  id: "dump-1",
  location: "",
  time: 0,
  keys,
  expires: {},
  sampledExpiryTimes: [],
  drop: null,
  ...overrides,
});

it("detects the loss of more than half of a database's keys, or of all keys", () => {
  const before = createBaseline({ db0: 1000, db3: 20 });
  expect(detectKeyCountDrop(before, {}, 0)).toEqual({ expected: 1020, actual: 0, databases: ["db0", "db3"] });
  expect(detectKeyCountDrop(before, { db0: 499, db3: 20 }, 0)).toEqual({
    expected: 1000,
    actual: 499,
    databases: ["db0"],
  });
  expect(detectKeyCountDrop(before, { db0: 5000 }, 0)).toEqual({
    expected: 20,
    actual: 0,
    databases: ["db3"],
  });
  expect(detectKeyCountDrop(before, { db0: 500, db3: 10, db4: 1 }, 0)).toBeNull();
  expect(detectKeyCountDrop(createBaseline({ db0: 1 }), {}, 0)).toEqual({
    expected: 1,
    actual: 0,
    databases: ["db0"],
  });
});

it("ignores the loss of a small database and an empty baseline", () => {
  expect(detectKeyCountDrop(createBaseline({ db0: 1000, db1: 9 }), { db0: 1000 }, 0)).toBeNull();
  expect(detectKeyCountDrop(createBaseline({}), {}, 0)).toBeNull();
});

it("discounts keys that have expired according to the sampled TTLs", () => {
  const sessions = { expires: { db0: 1000 }, sampledExpiryTimes: [100, 200, 300, 400] };
  expect(detectKeyCountDrop(createBaseline({ db0: 1000 }, sessions), {}, 250)).toEqual({
    databases: ["db0"],
    expected: 500,
    actual: 0,
  });
  expect(detectKeyCountDrop(createBaseline({ db0: 1000 }, sessions), {}, 400)).toBeNull();
  expect(detectKeyCountDrop(createBaseline({ db0: 1000 }, { expires: { db0: 1000 } }), {}, 0)).toBeNull();
});
