import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { formatEventJson, type ClusterEvent } from "./cluster-event.ts";
import type { ReconstructedFailover } from "./failover-history.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { parseSentinelEvent } from "../../redis/sentinel-events.ts";
import { createEventFormatter, createEventNoiseFilter } from "./render-events.ts";
import { formatHistoryJson, filterNotableEvents, type HistoryEntry } from "./history-entries.ts";
import { renderFailoverHistory, renderHistoryTable } from "./history-command.ts";
import { NO_COLORS } from "../../terminal/colors.ts";

const START_TIME = new Date(2026, 10, 23, 9, 30, 0).getTime();

const EVENTS: HistoryEvent[] = [
  {
    time: START_TIME,
    kind: "operation",
    operation: "up",
    ok: true,
    cause: "up: done",
    durationsMs: { total: 2412 },
    by: "vedette up",
  },
  {
    time: START_TIME + 60_000,
    kind: "node-down",
    node: "redis-master",
    cause: "killed by SIGKILL",
    by: "supervisor",
  },
  { time: START_TIME + 61_000, kind: "node-up", node: "redis-master", cause: "pid 4711", by: "supervisor" },
  {
    time: START_TIME + 90_000,
    kind: "crash-loop",
    node: "redis-slave-3",
    cause: "it exited 6 times within 60 s",
    by: "supervisor",
  },
];

const TEST_FAILOVER: ReconstructedFailover = {
  kind: "failover",
  time: START_TIME + 60_010,
  timeOrigin: "fault",
  from: "redis-master",
  to: "redis-slave-1",
  epoch: 1,
  initiator: "supervisor",
  cause: "master process died; failover started immediately",
  leader: "redis-sentinel-3",
  attempts: 1,
  durationsMs: {
    detected: 19,
    agreed: null,
    requested: 19,
    elected: 67,
    promoted: 239,
    switched: 256,
    reconfigured: 257,
    rejoined: 1549,
  },
  writeGapMs: null,
  promotion: {
    rule: "offset",
    reason: "equal priorities; highest replication offset (120 bytes ahead of redis-slave-3)",
    behindBytes: 20,
    candidates: [
      { node: "redis-slave-1", priority: 100, offset: 500, runId: "1f3a", linked: true, lagBytes: 20 },
      { node: "redis-slave-3", priority: 100, offset: 380, runId: "9bc2", linked: true, lagBytes: 140 },
    ],
  },
  sources: ["supervisor", "redis-sentinel-3", "redis-slave-1"],
};

const OBSERVED_FAILOVER: ReconstructedFailover = {
  ...TEST_FAILOVER,
  time: START_TIME + 300_000,
  timeOrigin: "noticed",
  from: "redis-slave-1",
  to: "redis-slave-2",
  epoch: 2,
  initiator: null,
  cause: "the Sentinels promoted a new master",
  leader: null,
  attempts: null,
  durationsMs: {
    detected: null,
    agreed: null,
    requested: null,
    elected: null,
    promoted: null,
    switched: null,
    reconfigured: null,
    rejoined: null,
  },
  writeGapMs: null,
  promotion: { rule: null, reason: null, behindBytes: null, candidates: null },
  sources: ["supervisor"],
};

const HISTORY_ENTRIES: HistoryEntry[] = [
  ...EVENTS.map((event) => ({ time: event.time, event })),
  ...[TEST_FAILOVER, OBSERVED_FAILOVER].map((failover) => ({ time: failover.time, failover })),
].sort((a, b) => a.time - b.time);

/**
 * Replaces timestamps with offsets from the start time, so that golden files are the same in every time zone.
 */
const normalizeTimestamps = (text: string) =>
  text.replaceAll(/2026-11-2\dT[\d:.]+Z/g, (stamp) =>
    new Date(Date.parse(stamp) - START_TIME).toISOString().slice(11),
  );

it("renders the history as a table, oldest first", async () => {
  await expect(renderHistoryTable(HISTORY_ENTRIES, NO_COLORS)).toMatchFileSnapshot(
    "../../../test/golden/history.txt",
  );
});

it("omits first starts and exporter restarts, but keeps exporters that keep crashing", () => {
  const { topology } = parseTopology("", "/srv/app/vedette.yaml", "vedette.yaml");
  const createEvent = (kind: HistoryEvent["kind"], node: string): HistoryEvent => ({
    time: START_TIME,
    kind,
    node,
    by: "supervisor",
  });
  const [first, ...others] = [
    createEvent("node-up", "redis-master"),
    createEvent("node-down", "redis-master"),
    createEvent("node-up", "redis-master"),
    createEvent("crash-loop", "redis-exporter-master"),
  ] as const;
  const exporterEvents = [
    createEvent("node-down", "redis-exporter-master"),
    createEvent("node-up", "redis-exporter-master"),
  ];
  expect(filterNotableEvents(topology, [first, ...exporterEvents, ...others])).toEqual(others);
});

it("prints a message when the history is empty", () => {
  expect(renderHistoryTable([], NO_COLORS)).toBe("no history entries found\n");
  expect(renderFailoverHistory([], NO_COLORS)).toBe("no failovers or switchovers found\n");
});

it("shows the known details and the timeline of each failover", async () => {
  await expect(renderFailoverHistory([TEST_FAILOVER, OBSERVED_FAILOVER], NO_COLORS)).toMatchFileSnapshot(
    "../../../test/golden/history-failovers.txt",
  );
});

it("renders the history in the documented JSON format", async () => {
  await expect(
    `${normalizeTimestamps(formatHistoryJson("mymaster", HISTORY_ENTRIES))}\n`,
  ).toMatchFileSnapshot("../../../test/golden/history.json");
});

const MASTER_PREFIX = "mymaster 127.0.0.1";
const createSentinelEvent = (
  ms: number,
  sentinel: string,
  channel: string,
  message: string,
): ClusterEvent => ({
  time: START_TIME + ms,
  kind: "sentinel",
  sentinel,
  event: parseSentinelEvent(channel, message),
});

const STREAM: ClusterEvent[] = [
  ...EVENTS.slice(0, 1).map((event): ClusterEvent => ({ time: event.time, kind: "history", event })),
  createSentinelEvent(0, "redis-sentinel-1", "+sdown", `master ${MASTER_PREFIX} 6379`),
  createSentinelEvent(12, "redis-sentinel-2", "+sdown", `master ${MASTER_PREFIX} 6379`),
  createSentinelEvent(300, "redis-sentinel-1", "+vote-for-leader", "id-of-2 1"),
  createSentinelEvent(310, "redis-sentinel-1", "+switch-master", `${MASTER_PREFIX} 6379 127.0.0.1 6380`),
  createSentinelEvent(320, "redis-sentinel-1", "+tilt", "#tilt mode entered"),
  ...EVENTS.slice(1).map((event): ClusterEvent => ({ time: event.time, kind: "history", event })),
  {
    time: START_TIME + 95_000,
    kind: "lost",
    sentinel: "redis-sentinel-3",
    reason: "the connection was closed",
  },
  { time: START_TIME + 96_000, kind: "reconnected", sentinel: "redis-sentinel-3" },
  {
    time: START_TIME + 97_000,
    kind: "history",
    event: {
      time: START_TIME + 97_000,
      kind: "failover",
      from: "redis-master",
      to: "redis-slave-1",
      epoch: 1,
      cause: "the Sentinels promoted a new master",
      by: "supervisor",
    },
  },
];

it("describes each event together with its source", async () => {
  const names = {
    topology: buildDefaultCluster().topology,
    voters: new Map([["id-of-2", "redis-sentinel-2"]]),
  };
  const format = createEventFormatter(names, NO_COLORS);
  const text = STREAM.map((event) => `${format(event)}\n`).join("");
  await expect(text).toMatchFileSnapshot("../../../test/golden/events.txt");
});

it("hides replicas that are relisted right after a master switch, but shows later ones", () => {
  const slave = `slave 127.0.0.1:6381 127.0.0.1 6381 @ ${MASTER_PREFIX} 6380`;
  const after = createSentinelEvent(311, "redis-sentinel-1", "+slave", slave);
  const later = createSentinelEvent(9_000, "redis-sentinel-1", "+slave", slave);
  const other = createSentinelEvent(311, "redis-sentinel-2", "+slave", slave);
  expect([...STREAM, after, other, later].filter(createEventNoiseFilter())).toEqual([
    ...STREAM,
    other,
    later,
  ]);
});

it("renders events as JSON lines with Sentinel's raw messages", async () => {
  const text = STREAM.map((event) => `${normalizeTimestamps(formatEventJson(event))}\n`).join("");
  await expect(text).toMatchFileSnapshot("../../../test/golden/events.jsonl");
});
