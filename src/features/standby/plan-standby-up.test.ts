import { expect, it } from "vitest";
import { buildStandbyCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import type { StandbyRecord } from "../../cluster/standby/standby-status.ts";
import type { Step } from "../../engine/steps.ts";
import { planStandbyStart, selectUpMode } from "./plan-standby-up.ts";

type Phase = StandbyRecord["phase"];

const { topology } = buildStandbyCluster();
const createRecord = (phase: Phase): StandbyRecord => ({ of: "shop", source: "shop-1", phase });
const select = (of: string | null, phase: Phase | null) =>
  selectUpMode({ ...topology, standby: of === null ? null : { of } }, phase && createRecord(phase));

it.each([
  [null, null, "ordinary"],
  ["shop", null, "convert"],
  ["shop", "converting", "convert"],
  ["shop", "following", "follow"],
  ["other", "following", "convert"],
  ["shop", "promoted", "ordinary"],
  [null, "promoted", "ordinary"],
  ["other", "promoted", "convert"],
] as const)("with standby.of %s in the phase %s, the mode of up is %s", (of, phase, mode) => {
  expect(select(of, phase)).toBe(mode);
});

it.each([
  [null, "following", "has no standby section"],
  ["shop", "detaching", "promotion is unfinished"],
  ["other", "starting", "promotion is unfinished"],
] as const)("with standby.of %s in the phase %s, up is refused", (of, phase, message) => {
  expect(() => select(of, phase)).toThrow(message);
});

it("marks the nodes before any may start, and starts no Sentinel", () => {
  const nodes = ["redis-1", "redis-sentinel-1"];
  const ordinary: Step[] = [
    { do: "set-desired-state", nodes, up: true },
    ...nodes.map((node): Step => ({ do: "start", node, force: false })),
    { do: "await", condition: "settled", stallTimeoutMs: 1 },
  ];
  expect(planStandbyStart(topology, ordinary, createRecord("following"))).toMatchObject([
    { do: "mark-standby", nodes: expect.arrayContaining(nodes) },
    { do: "set-desired-state", nodes: ["redis-1"] },
    { do: "start", node: "redis-1" },
  ]);
});
