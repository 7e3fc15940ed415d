import { expect, it } from "vitest";
import { decideWriter } from "./writer-decision.ts";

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
