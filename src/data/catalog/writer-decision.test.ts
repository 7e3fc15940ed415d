import { expect, it } from "vitest";
import { decideWriter, getProbationMs } from "./writer-decision.ts";

const NOW = 1000;
const own = { at: 500, since: 100 };

it.each([
  ["has no record of a stamp", null, { at: 900, since: 1 }, 50, NOW],
  ["finds its own stamp", own, own, 50, 100],
  ["finds an earlier stamp, because its last one failed", own, { at: 400, since: 100 }, 50, 100],
  ["finds no stamp", own, null, 50, 100],
  ["has restarted", own, own, 800, NOW],
  ["has restarted, and another of its processes has just stamped", own, { at: 900, since: 900 }, 800, NOW],
  ["has kept running while a clone has stamped", own, { at: 900, since: 800 }, 50, 100],
  ["may have kept running", own, { at: 900, since: 100 }, null, 100],
])("keeps the ID of a cluster that %s", (_, record, stored, runningSince, since) => {
  expect(decideWriter(record, stored, runningSince, NOW)).toBe(since);
});

it.each([
  ["has started after the original went on", own, { at: 600, since: 100 }, 800],
  ["was copied before the first stamp", { at: 0, since: 0 }, { at: 900, since: 700 }, 800],
  ["has stamped before the original did again", { at: 850, since: 850 }, { at: 900, since: 100 }, 800],
])("takes a cluster for a copy if it %s", (_, record, stored, runningSince) => {
  expect(decideWriter(record, stored, runningSince, NOW)).toBeNull();
});

it.each([
  ["has booted since a recent stamp", "other", 800, NOW, 59_500],
  ["has booted since an old stamp", "other", 800, 70_000, 0],
  ["has booted with a clock that is behind", "other", 800, -9e6, 60_000],
  ["has only restarted its nodes", "same", 800, NOW, 0],
  ["has kept running, and has a new lead supervisor", "other", 50, NOW, 0],
])("lets a cluster that %s wait for the original's next stamp", (_, bootId, runningSince, now, waitMs) => {
  expect(getProbationMs({ ...own, bootId: "same" }, runningSince, bootId, now)).toBe(waitMs);
});
