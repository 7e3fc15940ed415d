import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { ResyncLoopDetector } from "./resync-loop.ts";

const { snapshot } = buildDefaultCluster();

/** Returns the verdict after the master has reported each count, while the first `syncing` replicas are out of sync. */
function observe(counts: number[], syncing: number, runIds = counts.map(() => "run")) {
  const detector = new ResyncLoopDetector((id) => id === "redis-slave-1");
  const verdicts = counts.map((fullResyncs, round) => {
    const nodes = snapshot.nodes.map((node, i) =>
      i === 0
        ? { ...node, fullResyncs, runId: runIds[round] ?? null }
        : { ...node, link: i <= syncing ? ("sync" as const) : node.link },
    );
    return detector.observe({ ...snapshot, nodes });
  });
  return verdicts.at(-1);
}

it("gives each replica three attempts", () => {
  expect([observe([10, 13], 1), observe([10, 19], 3), observe([10, 99], 0)]).toEqual([null, null, null]);
  expect(observe([10, 14], 1)).toMatch(
    /redis-slave-1 keeps starting over \(4 attempts\).*client-output-buffer-limit/,
  );
});

it("names only the awaited replica", () => {
  expect(observe([0, 50], 3)).toMatch(/of redis-slave-1 keeps/);
});

it("does not compare the counters of two processes", () => {
  expect(observe([0, 50], 1, ["old", "new"])).toBeNull();
});
