import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { UsageError } from "../../../base/errors.ts";
import { formatZonedTime } from "../../../base/units.ts";
import { parseScheduleTime } from "./schedule-time.ts";

const NOW = Date.parse("2027-01-10T12:00:00.400Z");

beforeEach(() => void vi.stubEnv("TZ", "Europe/Berlin"));
afterEach(() => void vi.unstubAllEnvs());

it.each([
  ["2027-01-31T02:00", "2027-01-31T02:00:00+01:00"],
  ["2027-07-31 02:00:30", "2027-07-31T02:00:30+02:00"],
  ["2027-03-28T03:00", "2027-03-28T03:00:00+02:00"],
  ["2027-01-31T02:00:00.000Z", "2027-01-31T02:00:00+00:00"],
  ["2027-01-31T02:00-03:30", "2027-01-31T02:00:00-03:30"],
  ["2027-10-31T02:30+0100", "2027-10-31T02:30:00+01:00"],
  ["90m", "2027-01-10T14:30:01+01:00"],
])("reads %s in Berlin as %s", (text, expected) => {
  const at = parseScheduleTime(text, NOW);
  expect([formatZonedTime(at), at.time]).toEqual([expected, Date.parse(expected)]);
});

it.each([
  ["", "not a valid time"],
  ["02:00", "not a valid time"],
  ["2027-01-31", "not a valid time"],
  ["2027-02-30T02:00", "not a valid time"],
  ["2027-01-31T25:00", "not a valid time"],
  ["2027-01-31 02:00 EST", "not a valid time"],
  ["2027-03-28T02:30", "does not exist in your time zone"],
  ["2027-10-31T02:30", "occurs twice in your time zone"],
  ["2027-01-10T12:30", "2027-01-10T12:30:00+01:00 is not in the future; it is now 2027-01-10T13:00:00+01:00"],
  ["0s", "is not in the future"],
  ["2072-01-31T02:00", "more than 365d ahead"],
  ["100000000d", "more than 365d ahead"],
])("refuses --at %j: %s", (text, message) => {
  expect(() => parseScheduleTime(text, NOW)).toThrow(UsageError);
  expect(() => parseScheduleTime(text, NOW)).toThrow(message);
});
