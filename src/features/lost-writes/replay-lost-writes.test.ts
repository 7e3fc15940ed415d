import { expect, it } from "vitest";
import { describeDeletedWrites } from "./replay-lost-writes.ts";

it.each([
  [0, 1, "all files kept for 1 failover"],
  [3, 2, "3 saved writes and all files kept for 2 failovers"],
])("describes the deletion of %i writes in %i entries", (writeCount, entryCount, expected) => {
  expect(describeDeletedWrites(writeCount, entryCount)).toBe(expected);
});
