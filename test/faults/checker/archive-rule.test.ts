import { expect, it } from "vitest";
import { listMissingSeconds } from "./archive-rule.ts";

it.each<[string, [number, number][], number[]]>([
  ["no span", [], [2, 3, 4, 5]],
  ["one span", [[2, 5]], []],
  [
    "adjacent spans",
    [
      [0, 3],
      [4, 9],
    ],
    [],
  ],
  [
    "a gap",
    [
      [0, 2],
      [5, 9],
    ],
    [3, 4],
  ],
  ["an archive that has stopped", [[0, 4]], [5]],
])("finds the whole seconds that are missing with %s", (_, seconds, missing) => {
  const spans = seconds.map(([from, until]) => ({ from: from * 1_000, until: until * 1_000 }));
  expect(listMissingSeconds({ from: 1_500, until: 5_500 }, spans)).toEqual(
    missing.map((each) => each * 1_000),
  );
});
