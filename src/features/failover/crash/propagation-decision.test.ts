import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/cluster-builder.ts";
import type { FailoverWithSelectedReplica } from "./election-progress.ts";
import {
  decideFailoverPropagation,
  type SentinelViewDuringPromotion,
  type FailoverPropagationInput,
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
