import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import type { Step } from "../../engine/steps.ts";
import { renderUpSummary } from "./up-command.ts";
import { NO_COLORS } from "../../terminal/colors.ts";

const { topology, snapshot } = buildDefaultCluster();
const renderSummary = (steps: readonly Step[]) =>
  renderUpSummary(topology, snapshot, { steps, ms: 1_500, colors: NO_COLORS, program: "./vedette" });
const startSteps = topology.redis.nodes.map(({ id }): Step => ({ do: "start", node: id, force: false }));

it("shows addresses and suggested commands after starting the cluster", () => {
  expect(renderSummary(startSteps)).toMatch(
    /mymaster is up after 1\.5 s\n[^]*master +redis-master +127[^]*\.\/vedette status/,
  );
});

it.each([
  [
    "profile: cache",
    ["  keys are evicted above 256 MiB (allkeys-lru); for job queues or primary data, set profile: store"],
  ],
  ["name: shop", []],
  ["profile: cache\nredis: { config: { maxmemory: 0 } }", []],
])("says in one line whether a cluster with %s evicts keys", (yaml, expected) => {
  const options = { steps: startSteps, ms: 0, colors: NO_COLORS, program: "vedette" };
  const lines = renderUpSummary(parseTestTopology(yaml).topology, snapshot, options).split("\n");
  expect(lines.filter((line) => line.includes("evict"))).toEqual(expected);
});

it("shows one line if the cluster was already running", () => {
  expect(renderSummary(startSteps.slice(1, 2))).toBe("mymaster is up after 1.5 s\n");
  expect(renderSummary([{ do: "reconfigure", nodes: ["redis-master"] }])).toBe(
    "mymaster is up after 1.5 s\n",
  );
  expect(renderSummary([{ do: "start-supervisor" }])).toBe(
    "mymaster is up after 1.5 s: no nodes needed to be started or changed\n",
  );
});
