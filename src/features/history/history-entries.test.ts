import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import { filterNotableEvents, formatHistoryRow } from "./history-entries.ts";

const { topology } = buildDefaultCluster();

const SWITCHOVER: HistoryEvent = {
  time: 12_000,
  kind: "switchover",
  from: "a",
  to: "b",
  durationsMs: { total: 2_000 },
  by: "vedette switchover",
};

function createOutage(node: string, fromMs: number, toMs: number): HistoryEvent[] {
  const event = { node, by: "supervisor" };
  return [
    {
      ...event,
      time: fromMs,
      kind: "writes-stopped",
      periods: [{ check: "writes", ok: true, fromMs: 0, toMs: fromMs }],
    },
    {
      ...event,
      time: toMs,
      kind: "writes-resumed",
      periods: [{ check: "writes", ok: false, node, fromMs, toMs }],
    },
  ];
}

it.each([
  ["the old master's pause", createOutage("a", 11_000, 11_400), SWITCHOVER, false],
  ["the downtime of a restore", createOutage("b", 11_000, 11_400), { ...SWITCHOVER, kind: "restore" }, false],
  ["an outage of the new master", createOutage("b", 11_000, 11_400), SWITCHOVER, true],
  ["an outage that began earlier", createOutage("a", 9_000, 11_400), SWITCHOVER, true],
  ["an outage that lasted longer", createOutage("a", 11_000, 20_000), SWITCHOVER, true],
  ["an outage that has not ended", createOutage("a", 11_000, 0).slice(0, 1), SWITCHOVER, true],
  [
    "a failed switchover",
    createOutage("a", 11_000, 11_400),
    { ...SWITCHOVER, kind: "switchover-failed" },
    true,
  ],
] satisfies [string, HistoryEvent[], HistoryEvent, boolean][])(
  "lists failing writes only if they are unplanned: %s",
  (_, outage, operation, isListed) => {
    expect(filterNotableEvents(topology, [...outage, operation])).toEqual([
      ...(isListed ? outage : []),
      operation,
    ]);
  },
);

it("prints short durations in ms and long ones in larger units", () => {
  const event: HistoryEvent = {
    time: 0,
    kind: "pause",
    durationsMs: { length: 1_200_000, total: 1_500 },
    by: "supervisor",
  };
  expect(formatHistoryRow({ time: 0, event }).details).toBe("length 20m, total 1500 ms");
});
