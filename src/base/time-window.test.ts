import { expect, it } from "vitest";
import { isTimeWindowActive } from "./time-window.ts";

const HOUR = 3_600_000;

it.each([
  ["at its start", 0, true],
  ["at its end", HOUR, false],
  ["after the clock was set back by one second", -1_000, true],
  ["if it was recorded by a clock that was two hours ahead", -2 * HOUR, false],
])("decides whether a window is active %s (%i ms after its start)", (_, now, expected) => {
  expect(isTimeWindowActive({ since: 0, until: HOUR }, now)).toBe(expected);
});
