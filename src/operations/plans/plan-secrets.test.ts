import { expect, it } from "vitest";
import { companionSeen } from "../../../test/kit/cluster.ts";
import { parseTopology } from "../../topology/load.ts";
import { restartSecretReaders, secretReaders, planAccept, planRetire, planUse } from "./plan-secrets.ts";
import type { Step } from "../steps.ts";

const { topology } = parseTopology("security: { auth: acl }", "/srv/vedette.yaml", "vedette.yaml");
const NODES = [...topology.redis.nodes, ...topology.sentinel.nodes].map(({ id }) => id);
const READERS = { companions: [{ id: "redis-exporter-master", how: "restart" as const }], steward: true };

it("whoever reads secrets at its start connects so late that its connections are seen as younger than the change", () => {
  const steps = planUse(topology, ["application"], READERS);
  const rest = steps.findIndex((step) => step.do === "rest");
  // Redis tells the age within a second either way, and who is left is asked with that much doubt.
  expect(steps[rest]).toEqual({ do: "rest", ms: 2_000 });
  const changed = steps.findLastIndex(
    (step) => step.do === "use-passwords" || step.do === "accept-passwords",
  );
  const connecting = steps.findIndex((step) => step.do === "stop" || step.do === "stop-steward");
  expect([changed < rest, rest < connecting]).toEqual([true, true]);
});

it("every node and Sentinel learns a new password, goes over to it and forgets the old one", () => {
  const nodesOf = (what: Step["do"], steps: readonly Step[]) =>
    steps.flatMap((step) => (step.do === what && "node" in step ? [step.node] : []));
  expect(nodesOf("accept-passwords", planAccept(topology, ["application"]))).toEqual(NODES);
  expect(nodesOf("use-passwords", planUse(topology, ["application"], READERS))).toEqual(NODES);
  expect(nodesOf("retire-passwords", planRetire(topology, ["application"]))).toEqual(NODES);
});

it("a proxy that can read other passwords while it runs is not started anew, for its clients would be thrown out", () => {
  const seen = [
    companionSeen({ node: "redis-proxy", kind: "proxy", pid: 1 }),
    companionSeen({ node: "redis-exporter-master", kind: "exporter", pid: 2 }),
    companionSeen({ node: "redis-exporter-slave-1", kind: "exporter", pid: null }),
  ];
  const companions = secretReaders(seen, (kind) => (kind === "proxy" ? "reload" : "restart"));
  expect(restartSecretReaders({ companions, steward: false })).toMatchObject([
    { do: "prepare-companions" },
    { do: "reload-companion", node: "redis-proxy" },
    { do: "stop", node: "redis-exporter-master" },
    { do: "start-companion", node: "redis-exporter-master" },
  ]);
});
