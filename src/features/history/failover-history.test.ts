import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import {
  buildFailoverTimeline,
  reconstructFailovers,
  type ReconstructedFailover,
} from "./failover-history.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import { parseLogLine, type LogLine } from "../../runtimes/shared/logs/log-lines.ts";

const { topology } = buildDefaultCluster();
const LOG_DAY_START = new Date(2026, 10, 23).getTime();
/** Converts a time such as `12:33:34.001` on the day of the test logs to a Unix timestamp in ms. */
const toTimestamp = (clock: string) => {
  const [hours = "", minutes = "", seconds = ""] = clock.split(":");
  return (
    LOG_DAY_START + Number(hours) * 3_600_000 + Number(minutes) * 60_000 + Math.round(Number(seconds) * 1_000)
  );
};

const MASTER_PREFIX = "mymaster 127.0.0.1";
const formatReplica = (port: number, masterPort: number) =>
  `slave 127.0.0.1:${port} 127.0.0.1 ${port} @ ${MASTER_PREFIX} ${masterPort}`;

/** Builds a node's log from lines such as `12:33:34.001 +switch-master …`. */
function parseLog(node: string, text: string): LogLine[] {
  const lines = text.trim().split("\n");
  return lines.map((line) => {
    const [, clock = "", message = ""] = /^\s*(\S+) (.*)$/.exec(line) ?? [];
    return parseLogLine(node, `77:X 23 Nov 2026 ${clock} # ${message}`, null);
  });
}

/** Redis 7.0 logs of a master crash at 12:33:32.074, which the Sentinels handled without a supervisor. */
const crashLogs = {
  sentinels: [
    ...parseLog(
      "redis-sentinel-1",
      `12:33:33.696 +sdown master ${MASTER_PREFIX} 6379
       12:33:33.770 +new-epoch 1
       12:33:33.771 +vote-for-leader b727 1
       12:33:34.372 +config-update-from sentinel b727 127.0.0.1 26381 @ ${MASTER_PREFIX} 6379
       12:33:34.372 +switch-master ${MASTER_PREFIX} 6379 127.0.0.1 6380`,
    ),
    ...parseLog(
      "redis-sentinel-2",
      `12:33:33.681 +sdown master ${MASTER_PREFIX} 6379
       12:33:33.770 +new-epoch 1
       12:33:34.373 +switch-master ${MASTER_PREFIX} 6379 127.0.0.1 6380`,
    ),
    ...parseLog(
      "redis-sentinel-3",
      `12:33:33.714 +sdown master ${MASTER_PREFIX} 6379
       12:33:33.767 +odown master ${MASTER_PREFIX} 6379 #quorum 3/2
       12:33:33.767 +new-epoch 1
       12:33:33.767 +try-failover master ${MASTER_PREFIX} 6379
       12:33:33.840 +elected-leader master ${MASTER_PREFIX} 6379
       12:33:33.924 +selected-slave ${formatReplica(6380, 6379)}
       12:33:34.318 +promoted-slave ${formatReplica(6380, 6379)}
       12:33:35.317 -sdown master ${MASTER_PREFIX} 6379
       12:33:36.512 +failover-end master ${MASTER_PREFIX} 6379
       12:33:36.512 +switch-master ${MASTER_PREFIX} 6379 127.0.0.1 6380`,
    ),
  ],
  nodes: [
    ...parseLog(
      "redis-slave-1",
      `12:33:31.512 MASTER <-> REPLICA sync: Finished with success
       12:33:32.076 Connection with master lost.
       12:33:34.001 Setting secondary replication ID to e2ad, valid up to offset: 429. New replication ID is acff
       12:33:34.001 MASTER MODE enabled (user request from 'id=44 name=sentinel-b727-cmd')`,
    ),
    ...parseLog(
      "redis-slave-2",
      `12:33:32.075 Connection with master lost.
       12:33:34.372 Connecting to MASTER 127.0.0.1:6380
       12:33:34.373 Trying a partial resynchronization (request e2ad:309).
       12:33:34.374 Successful partial resynchronization with master.`,
    ),
    ...parseLog(
      "redis-slave-3",
      `12:33:32.074 Connection with master lost.
       12:33:34.600 Connecting to MASTER 127.0.0.1:6379
       12:33:34.700 Successful partial resynchronization with master.
       12:33:35.401 Connecting to MASTER 127.0.0.1:6380
       12:33:35.402 Trying a partial resynchronization (request e2ad:429).
       12:33:35.405 Successful partial resynchronization with master.`,
    ),
    ...parseLog(
      "redis-master",
      `12:33:34.487 Connecting to MASTER 127.0.0.1:6380
       12:33:35.263 MASTER <-> REPLICA sync: Finished with success`,
    ),
  ],
};

const NO_LOGS = { sentinels: [], nodes: [] };
const reconstruct = (events: HistoryEvent[], logs: { sentinels: LogLine[]; nodes: LogLine[] }) =>
  reconstructFailovers(topology, { events, ...logs });
const expectSingle = (result: ReconstructedFailover[]): ReconstructedFailover => {
  expect(result).toHaveLength(1);
  const [failover] = result;
  if (failover === undefined) throw new Error("none");
  return failover;
};

const createFailoverEvent = (time: string, overrides: Partial<HistoryEvent> = {}): HistoryEvent => ({
  time: toTimestamp(time),
  kind: "failover",
  from: "redis-master",
  to: "redis-slave-1",
  epoch: 1,
  cause: "the Sentinels promoted a new master",
  ...(overrides.cause === undefined && { isUnexplained: true }),
  by: "supervisor",
  ...overrides,
});

it("takes the leader of a propagated failover from the history if no Sentinel log is available", () => {
  const events = [createFailoverEvent("09:00:00.000", { leader: "redis-sentinel-3" })];
  const failovers = reconstructFailovers(topology, { events, sentinels: [], nodes: [] });
  expect(failovers).toMatchObject([{ leader: "redis-sentinel-3" }]);
});

it("matches Sentinel logs from before a port change to the switchover with the same epoch", () => {
  const sentinels = parseLog(
    "redis-sentinel-1",
    `12:33:33.770 +new-epoch 1
     12:33:34.372 +switch-master ${MASTER_PREFIX} 7000 127.0.0.1 7001`,
  );
  const switchover = createFailoverEvent("12:33:34.400", { kind: "switchover" });
  expect(reconstruct([switchover], { sentinels, nodes: [] })).toMatchObject([
    { kind: "switchover", from: "redis-master", to: "redis-slave-1" },
  ]);
  expect(reconstruct([{ ...switchover, epoch: 2 }], { sentinels, nodes: [] })).toHaveLength(2);
});

describe("failover recorded only in Sentinel and node logs", () => {
  it("reports all milestones, measured from when the replicas lost the master", () => {
    expect(expectSingle(reconstruct([], crashLogs))).toMatchObject({
      kind: "failover",
      time: toTimestamp("12:33:32.076"),
      timeOrigin: "fault",
      from: "redis-master",
      to: "redis-slave-1",
      epoch: 1,
      initiator: "sentinel",
      cause: "redis-master was unreachable (3 Sentinels agreed, quorum 2)",
      leader: "redis-sentinel-3",
      attempts: 1,
      durationsMs: {
        detected: 1605,
        agreed: 1691,
        requested: null,
        elected: 1764,
        promoted: 1925,
        switched: 2296,
        reconfigured: 3329,
        rejoined: 3187,
      },
      writeGapMs: null,
    });
  });

  it("reports the logged offsets and leaves the priorities unknown", () => {
    const { promotion } = expectSingle(reconstruct([], crashLogs));
    expect(promotion.candidates?.map(({ node, offset, priority }) => [node, offset, priority])).toEqual([
      ["redis-slave-1", 428, null],
      ["redis-slave-2", 308, null],
      ["redis-slave-3", 428, null],
    ]);
    expect(promotion).toMatchObject({ rule: null, reason: null, behindBytes: null });
  });

  it("names a slow command only if it was blocking the old master when the failover began", () => {
    const getCause = (node: string, from: string, to: string) => {
      const blocked = { fromMs: toTimestamp(from), toMs: toTimestamp(to) };
      const event: HistoryEvent = {
        time: blocked.toMs,
        kind: "slow-command",
        node,
        blocked,
        cause: "KEYS",
        by: "supervisor",
      };
      return expectSingle(reconstruct([event], crashLogs)).cause;
    };
    expect(getCause("redis-master", "12:33:28", "12:33:38")).toMatch(/quorum 2\); KEYS$/);
    expect(getCause("redis-master", "12:33:10", "12:33:20")).not.toContain("KEYS");
    expect(getCause("redis-master", "12:33:40", "12:33:50")).not.toContain("KEYS");
    expect(getCause("redis-slave-2", "12:33:28", "12:33:38")).not.toContain("KEYS");
  });

  it("reports a failover that the leader has not finished yet", () => {
    const running = crashLogs.sentinels.filter(
      (line) => line.node === "redis-sentinel-3" && (line.time ?? 0) < toTimestamp("12:33:36"),
    );
    const result = expectSingle(reconstruct([], { ...crashLogs, sentinels: running }));
    expect(result).toMatchObject({ epoch: 1, to: "redis-slave-1", leader: "redis-sentinel-3" });
    expect(result.durationsMs.switched, "one Sentinel is not a majority").toBeNull();
  });

  it("reports no reconfiguration time if a replica never synced with the new master", () => {
    const nodes = crashLogs.nodes.filter((line) => line.node !== "redis-slave-2");
    expect(expectSingle(reconstruct([], { ...crashLogs, nodes })).durationsMs.reconfigured).toBeNull();
  });

  it("measures from the detection if no replica lost its link (hung master)", () => {
    const nodes = crashLogs.nodes.filter((line) => !line.message.startsWith("Connection"));
    const result = expectSingle(reconstruct([], { ...crashLogs, nodes }));
    expect(result).toMatchObject({ timeOrigin: "detected", time: toTimestamp("12:33:33.681") });
    expect(result.durationsMs).toMatchObject({ detected: 0, promoted: 320 });
  });

  it("does not use a much earlier link loss as the start of the failover", () => {
    const nodes = parseLog("redis-slave-2", "12:20:00.000 Connection with master lost.");
    expect(expectSingle(reconstruct([], { ...crashLogs, nodes })).timeOrigin).toBe("detected");
  });

  it("reports one failover if a Sentinel learned of a later epoch before the switch", () => {
    const sentinels = crashLogs.sentinels.flatMap((line) =>
      line.node === "redis-sentinel-1" && line.message.startsWith("+config")
        ? parseLog(line.node, "12:33:34.000 +new-epoch 2")
        : [line],
    );
    expect(expectSingle(reconstruct([], { ...crashLogs, sentinels })).epoch).toBe(1);
  });

  it("reports one failover if a Sentinel was down and learned of it an hour later", () => {
    const late = parseLog(
      "redis-sentinel-2",
      `13:33:34.000 +new-epoch 1
       13:33:34.001 +switch-master ${MASTER_PREFIX} 6379 127.0.0.1 6380`,
    );
    const sentinels = [...crashLogs.sentinels.filter((line) => line.node !== "redis-sentinel-2"), ...late];
    expect(expectSingle(reconstruct([], { ...crashLogs, sentinels })).durationsMs.switched).toBe(2296);
  });

  it("ignores failovers of a different master name", () => {
    const sentinels = crashLogs.sentinels.map((line) => ({
      ...line,
      message: line.message.replaceAll("mymaster", "theirs"),
    }));
    expect(reconstruct([], { sentinels, nodes: [] })).toEqual([]);
  });
});

describe("failover recorded by several sources", () => {
  it("merges an entry that the supervisor wrote hours later with an outdated old master", () => {
    const result = expectSingle(
      reconstruct([createFailoverEvent("17:00:00", { from: "redis-slave-3" })], crashLogs),
    );
    expect(result).toMatchObject({
      from: "redis-master",
      time: toTimestamp("12:33:32.076"),
      initiator: "sentinel",
      cause: "redis-master was unreachable (3 Sentinels agreed, quorum 2)",
      sources: ["supervisor", "redis-sentinel-3", "redis-sentinel-1", "redis-sentinel-2", "redis-slave-1"],
    });
  });

  const requestedEvent = createFailoverEvent("12:33:34.500", {
    requestedAt: toTimestamp("12:33:32.100"),
    durationsMs: { requested: 2, promoted: 235, propagated: 242 },
    cause: "master process died; failover started immediately",
    candidates: [
      { node: "redis-slave-1", priority: 100, offset: 500, runId: "a", linked: true, lagBytes: 20 },
      { node: "redis-slave-2", priority: 100, offset: 380, runId: "b", linked: true, lagBytes: 140 },
    ],
  });

  it("uses the supervisor's propagation time as the switch time if there are no Sentinel logs", () => {
    expect(expectSingle(reconstruct([requestedEvent], NO_LOGS)).durationsMs.switched).toBe(242);
  });

  it("lists the request once in a timeline that starts with it", () => {
    const timeline = buildFailoverTimeline(expectSingle(reconstruct([requestedEvent], NO_LOGS)));
    expect(timeline.map(({ ms }) => ms)).toEqual([0, 235, 242]);
  });

  it("explains the choice of the replica from the candidates that the supervisor recorded", () => {
    expect(expectSingle(reconstruct([requestedEvent], NO_LOGS))).toMatchObject({
      initiator: "supervisor",
      cause: "master process died; failover started immediately",
      promotion: {
        rule: "offset",
        reason: "equal priorities; highest replication offset (120 bytes ahead of redis-slave-2)",
        behindBytes: 20,
      },
      sources: ["supervisor"],
    });
  });

  it("reports a switchover initiated by its command if one source records a switchover", () => {
    const switchoverEvent = createFailoverEvent("12:33:35", {
      kind: "switchover",
      durationsMs: { paused: 120 },
      cause: "maintenance",
      by: "vedette switchover",
    });
    const sentinels = [
      ...parseLog("redis-sentinel-3", "12:33:33.700 Executing user requested FAILOVER of 'mymaster'"),
      ...crashLogs.sentinels.filter((line) => !line.message.includes("down")),
    ];
    const result = expectSingle(
      reconstruct([createFailoverEvent("12:33:36"), switchoverEvent], { ...crashLogs, sentinels }),
    );
    expect(result).toMatchObject({
      kind: "switchover",
      initiator: "vedette switchover",
      cause: "maintenance",
      timeOrigin: "requested",
      time: toTimestamp("12:33:33.700"),
      writeGapMs: 120,
    });
    expect(result.durationsMs).toMatchObject({ requested: 0, promoted: 301 });
  });
});

describe("failover initiator", () => {
  const sentinels = [
    ...parseLog("redis-sentinel-3", "12:33:33.700 Executing user requested FAILOVER of 'mymaster'"),
    ...crashLogs.sentinels.filter((line) => !line.message.includes("down")),
  ];

  it("reports an unknown initiator for a request from outside Vedette", () => {
    expect(expectSingle(reconstruct([], { sentinels, nodes: [] }))).toMatchObject({
      initiator: "unknown",
      cause: "SENTINEL FAILOVER was sent",
      timeOrigin: "requested",
    });
  });

  it("attributes a request to the operation that was running at the time", () => {
    const operation: HistoryEvent = {
      time: toTimestamp("12:33:50"),
      kind: "operation",
      cause: "up: done",
      durationsMs: { total: 20_000 },
      by: "vedette up",
    };
    expect(expectSingle(reconstruct([operation], { sentinels, nodes: [] })).initiator).toBe("vedette up");
  });
});

describe("multiple failovers", () => {
  it("distinguishes failovers between the same two nodes within seconds by their epochs", () => {
    const createForwardEvent = (epoch: number, clock: string) => createFailoverEvent(clock, { epoch });
    const failback = createFailoverEvent("12:33:36", { epoch: 2, from: "redis-slave-1", to: "redis-master" });
    const result = reconstruct(
      [createForwardEvent(1, "12:33:34"), failback, createForwardEvent(3, "12:33:38")],
      crashLogs,
    );
    expect(result.map(({ epoch, to }) => [epoch, to])).toEqual([
      [1, "redis-slave-1"],
      [2, "redis-master"],
      [3, "redis-slave-1"],
    ]);
    expect(result[0]?.leader).toBe("redis-sentinel-3");
    expect(result[2]).toMatchObject({ leader: null, timeOrigin: "noticed", initiator: null });
  });

  it("merges records without an epoch only if they are close in time", () => {
    expect(reconstruct([createFailoverEvent("12:33:34", { epoch: null })], crashLogs)).toHaveLength(1);
    expect(reconstruct([createFailoverEvent("12:43:34", { epoch: null })], crashLogs)).toHaveLength(2);
  });

  it("ignores a switchover that did not change the master", () => {
    expect(reconstruct([createFailoverEvent("12:33:34", { kind: "switchover", to: null })], NO_LOGS)).toEqual(
      [],
    );
  });

  it("counts aborted failovers as attempts of the successful one", () => {
    const sentinels = [
      ...parseLog(
        "redis-sentinel-3",
        `12:33:20.000 +sdown master ${MASTER_PREFIX} 6379
         12:33:20.010 +new-epoch 0
         12:33:20.010 +try-failover master ${MASTER_PREFIX} 6379
         12:33:30.000 -failover-abort-not-elected master ${MASTER_PREFIX} 6379`,
      ),
      ...crashLogs.sentinels,
    ];
    expect(expectSingle(reconstruct([], { sentinels, nodes: [] }))).toMatchObject({
      attempts: 2,
      epoch: 1,
      time: toTimestamp("12:33:20"),
      timeOrigin: "detected",
    });
  });
});

it("ignores a promotion that a node's log dates before the failover began", () => {
  const nodes = parseLog("redis-slave-1", "03:00:00.000 MASTER MODE enabled");
  const reconstruct = (lines: LogLine[]) =>
    reconstructFailovers(topology, { events: [], sentinels: crashLogs.sentinels, nodes: lines });
  expect(reconstruct(nodes)).toEqual(reconstruct([]));
});
