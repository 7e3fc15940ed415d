import { expect, it } from "vitest";
import { describeDeletedWrites } from "./replay-lost-writes.ts";

it.each([
  [0, 1, "1 lost-write report"],
  [3, 2, "3 saved writes from 2 failovers"],
])("describes the deletion of %i writes in %i entries", (writeCount, entryCount, expected) => {
  expect(describeDeletedWrites(writeCount, entryCount)).toBe(expected);
});
