import { expect, it } from "vitest";
import { createAuxServiceStatus } from "../../../test/kit/cluster.ts";
import { parseTopology } from "../../topology/load.ts";
import {
  planSecretConsumerRestart,
  listSecretConsumers,
  planAcceptNewPasswords,
  planRetireOldPasswords,
  planUseNewPasswords,
} from "./plan-secrets.ts";
import type { Step } from "../steps.ts";

const { topology } = parseTopology("security: { auth: acl }", "/srv/vedette.yaml", "vedette.yaml");
const NODES = [...topology.redis.nodes, ...topology.sentinel.nodes].map(({ id }) => id);
const CONSUMERS = {
  auxServices: [{ id: "redis-exporter-master", how: "restart" as const }],
  supervisor: true,
};

it("whoever reads secrets at its start connects so late that its connections are seen as younger than the change", () => {
  const steps = planUseNewPasswords(topology, ["application"], CONSUMERS);
  const waitIndex = steps.findIndex((step) => step.do === "rest");
  // Redis tells the age within a second either way, and who is left is asked with that much doubt.
  expect(steps[waitIndex]).toEqual({ do: "rest", ms: 2_000 });
  const lastChangeIndex = steps.findLastIndex(
    (step) => step.do === "use-passwords" || step.do === "accept-passwords",
  );
  const firstRestartIndex = steps.findIndex((step) => step.do === "stop" || step.do === "stop-steward");
  expect([lastChangeIndex < waitIndex, waitIndex < firstRestartIndex]).toEqual([true, true]);
});

it("every node and Sentinel learns a new password, goes over to it and forgets the old one", () => {
  const listStepNodes = (kind: Step["do"], steps: readonly Step[]) =>
    steps.flatMap((step) => (step.do === kind && "node" in step ? [step.node] : []));
  expect(listStepNodes("accept-passwords", planAcceptNewPasswords(topology, ["application"]))).toEqual(NODES);
  expect(listStepNodes("use-passwords", planUseNewPasswords(topology, ["application"], CONSUMERS))).toEqual(
    NODES,
  );
  expect(listStepNodes("retire-passwords", planRetireOldPasswords(topology, ["application"]))).toEqual(NODES);
});

it("a proxy that can read other passwords while it runs is not started anew, for its clients would be thrown out", () => {
  const statuses = [
    createAuxServiceStatus({ node: "redis-proxy", kind: "proxy", pid: 1 }),
    createAuxServiceStatus({ node: "redis-exporter-master", kind: "exporter", pid: 2 }),
    createAuxServiceStatus({ node: "redis-exporter-slave-1", kind: "exporter", pid: null }),
  ];
  const auxServices = listSecretConsumers(statuses, (kind) => (kind === "proxy" ? "reload" : "restart"));
  expect(planSecretConsumerRestart({ auxServices, supervisor: false })).toMatchObject([
    { do: "prepare-companions" },
    { do: "reload-companion", node: "redis-proxy" },
    { do: "stop", node: "redis-exporter-master" },
    { do: "start-companion", node: "redis-exporter-master" },
  ]);
});
