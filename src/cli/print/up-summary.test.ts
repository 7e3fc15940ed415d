import { expect, it } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import type { Step } from "../../operations/steps.ts";
import { printUpSummary } from "./up-summary.ts";
import { PLAIN } from "./colours.ts";

const { topology, snapshot } = seedCluster();
const summary = (steps: readonly Step[]) =>
  printUpSummary(topology, snapshot, { steps, ms: 1_500, colours: PLAIN, via: "make" });
const starts = topology.redis.nodes.map(({ id }): Step => ({ do: "start", node: id, force: false }));

it("a cluster that was started is shown with its addresses and what to type", () => {
  expect(summary(starts)).toMatch(
    /mymaster is up after 1\.5 s\n[^]*master +redis-master +127[^]*make status/,
  );
});

it("one that ran already is a line: what was done has been told", () => {
  expect(summary(starts.slice(1, 2))).toBe("mymaster is up after 1.5 s\n");
  expect(summary([{ do: "reconfigure", nodes: ["redis-master"] }])).toBe("mymaster is up after 1.5 s\n");
  expect(summary([{ do: "start-steward" }])).toBe(
    "mymaster is up after 1.5 s: no node had to be started or changed\n",
  );
});
