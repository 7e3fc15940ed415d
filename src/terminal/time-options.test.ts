import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { addUtcOffsets, parseTimeArgument } from "./time-options.ts";

const NOW = Date.parse("2027-01-10T12:00:00Z");

beforeEach(() => void vi.stubEnv("TZ", "Europe/Berlin"));
afterEach(() => void vi.unstubAllEnvs());

describe("parsing a time in Berlin", () => {
  it.each([
    ["2026-07-01", "2026-06-30T22:00:00.000Z"],
    ["2026-01-31 12:00:03.25", "2026-01-31T11:00:03.250Z"],
    ["2026-01-31T12:00:03.123456Z", "2026-01-31T12:00:03.123Z"],
    ["2026-01-31 12:00:03 UTC", "2026-01-31T12:00:03.000Z"],
    ["2026-01-31 12:00:03 -0330", "2026-01-31T15:30:03.000Z"],
    ["2024-02-29T12:00Z", "2024-02-29T12:00:00.000Z"],
    ["2026-01-31 12:00:03+01", "2026-01-31T11:00:03.000Z"],
    [" 2026-01-31T12:00:03Z ", "2026-01-31T12:00:03.000Z"],
    ["now", "2027-01-10T12:00:00.000Z"],
    ["1769860803", "2026-01-31T12:00:03.000Z"],
    ["1769860803.25", "2026-01-31T12:00:03.250Z"],
    ["1769860803250", "2026-01-31T12:00:03.250Z"],
    ["10m ", "2027-01-10T11:50:00.000Z"],
    ["10m", "2027-01-10T11:50:00.000Z"],
    ["104000000d", "1970-01-01T00:00:00.000Z"],
  ])("reads %s as %s", (text, expected) => expect(parseTimeArgument(text, NOW)).toBe(Date.parse(expected)));

  it.each([
    "2026-02-30",
    "2026-02-29T12:00Z",
    "2026-04-31 12:00",
    "2026-01-31 12:00 CST",
    "90",
    "20260131",
    "",
  ])("rejects %s", (text) => expect(parseTimeArgument(text, NOW)).toBeNull());

  it.each([
    ["2026-03-29T02:30", "does not exist"],
    ["2026-10-25T02:30", "occurs twice"],
  ])("refuses %s, which %s", (text, problem) => expect(() => parseTimeArgument(text, NOW)).toThrow(problem));
});

it.each([
  ["Europe/Berlin", "2026-07-01", "2026-06-30T22:00:00Z", "2026-07-01T21:59:59.999Z"],
  ["Europe/Berlin", "2026-10-25", "2026-10-24T22:00:00Z", "2026-10-25T22:59:59.999Z"], // 25 hours
  ["America/Santiago", "2026-09-06", "2026-09-06T04:00:00Z", "2026-09-07T02:59:59.999Z"], // no midnight
  ["America/Santiago", "2026-04-04", "2026-04-04T03:00:00Z", "2026-04-05T03:59:59.999Z"], // two last hours
  ["Europe/Berlin", "2027-01-10", "2027-01-09T23:00:00Z", "2027-01-10T12:00:00Z"], // today
  ["Europe/Berlin", "2027-01-11", "2027-01-10T23:00:00Z", "2027-01-11T22:59:59.999Z"],
])("reads a period in %s from and until %s as that whole day, also in Tokyo", (zone, day, start, end) => {
  const parse = ([since = "", until = ""]: readonly (string | undefined)[]) => [
    parseTimeArgument(since, NOW),
    parseTimeArgument(until, NOW, "end"),
  ];
  const expected = [Date.parse(start), Date.parse(end)];
  vi.stubEnv("TZ", zone);
  expect(parse([day, day])).toEqual(expected);
  const { changed } = addUtcOffsets([], { since: day, until: ` ${day} ` }, NOW);
  const periods = addUtcOffsets([`${day}..${day}`, `${day} .. ${day}`], { undo: true }, NOW).argv;
  vi.stubEnv("TZ", "Asia/Tokyo");
  for (const period of [[changed.since, changed.until], ...periods.map((each) => each.split(".."))])
    expect(parse(period)).toEqual(expected);
});

it("refuses only a time without an offset if Node.js cannot interpret TZ", () => {
  vi.stubEnv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3");
  for (const text of ["2026-07-01", "2026-07-01T12:00"]) {
    expect(() => parseTimeArgument(text, NOW)).toThrow("cannot interpret TZ=CET-1CEST");
    expect(() => addUtcOffsets([], { since: text })).toThrow("cannot interpret TZ=CET-1CEST");
  }
  expect(parseTimeArgument("2026-07-01T12:00+02:00", NOW)).toBe(Date.parse("2026-07-01T10:00Z"));
  expect(parseTimeArgument("1m", NOW)).toBe(NOW - 60_000);
});

describe("forwarding a command from Berlin", () => {
  it.each([
    ["2026-01-31T12:00", "2026-01-31T12:00+01:00"],
    ["2026-07-31 12:00:03.250", "2026-07-31 12:00:03.250+02:00"],
    ["2026-07-31 12:00 ", "2026-07-31 12:00+02:00"],
    ["2026-07-31", "2026-07-31T00:00:00.000+02:00"],
  ])("sends %s as %s, which is the same time in Tokyo", (since, expected) => {
    const time = parseTimeArgument(since, NOW);
    expect(addUtcOffsets(["history", "--since", since], { since })).toEqual({
      argv: ["history", "--since", expected],
      changed: { since: expected },
    });
    vi.stubEnv("TZ", "Asia/Tokyo");
    expect(parseTimeArgument(expected, NOW)).toBe(time);
  });

  it.each(["10m", "2026-01-31T12:00Z", "2026-01-31T12:00-05:00", "2026-02-30", "yesterday"])(
    "leaves %s unchanged",
    (since) => expect(addUtcOffsets(["history"], { since })).toEqual({ argv: ["history"], changed: {} }),
  );

  it("leaves a date alone to be refused as a point in time", () => {
    expect(addUtcOffsets([], { at: "2027-07-31", toTime: "2026-07-31" }).changed).toEqual({});
  });

  it("adds the offset to both ends of an undo's period, but not to a pattern", () => {
    const period = "2026-01-31T12:00..2026-01-31T12:05";
    expect(addUtcOffsets(["restore", "--undo", period, "--keys", period], { undo: true }).argv).toEqual([
      "restore",
      "--undo",
      "2026-01-31T12:00+01:00..2026-01-31T12:05+01:00",
      "--keys",
      period,
    ]);
  });

  it("adds the option before the arguments for redis-cli", () => {
    const { argv } = addUtcOffsets(["restore", "--inspect", "--", "DBSIZE"], { toTime: "2026-01-31T12:00" });
    expect(argv).toEqual(["restore", "--inspect", "--to-time", "2026-01-31T12:00+01:00", "--", "DBSIZE"]);
  });
});
