import { expect, it } from "vitest";
import { createEmptyKeyCountBaseline } from "../../cluster/recovery/key-count-drop.ts";
import { toDeletionIncident, type MassDeletion } from "./mass-deletion-decision.ts";
import { isChainNeededBy } from "../../cluster/incident.ts";

const BASELINE = { ...createEmptyKeyCountBaseline(10_000), id: "dump-1" };
const UNOBSERVED: MassDeletion = {
  expected: 50,
  actual: 0,
  databases: ["db0"],
  flush: "all",
  intactAt: null,
};

it("gives two deletions in one second their own IDs, and searches for the second after the first", () => {
  const first = toDeletionIncident(BASELINE, UNOBSERVED, 60_000, []);
  expect([first, toDeletionIncident(BASELINE, UNOBSERVED, 60_500, [first])]).toMatchObject([
    { id: "19700101-000100-deletion", intactAt: 10_000 },
    { id: "19700101-000100-deletion-2", intactAt: 61_000 },
  ]);
});

it.each([
  [0, 7_000, false],
  [0, 9_000, true],
  [30_000, 90_000, true],
  [61_000, 90_000, false],
])(
  "for a flush between 10 s and 60 s, the need for a chain from %i to %i ms is %s",
  (from, until, isNeeded) => {
    const incident = toDeletionIncident(BASELINE, UNOBSERVED, 60_000, []);
    expect(isChainNeededBy(incident, { from, until })).toBe(isNeeded);
  },
);
