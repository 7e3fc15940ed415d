import { expect, it } from "vitest";
import { HOUR_MS } from "../../../base/units.ts";
import type { ArchiveChain } from "../format/archive-chain.ts";
import { decideRollover } from "./rollover-policy.ts";

const GB = 1024 ** 3;

it.each([
  { commandsGb: 0.9, aofGb: 0.01, hours: 1, baseHour: 1, action: "continue" },
  { commandsGb: 1, aofGb: 0.01, hours: 1, baseHour: 1, action: "start-chain" },
  { commandsGb: 11, aofGb: 4, hours: 1, baseHour: 1, action: "continue" },
  { commandsGb: 12, aofGb: 4, hours: 1, baseHour: 1, action: "start-chain" },
  { commandsGb: 0, aofGb: 4, hours: 25, baseHour: null, action: "rewrite" },
  { commandsGb: 0, aofGb: 4, hours: 25, baseHour: 3, action: "rewrite" },
  { commandsGb: 0, aofGb: 4, hours: 25, baseHour: 24.5, action: "start-chain" },
])("decides on $action for %j", ({ commandsGb, aofGb, hours, baseHour, action }) => {
  const chain = { from: 0, base: { aof: "old" }, segments: [{ start: 0, end: commandsGb * GB }] };
  const base = { name: baseHour === null ? "old" : "new", bytes: 1, modifiedAtMs: (baseHour ?? 0) * HOUR_MS };
  const rollover = decideRollover(chain as ArchiveChain, { base, bytes: aofGb * GB }, hours * HOUR_MS);
  expect(rollover.action).toBe(action);
});
