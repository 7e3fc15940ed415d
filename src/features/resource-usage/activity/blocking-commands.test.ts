import { expect, it } from "vitest";
import { findBlockingCommands } from "./blocking-commands.ts";

/** Returns the entries of ten calls that end `stepMs` apart, newest first. */
const repeat = (ms: number, stepMs: number, client = "report") =>
  Array.from({ length: 10 }, (_, index) => ({ time: (10 - index) * stepMs, ms, command: "EVAL", client }));

it("adds up the consecutive commands of one client", () => {
  expect(findBlockingCommands([...repeat(1_000, 1_000), ...repeat(100, 1_000, "web")], 2_500)).toEqual([
    { command: "EVAL", client: "report", count: 10, ms: 10_000, startedAt: 0, time: 10_000 },
  ]);
});

it.each([
  [1_000, 30_000],
  [300, 1_000],
])("ignores a command of %i ms that runs every %i ms", (ms, stepMs) => {
  expect(findBlockingCommands(repeat(ms, stepMs), 2_500)).toEqual([]);
});
