import { expect, it } from "vitest";
import { describeClosing } from "./replay-lost-writes.ts";

it.each([
  [["a"], 0, false, "Close 1 entry?"],
  [["a"], 3, false, "Close 1 entry, and permanently delete 3 saved writes?"],
  [
    ["a", "b"],
    1,
    true,
    "Close 2 entries, and permanently delete 1 saved write and the writes of an unreadable entry?",
  ],
])(
  "asks only about the data that exists (%j, %i writes, files: %s)",
  (ids, count, hasUnreadable, expected) => {
    expect(describeClosing({ ids, count, hasUnreadable }, false)).toBe(expected);
  },
);
