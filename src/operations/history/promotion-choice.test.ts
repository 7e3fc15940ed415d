import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/kit/cluster.ts";
import type { HistoryCandidate } from "../../runtimes/history.ts";
import { listPromotionCandidates, explainPromotionChoice } from "./promotion-choice.ts";

const createCandidate = (node: string, overrides: Partial<HistoryCandidate> = {}): HistoryCandidate => ({
  node,
  priority: 100,
  offset: 5_000,
  runId: `${node.at(-1)}f00`,
  linked: true,
  lagBytes: 0,
  ...overrides,
});

describe("why a replica was chosen", () => {
  const cases: [string, HistoryCandidate[], string | null, string][] = [
    [
      "lower priority first",
      [createCandidate("redis-slave-1", { priority: 50, offset: 1 }), createCandidate("redis-slave-2")],
      "priority",
      "lowest priority, 50 (redis-slave-2 has 100)",
    ],
    [
      "then the larger offset, over the next best",
      [
        createCandidate("redis-slave-1"),
        createCandidate("redis-slave-2", { offset: 4_000 }),
        createCandidate("redis-slave-3", { offset: 4_880 }),
      ],
      "offset",
      "equal priorities; most advanced offset (120 bytes ahead of redis-slave-3)",
    ],
    [
      "then the run id",
      [
        createCandidate("redis-slave-1", { runId: "AAAAAAAAAAAA" }),
        createCandidate("redis-slave-2", { runId: "bbbbbbbbbbbb" }),
      ],
      "run-id",
      "equal priorities and offsets; lowest run id (AAAAAAAA before bbbbbbbb of redis-slave-2)",
    ],
    [
      "nobody else",
      [createCandidate("redis-slave-1")],
      "only-one",
      "the only replica that could be promoted",
    ],
    [
      "nobody else but those with priority 0",
      [createCandidate("redis-slave-1", { offset: 1 }), createCandidate("redis-slave-2", { priority: 0 })],
      "only-one",
      "the only replica that could be promoted (priority 0: redis-slave-2)",
    ],
    [
      "what does not explain it",
      [
        createCandidate("redis-slave-1"),
        createCandidate("redis-slave-2", { offset: 6_000 }),
        createCandidate("redis-slave-3"),
      ],
      null,
      "not explained by what was last seen: then redis-slave-2 came first; offsets may have moved since",
    ],
    [
      "logs, which tell offsets only",
      [
        createCandidate("redis-slave-1", { priority: null, runId: null }),
        createCandidate("redis-slave-2", { priority: null, runId: null, offset: 4_000 }),
      ],
      null,
      "priorities not known; most advanced offset (1000 bytes ahead of redis-slave-2)",
    ],
    [
      "run ids without priorities",
      [
        createCandidate("redis-slave-1", { priority: null }),
        createCandidate("redis-slave-2", { priority: null }),
      ],
      null,
      "priorities not known; equal offsets; lowest run id (1f00 before 2f00 of redis-slave-2)",
    ],
    [
      "an offset that nobody knows",
      [createCandidate("redis-slave-1"), createCandidate("redis-slave-2", { offset: null })],
      null,
      "equal priorities; offsets not known",
    ],
  ];
  it.each(cases)("%s", (_, candidates, rule, reason) => {
    expect(explainPromotionChoice(candidates, "redis-slave-1")).toEqual({ rule, reason });
    expect(explainPromotionChoice(candidates.toReversed(), "redis-slave-1")).toEqual({ rule, reason });
  });

  it("cannot be said of one that was not among them", () => {
    expect(explainPromotionChoice([createCandidate("redis-slave-2")], "redis-slave-1")).toBeNull();
  });
});

describe("candidates", () => {
  const before = buildDefaultCluster().snapshot;
  const current = {
    ...before,
    nodes: before.nodes.map((node) =>
      node.node === "redis-master"
        ? { ...node, state: "down" as const, role: null, offset: null }
        : { ...node, link: "down" as const, offset: 1_234_000 },
    ),
  };

  it("have their links and distances of before the old master's death, their offsets of after it", () => {
    expect(listPromotionCandidates("redis-master", before, current)[0]).toEqual({
      node: "redis-slave-1",
      priority: 100,
      offset: 1_234_000,
      runId: "run-redis-slave-1",
      linked: true,
      lagBytes: 567,
    });
  });

  it("know neither without a look before", () => {
    expect(listPromotionCandidates("redis-master", null, current)).toHaveLength(3);
    expect(listPromotionCandidates("redis-master", null, current)[0]).toMatchObject({
      linked: null,
      lagBytes: null,
    });
  });

  it("are no nodes that are down, and of another history have no distance", () => {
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
