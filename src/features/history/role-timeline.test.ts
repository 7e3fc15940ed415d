import { expect, it } from "vitest";
import { FIXTURE_NOW, buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import type { ReconstructedFailover } from "./failover-history.ts";
import { computeWriteGaps } from "./write-gaps.ts";
import { buildRoleTimelines, findShutdownPeriods } from "./role-timeline.ts";

const { snapshot } = buildDefaultCluster();
const createEvent = (ago: number, overrides: Partial<HistoryEvent>): HistoryEvent => ({
  time: FIXTURE_NOW - ago,
  kind: "node-up",
  by: "supervisor",
  ...overrides,
});
/** Formats a node's timeline as `master 60-20, down 20-15, …`, with times in ms before now. */
const describeTimeline = (history: HistoryEvent[], id: string) =>
  (buildRoleTimelines(snapshot, history, FIXTURE_NOW - 60).get(id) ?? []).map(
    ({ state, fromMs, toMs }) => `${state} ${FIXTURE_NOW - fromMs}-${FIXTURE_NOW - toMs}`,
  );

it("reconstructs earlier roles backward from the current roles", () => {
  const history = [
    createEvent(90, { kind: "switchover", from: "redis-slave-3", to: "redis-slave-1" }), // before the requested range
    createEvent(20, { kind: "node-down", node: "redis-slave-1" }),
    createEvent(19, { kind: "failover", from: "redis-slave-1", to: "redis-master" }),
    createEvent(5, { kind: "node-up", node: "redis-slave-1" }),
    createEvent(3, { kind: "backup", node: "redis-slave-2" }),
    createEvent(2, { kind: "switchover", from: "redis-master" }), // a failed switchover
  ];
  expect(describeTimeline(history, "redis-slave-1")).toEqual(["master 60-20", "down 20-5", "replica 5-0"]);
  expect(describeTimeline(history, "redis-master")).toEqual(["replica 60-19", "master 19-0"]);
  expect(describeTimeline(history, "redis-slave-2")).toEqual(["replica 60-0"]);
  // The result is the same if the clock was set back.
  expect(describeTimeline(history.toReversed(), "redis-slave-1")).toEqual(
    describeTimeline(history, "redis-slave-1"),
  );
});

it("starts the timeline at the first history entry", () => {
  expect(describeTimeline([createEvent(30, { kind: "supervisor" })], "redis-master")).toEqual([
    "master 30-0",
  ]);
  expect(describeTimeline([], "redis-master")).toEqual([]);
});

it("shows all nodes as down while the cluster was stopped", () => {
  const createOperationEvent = (ago: number, by: string) => createEvent(ago, { kind: "operation", by });
  const history = [
    createOperationEvent(59, "vedette up"),
    createOperationEvent(50, "vedette down"),
    createOperationEvent(40, "vedette up for Anna"),
    createOperationEvent(30, "vedette up"),
  ];
  expect(describeTimeline(history, "redis-master")).toEqual(["master 59-50", "down 50-40", "master 40-0"]);
  // If the cluster is still stopped, the timelines show the roles from before the shutdown.
  const stoppedSnapshot = {
    ...snapshot,
    master: null,
    nodes: snapshot.nodes.map((node) => ({ ...node, state: "down" as const })),
  };
  const earlierEvents = [
    createOperationEvent(50, "vedette up"),
    createEvent(20, { kind: "node-down", node: "redis-slave-1" }),
  ];
  const roles = buildRoleTimelines(
    stoppedSnapshot,
    [...earlierEvents, createOperationEvent(10, "vedette down")],
    FIXTURE_NOW - 60,
  );
  expect(["redis-master", "redis-slave-1"].map((id) => roles.get(id)?.map(({ state }) => state))).toEqual([
    ["master", "down"],
    ["replica", "down"],
  ]);
  expect(
    findShutdownPeriods([...history, createOperationEvent(9, "vedette down")], FIXTURE_NOW),
  ).toHaveLength(2);
});

const MINUTE_MS = 60_000;
const createFailover = (ago: number, overrides: Partial<ReconstructedFailover> = {}) =>
  ({
    kind: "failover",
    time: FIXTURE_NOW - ago,
    from: "redis-slave-1",
    to: "redis-master",
    writeGapMs: null,
    durationsMs: { firstWrite: null, switched: 300, promoted: 200 },
    ...overrides,
  }) as ReconstructedFailover;

it("finds the write gaps of a failover and of a master that recovered without one", () => {
  const history = [
    createEvent(60 * MINUTE_MS, { kind: "supervisor" }),
    createEvent(50 * MINUTE_MS, { kind: "node-down", node: "redis-slave-1" }),
    createEvent(49 * MINUTE_MS, { kind: "node-up", node: "redis-slave-1" }),
    createEvent(20 * MINUTE_MS, { kind: "node-down", node: "redis-slave-1" }),
    createEvent(20 * MINUTE_MS - 900, { kind: "failover", from: "redis-slave-1", to: "redis-master" }),
    createEvent(19 * MINUTE_MS, { kind: "node-up", node: "redis-slave-1" }),
    createEvent(9 * MINUTE_MS, { kind: "operation", by: "vedette down" }),
    createEvent(8 * MINUTE_MS, { kind: "operation", by: "vedette up" }),
  ];
  const roles = buildRoleTimelines(snapshot, history, 0);
  const gaps = computeWriteGaps(
    roles,
    [createFailover(20 * MINUTE_MS - 10)],
    findShutdownPeriods(history, FIXTURE_NOW),
    [],
  );
  expect(gaps.map(({ fromMs, toMs, reason }) => [toMs - fromMs, reason])).toEqual([
    [MINUTE_MS, "redis-slave-1 was down"],
    [310, "failover from redis-slave-1 to redis-master"],
  ]);
  expect(computeWriteGaps(new Map(), [], [], [])).toEqual([]);
});
