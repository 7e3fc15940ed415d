import { expect, it } from "vitest";
import { FIXTURE_NOW, buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import { createPeriodEvent } from "../../../test/support/fixtures/availability-history.ts";
import { buildRoleTimelines } from "./role-timeline.ts";

const { snapshot } = buildDefaultCluster();
const createEvent = (ago: number, overrides: Partial<HistoryEvent>): HistoryEvent => ({
  time: FIXTURE_NOW - ago,
  kind: "node-up",
  by: "supervisor",
  ...overrides,
});
const createMonitoredEvent = (fromAgo: number, toAgo: number) =>
  createPeriodEvent("writes", FIXTURE_NOW - fromAgo, FIXTURE_NOW - toAgo);
/** Formats a node's timeline as `master 60-20, down 20-15, …`, with times in ms before now. */
const describeTimeline = (history: HistoryEvent[], id: string, current = snapshot) =>
  (buildRoleTimelines(current, history, FIXTURE_NOW - 60).get(id) ?? []).map(
    ({ state, fromMs, toMs }) => `${state} ${FIXTURE_NOW - fromMs}-${FIXTURE_NOW - toMs}`,
  );

it("reconstructs the roles from master changes, exits and starts", () => {
  const history = [
    createEvent(90, { kind: "switchover", from: "redis-slave-3", to: "redis-slave-1" }), // before the requested range
    createEvent(20, { kind: "node-down", node: "redis-slave-1" }),
    createEvent(19, { kind: "failover", from: "redis-slave-1", to: "redis-master" }),
    createEvent(5, { kind: "node-up", node: "redis-slave-1" }),
    createEvent(3, { kind: "backup", node: "redis-slave-2" }),
    createEvent(2, { kind: "switchover", from: "redis-master" }), // a failed switchover
    createMonitoredEvent(90, 0),
  ];
  expect(describeTimeline(history, "redis-slave-1")).toEqual(["master 60-20", "down 20-5", "replica 5-0"]);
  expect(describeTimeline(history, "redis-master")).toEqual(["replica 60-19", "master 19-0"]);
  expect(describeTimeline(history, "redis-slave-2")).toEqual(["replica 60-0"]);
  // The result is the same if the clock was set back.
  expect(describeTimeline(history.toReversed(), "redis-slave-1")).toEqual(
    describeTimeline(history, "redis-slave-1"),
  );
});

it("starts at the first history entry, and shows unmonitored time as unknown", () => {
  const history = [createEvent(30, { kind: "supervisor" }), createMonitoredEvent(30, 10)];
  expect(describeTimeline(history, "redis-master")).toEqual(["master 30-10", "unknown 10-0"]);
  expect(describeTimeline([], "redis-master")).toEqual([]);
});

it("shows all nodes as stopped while the cluster is stopped on request, and their roles before that", () => {
  const history = [
    createEvent(20, { kind: "node-down", node: "redis-slave-1" }),
    createMonitoredEvent(60, 10),
    createEvent(10, { kind: "operation", operation: "down", ok: true, by: "vedette down for Anna" }),
  ];
  const stopped = {
    ...snapshot,
    master: null,
    supervisor: { running: false, pid: null, startedAt: null },
    nodes: snapshot.nodes.map((node) => ({ ...node, state: "down" as const })),
  };
  expect(describeTimeline(history, "redis-master", stopped)).toEqual(["master 60-10", "stopped 10-0"]);
  expect(describeTimeline(history, "redis-slave-1", stopped)).toEqual([
    "replica 60-20",
    "down 20-10",
    "stopped 10-0",
  ]);
});

it("shows the nodes as down during a restore, but not before it", () => {
  const history = [
    createEvent(60, { kind: "supervisor" }),
    createMonitoredEvent(60, 30),
    createEvent(30, { kind: "restore-started" }),
    createEvent(25, { kind: "supervisor" }),
    createEvent(22, { kind: "node-up", node: "redis-master" }),
    createEvent(15, { kind: "node-up", node: "redis-slave-1" }),
    createMonitoredEvent(20, 0),
  ];
  expect(describeTimeline(history, "redis-master")).toEqual(["master 60-30", "down 30-20", "master 20-0"]);
  expect(describeTimeline(history, "redis-slave-1")).toEqual(["replica 60-30", "down 30-15", "replica 15-0"]);
});

it("shows a frozen node as unresponsive, also while it is still frozen", () => {
  const frozen = { check: "responsive", ok: false, node: "redis-slave-1" } as const;
  const at = FIXTURE_NOW - 5;
  const history = [
    createEvent(40, {
      kind: "node-responsive",
      periods: [{ ...frozen, fromMs: FIXTURE_NOW - 50, toMs: FIXTURE_NOW - 40 }],
    }),
    createMonitoredEvent(60, 5),
  ];
  const availabilityHeartbeat = { at, periods: [{ ...frozen, fromMs: FIXTURE_NOW - 20, toMs: at }] };
  const current = { ...snapshot, availabilityHeartbeat };
  expect(describeTimeline(history, "redis-slave-1", current)).toEqual([
    "replica 60-50",
    "unresponsive 50-40",
    "replica 40-20",
    "unresponsive 20-0",
  ]);
  expect(describeTimeline(history, "redis-master", current)).toEqual(["master 60-0"]);
});

it("shows a node that was stopped on request as stopped, not as down", () => {
  const history = [
    createEvent(20, { kind: "node-down", node: "redis-slave-1", onRequest: true }),
    createEvent(5, { kind: "node-up", node: "redis-slave-1" }),
    createMonitoredEvent(90, 0),
  ];
  expect(describeTimeline(history, "redis-slave-1")).toEqual([
    "replica 60-20",
    "stopped 20-5",
    "replica 5-0",
  ]);
});
