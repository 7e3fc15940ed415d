import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import type { RecordedPromotionCandidate } from "../state/history-file.ts";
import { listPromotionCandidates, findPromotionRuleMatch } from "./promotion-choice.ts";

const createCandidate = (
  node: string,
  overrides: Partial<RecordedPromotionCandidate> = {},
): RecordedPromotionCandidate => ({
  node,
  priority: 100,
  offset: 5_000,
  runId: `${node.at(-1)}f00`,
  linked: true,
  lagBytes: 0,
  ...overrides,
});

describe("explanation of the replica selection", () => {
  const cases: [string, RecordedPromotionCandidate[], string | null, string | null][] = [
    [
      "selects the lowest priority value first",
      [createCandidate("redis-slave-1", { priority: 50, offset: 1 }), createCandidate("redis-slave-2")],
      "priority",
      "lowest replica-priority: 50 (redis-slave-2 has 100)",
    ],
    [
      "breaks a priority tie by offset and compares with the runner-up",
      [
        createCandidate("redis-slave-1"),
        createCandidate("redis-slave-2", { offset: 4_000 }),
        createCandidate("redis-slave-3", { offset: 4_880 }),
      ],
      "offset",
      "equal priorities; highest replication offset (120 bytes ahead of redis-slave-3)",
    ],
    [
      "breaks an offset tie by run ID",
      [
        createCandidate("redis-slave-1", { runId: "AAAAAAAAAAAA" }),
        createCandidate("redis-slave-2", { runId: "bbbbbbbbbbbb" }),
      ],
      "run-id",
      "equal priorities and offsets; lowest run ID (AAAAAAAA sorts before bbbbbbbb of redis-slave-2)",
    ],
    [
      "reports the only candidate",
      [createCandidate("redis-slave-1")],
      "only-one",
      "the only replica eligible for promotion",
    ],
    [
      "reports the only candidate if all others have priority 0",
      [createCandidate("redis-slave-1", { offset: 1 }), createCandidate("redis-slave-2", { priority: 0 })],
      "only-one",
      "the only replica eligible for promotion (priority 0: redis-slave-2)",
    ],
    [
      "reports no rule if another candidate ranked higher",
      [
        createCandidate("redis-slave-1"),
        createCandidate("redis-slave-2", { offset: 6_000 }),
        createCandidate("redis-slave-3"),
      ],
      null,
      "at the last observation, redis-slave-2 ranked higher; the offsets may have changed afterward",
    ],
    [
      "reports no rule if only the offsets from the logs are known",
      [
        createCandidate("redis-slave-1", { priority: null, runId: null }),
        createCandidate("redis-slave-2", { priority: null, runId: null, offset: 4_000 }),
      ],
      null,
      "highest replication offset (1000 bytes ahead of redis-slave-2)",
    ],
    [
      "reports no rule if run IDs are known but priorities are not",
      [
        createCandidate("redis-slave-1", { priority: null }),
        createCandidate("redis-slave-2", { priority: null }),
      ],
      null,
      "equal offsets; lowest run ID (1f00 sorts before 2f00 of redis-slave-2)",
    ],
    [
      "reports no rule if an offset is unknown",
      [createCandidate("redis-slave-1"), createCandidate("redis-slave-2", { offset: null })],
      null,
      null,
    ],
  ];
  it.each(cases)("%s", (_, candidates, rule, reason) => {
    expect(findPromotionRuleMatch(candidates, "redis-slave-1")).toEqual({ rule, reason });
    expect(findPromotionRuleMatch(candidates.toReversed(), "redis-slave-1")).toEqual({ rule, reason });
  });

  it("returns null if the promoted replica is not among the candidates", () => {
    expect(findPromotionRuleMatch([createCandidate("redis-slave-2")], "redis-slave-1")).toBeNull();
  });
});

describe("promotion candidates", () => {
  const before = buildDefaultCluster().snapshot;
  const current = {
    ...before,
    nodes: before.nodes.map((node) =>
      node.node === "redis-master"
        ? { ...node, state: "down" as const, role: null, offset: null }
        : { ...node, link: "down" as const, offset: 1_234_000 },
    ),
  };

  it("takes link state and lag from before the master failed, and offsets from afterward", () => {
    expect(listPromotionCandidates("redis-master", before, current)[0]).toEqual({
      node: "redis-slave-1",
      priority: 100,
      offset: 1_234_000,
      runId: "run-redis-slave-1",
      linked: true,
      lagBytes: 567,
    });
  });

  it("leaves link state and lag unknown without an earlier snapshot", () => {
    expect(listPromotionCandidates("redis-master", null, current)).toHaveLength(3);
    expect(listPromotionCandidates("redis-master", null, current)[0]).toMatchObject({
      linked: null,
      lagBytes: null,
    });
  });

  it("excludes nodes that are down and reports no lag for a different replication ID", () => {
    const snapshot = buildDefaultCluster().snapshot;
    const [, first, second] = snapshot.nodes;
    if (first === undefined || second === undefined) throw new Error("no nodes");
    first.state = "down";
    second.replId = "other";
    const candidates = listPromotionCandidates("redis-master", snapshot, snapshot);
    expect(candidates.map((each) => [each.node, each.lagBytes])).toEqual([
      ["redis-slave-2", null],
      ["redis-slave-3", 0],
    ]);
  });
});
