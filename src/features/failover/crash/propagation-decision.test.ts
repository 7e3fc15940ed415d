import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { parseSentinelEvent } from "../../../redis/sentinel-events.ts";
import {
  type FailoverWithSelectedReplica,
  decideFailoverPropagation,
  type SentinelViewDuringPromotion,
  type FailoverPropagationInput,
  getFailoverWithSelectedReplica,
  applySentinelEvent,
  INITIAL_SENTINEL_FAILOVER_PROGRESS,
} from "./propagation-decision.ts";

const built = buildDefaultCluster();
const { topology } = built;

const DECIDED: FailoverWithSelectedReplica = {
  leader: "redis-sentinel-2",
  forced: false,
  epoch: 3,
  from: built.getAddress("redis-master"),
  selectedReplica: built.getAddress("redis-slave-2"),
};

function reply(
  index: 1 | 2 | 3,
  changes: Partial<SentinelViewDuringPromotion> = {},
): SentinelViewDuringPromotion {
  const flags = index === 2 ? ["master", "s_down", "o_down", "failover_in_progress"] : ["master", "s_down"];
  return {
    node: `redis-sentinel-${index}`,
    id: `id${index}`,
    flags,
    epoch: 2,
    downAfterMs: 1500,
    quorum: 2,
    pingMs: 1000,
    ...changes,
  };
}

function decide(
  changes: Partial<FailoverPropagationInput> = {},
  decided: Partial<FailoverWithSelectedReplica> = {},
  propagate = true,
) {
  const facts: FailoverPropagationInput = {
    blockedReason: null,
    ageMs: 120,
    replies: [reply(1), reply(2), reply(3)],
    lastSnapshot: built.snapshot,
    ...changes,
  };
  const { failover } = topology;
  const decision = decideFailoverPropagation(
    { ...topology, failover: { ...failover, propagate } },
    { ...DECIDED, ...decided },
    facts,
  );
  return decision.action === "skip" ? decision.reason : decision;
}

describe("propagating a failover that a Sentinel leads", () => {
  it("uses the leader's ID and targets the replicas other than the promoted one", () => {
    const decision = decide();
    expect(decision).toMatchObject({ action: "propagate", id: "id2", promoted: { id: "redis-slave-2" } });
    expect(decision).toHaveProperty("others.length", 2);
    expect(decision).toHaveProperty("others.0.id", "redis-slave-1");
    expect(decision).toHaveProperty("others.1.id", "redis-slave-3");
  });

  it("skips replicas that were down, and the old master", () => {
    const { topology: _, snapshot } = buildDefaultCluster();
    const dead = snapshot.nodes.find((each) => each.node === "redis-slave-1");
    Object.assign(dead ?? {}, { state: "down", role: null });
    Object.assign(snapshot.nodes[0] ?? {}, { role: "replica" });
    expect(decide({ lastSnapshot: snapshot })).toMatchObject({ others: [{ id: "redis-slave-3" }] });
  });

  it("propagates if one Sentinel is down, or if Redis 6.2 reports no ping period", () => {
    expect(decide({ replies: [reply(2), reply(3)] })).toMatchObject({ action: "propagate" });
    expect(decide({ replies: [reply(2, { pingMs: null }), reply(3, { pingMs: null })] })).toMatchObject({
      action: "propagate",
    });
  });

  it("propagates with short down-after and ping periods", () => {
    const fast = { downAfterMs: 1000, pingMs: 250 };
    expect(decide({ replies: [reply(1, fast), reply(2, fast), reply(3, fast)] })).toMatchObject({
      action: "propagate",
    });
  });

  it.each<[string, string, Partial<FailoverPropagationInput>]>([
    [
      "an operation is in progress",
      "`restore` is in progress",
      { blockedReason: "`restore` is in progress" },
    ],
    [
      "the supervisor was suspended",
      "the supervisor was suspended, or the promotion took too long",
      { ageMs: 3001 },
    ],
    ["fewer Sentinels than the quorum reply", "only 1 Sentinels are responding", { replies: [reply(2)] }],
    [
      "the leader is unreachable",
      "the failover leader redis-sentinel-2 is not responding",
      { replies: [reply(1), reply(3)] },
    ],
    [
      "the failover has finished",
      "redis-sentinel-2 is no longer leading a failover",
      { replies: [reply(1), reply(2, { flags: ["master"] })] },
    ],
    [
      "the failover is coordinated",
      "the failover is coordinated",
      {
        replies: [reply(1), reply(2, { flags: ["master", "failover_in_progress", "coordinated_failover"] })],
      },
    ],
    [
      "another Sentinel has a newer epoch",
      "redis-sentinel-1 is already at config epoch 4",
      { replies: [reply(1, { epoch: 4 }), reply(2)] },
    ],
    [
      "another Sentinel already has this epoch",
      "redis-sentinel-3 is already at config epoch 3",
      { replies: [reply(2), reply(3, { epoch: 3 })] },
    ],
    [
      "a Sentinel does not monitor this master",
      "redis-sentinel-1 is already at config epoch unknown",
      { replies: [reply(1, { epoch: null }), reply(2)] },
    ],
    [
      "a restarted Sentinel's down-after is too short",
      "down-after-milliseconds on redis-sentinel-3 is too short for its ping period",
      { replies: [reply(2), reply(3, { downAfterMs: 1000 })] },
    ],
    [
      "down-after is too short for the default ping period of Redis 6.2",
      "down-after-milliseconds on redis-sentinel-3 is too short for its ping period",
      { replies: [reply(2), reply(3, { downAfterMs: 1000, pingMs: null })] },
    ],
    ["there is no snapshot yet", "the supervisor has not observed the cluster yet", { lastSnapshot: null }],
  ])("skips when %s", (_, reason, changes) => {
    expect(decide(changes)).toBe(reason);
  });

  it("skips if the selected replica is not a managed Redis node, or if propagation is off", () => {
    expect(decide({}, { selectedReplica: { host: "10.9.9.9", port: 1 } })).toBe(
      "the selected replica is not a node of this cluster",
    );
    expect(decide({}, { selectedReplica: { host: "127.0.0.1", port: 26379 } })).toBe(
      "the selected replica is not a node of this cluster",
    );
    expect(decide({}, {}, false)).toBe("failover.propagate is off");
  });
});

describe("failover decisions from Sentinel events", () => {
  const MASTER = "master mymaster 127.0.0.1 6379";
  const SELECTED = "slave 127.0.0.1:6381 127.0.0.1 6381 @ mymaster 127.0.0.1 6379";

  /** The events of a leading Sentinel in Redis 7.0.15, in their original order. */
  const QUORUM_EVENTS = [
    `+sdown ${MASTER}`,
    `+odown ${MASTER} #quorum 2/2`,
    "+new-epoch 7",
    `+try-failover ${MASTER}`,
    "+vote-for-leader 0123 7",
    `+elected-leader ${MASTER}`,
    `+failover-state-select-slave ${MASTER}`,
    `+selected-slave ${SELECTED}`,
  ];

  function decideFromEvents(lines: string[]) {
    const progress = lines.reduce((before, line) => {
      const [channel = "", ...rest] = line.split(" ");
      return applySentinelEvent(before, "mymaster", parseSentinelEvent(channel, rest.join(" ")));
    }, INITIAL_SENTINEL_FAILOVER_PROGRESS);
    return getFailoverWithSelectedReplica("redis-sentinel-2", progress);
  }

  const DECIDED = {
    leader: "redis-sentinel-2",
    epoch: 7,
    forced: false,
    from: { host: "127.0.0.1", port: 6379 },
    selectedReplica: { host: "127.0.0.1", port: 6381 },
  };

  /** Returns `QUORUM_EVENTS` with `lines` inserted before `index`. */
  const withInserted = (index: number, ...lines: string[]) => [
    ...QUORUM_EVENTS.slice(0, index),
    ...lines,
    ...QUORUM_EVENTS.slice(index),
  ];

  it.each<[string, string[]]>([
    ["once the elected leader has selected a replica", QUORUM_EVENTS],
    [
      "while the leader waits for the promotion",
      [...QUORUM_EVENTS, `+failover-state-wait-promotion ${SELECTED}`],
    ],
    ["with the attempt's epoch, even if another candidate raises it", withInserted(5, "+new-epoch 8")],
    [
      "regardless of events for other masters",
      withInserted(6, "+switch-master other 127.0.0.1 1 127.0.0.1 2"),
    ],
    [
      "after an earlier attempt failed",
      [...QUORUM_EVENTS.slice(0, 4), `-failover-abort-not-elected ${MASTER}`].concat(QUORUM_EVENTS.slice(2)),
    ],
  ])("returns the decision %s", (_, lines) => {
    expect(decideFromEvents(lines)).toEqual(DECIDED);
  });

  it.each<[string, string[]]>([
    ["if the master was never reported down", QUORUM_EVENTS.slice(2)],
    ["when the master was no longer down", withInserted(2, `-odown ${MASTER}`)],
  ])("marks the failover as forced %s", (_, lines) => {
    expect(decideFromEvents(lines)).toEqual({ ...DECIDED, forced: true });
  });

  it.each<[string, string[]]>([
    ["before any event", []],
    ["before a leader is elected", QUORUM_EVENTS.filter((line) => !line.startsWith("+elected-leader"))],
    ["before a replica is selected", QUORUM_EVENTS.slice(0, -1)],
    [
      "if the subscription started too late to receive the epoch",
      QUORUM_EVENTS.filter((line) => !line.startsWith("+new-epoch")),
    ],
    ["if the failover was aborted", [...QUORUM_EVENTS, `-failover-abort-slave-timeout ${MASTER}`]],
    ["if no replica was eligible", [...QUORUM_EVENTS.slice(0, 7), `-failover-abort-no-good-slave ${MASTER}`]],
    ["once the leader has seen the promotion", [...QUORUM_EVENTS, `+promoted-slave ${SELECTED}`]],
    [
      "once the master is switched",
      [...QUORUM_EVENTS, "+switch-master mymaster 127.0.0.1 6379 127.0.0.1 6381"],
    ],
    [
      "if the leader adopts another Sentinel's configuration",
      [...QUORUM_EVENTS, `+config-update-from sentinel 01 127.0.0.1 26379 @ mymaster 127.0.0.1 6379`],
    ],
    ["for another master", QUORUM_EVENTS.map((line) => line.replaceAll("mymaster", "other"))],
  ])("returns no decision %s", (_, lines) => {
    expect(decideFromEvents(lines)).toBeNull();
  });
});
