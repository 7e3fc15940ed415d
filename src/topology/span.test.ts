import { expect, it } from "vitest";
import { isWindowActive } from "./span.ts";

const HOUR = 3_600_000;

it.each([
  ["now", 0, true],
  ["at its end", HOUR, false],
  ["when the clock was put right by a second", -1_000, true],
  ["when it was noted by a clock that was two hours ahead", -2 * HOUR, false],
])("a span lasts, %s: %i ms after its beginning", (_, now, expected) => {
  expect(isWindowActive({ since: 0, until: HOUR }, now)).toBe(expected);
});
