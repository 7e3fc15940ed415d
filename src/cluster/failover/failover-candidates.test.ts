import { describe, expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { evaluateSentinelReplicaChoice, predictSentinelReplicaChoice } from "./failover-candidates.ts";
import type { RedisStatus } from "../snapshot.ts";

type PolledReplica = { priority?: number; offset?: number; runId?: string; flags?: string[] };

/**
 * Evaluates a Sentinel's choice between two replicas, given their current status and the Sentinel's last poll
 * of them.
 */
function evaluateReplicaPair(
  statuses: [Partial<RedisStatus>, Partial<RedisStatus>],
  polled: [PolledReplica, PolledReplica],
) {
  const builder = createClusterBuilder()
    .down("redis-master")
    .replica("redis-slave-1", { link: "down", priority: 100, ...statuses[0] })
    .replica("redis-slave-2", { link: "down", priority: 100, ...statuses[1] });
  const replicas = polled.map((entry, i) => ({
    ...builder.getAddress(`redis-slave-${i + 1}`),
    flags: ["slave"],
    linkUp: true,
    priority: 100,
    offset: 10,
    runId: `${i}`,
    ...entry,
  }));
  const { topology, snapshot } = builder.sentinels(1, { replicas });
  const [sentinel] = snapshot.sentinels;
  if (sentinel === undefined) throw new Error("no Sentinel");
  return {
    chosen: predictSentinelReplicaChoice(topology, sentinel),
    choice: evaluateSentinelReplicaChoice(topology, sentinel, snapshot),
  };
}

describe("predicting which replica a Sentinel promotes", () => {
  it.each<[string, [PolledReplica, PolledReplica], string | null]>([
    [
      "prefers the lower priority value regardless of offsets",
      [{ priority: 50, offset: 1 }, {}],
      "redis-slave-1",
    ],
    ["prefers the higher offset when priorities are equal", [{}, { offset: 11 }], "redis-slave-2"],
    ["prefers the smaller run ID when offsets are equal", [{ runId: "b" }, { runId: "A" }], "redis-slave-2"],
    ["skips a replica with priority 0", [{ priority: 0, offset: 99 }, {}], "redis-slave-2"],
    ["skips a replica that is down", [{ flags: ["slave", "s_down"], offset: 99 }, {}], "redis-slave-2"],
    ["returns null when no replica is eligible", [{ priority: 0 }, { flags: ["disconnected"] }], null],
  ])("%s", (_, polled, expected) => {
    expect(evaluateReplicaPair([{}, {}], polled).chosen).toBe(expected);
  });
});

describe("evaluating a Sentinel's choice in a forced failover", () => {
  it.each<[string, [Partial<RedisStatus>, Partial<RedisStatus>], [PolledReplica, PolledReplica], string]>([
    ["returns good when all offsets are equal", [{ offset: 50 }, { offset: 50 }], [{}, {}], "good"],
    [
      "returns good when the last poll selects the most up-to-date replica",
      [{ offset: 50 }, { offset: 40 }],
      [{}, {}],
      "good",
    ],
    [
      "returns stale when the last poll selects a lagging replica",
      [{ offset: 40 }, { offset: 50 }],
      [{}, {}],
      "stale",
    ],
    [
      "returns draining while a replica still reads from the master",
      [{ offset: 40, link: "up" }, { offset: 50 }],
      [{}, {}],
      "draining",
    ],
    [
      "ranks priority above offset",
      [{ offset: 40, priority: 50 }, { offset: 50 }],
      [{ priority: 50 }, {}],
      "good",
    ],
    [
      "returns good when only one replica is promotable",
      [{ offset: 40 }, { offset: 50, priority: 0 }],
      [{}, {}],
      "good",
    ],
  ])("%s", (_, statuses, polled, expected) => {
    expect(evaluateReplicaPair(statuses, polled).choice).toBe(expected);
  });
});
