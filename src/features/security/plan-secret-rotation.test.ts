import { expect, it } from "vitest";
import { createAuxServiceStatus } from "../../../test/support/fixtures/cluster-builder.ts";
import { parseTopology } from "../../config/load-topology.ts";
import {
  planSecretConsumerRestart,
  listSecretConsumers,
  planAcceptNewPasswords,
  planRetireOldPasswords,
  planUseNewPasswords,
} from "./plan-secret-rotation.ts";
import type { Step } from "../../engine/steps.ts";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";

const { topology } = parseTopology("security: { auth: acl }", "/srv/vedette.yaml", "vedette.yaml");
const NODES = [...topology.redis.nodes, ...topology.sentinel.nodes].map(({ id }) => id);
const CONSUMERS = {
  auxServices: [{ id: "redis-exporter-master", action: "restart" as const }],
  supervisor: true,
};

it("delays restarting secret consumers until their connections are clearly younger than the change", () => {
  const steps = planUseNewPasswords(topology, ["application"], CONSUMERS);
  const waitIndex = steps.findIndex((step) => step.do === "sleep");
  // Redis reports a connection's age to within one second, and the check for remaining old clients allows for
  // that.
  expect(steps[waitIndex]).toEqual({ do: "sleep", ms: 2_000 });
  const lastChangeIndex = steps.findLastIndex(
    (step) => step.do === "use-passwords" || step.do === "accept-passwords",
  );
  const firstRestartIndex = steps.findIndex((step) => step.do === "stop" || step.do === "stop-supervisor");
  expect([lastChangeIndex < waitIndex, waitIndex < firstRestartIndex]).toEqual([true, true]);
});

it("makes every node and Sentinel accept and use the new password, and retire the old one", () => {
  const listStepNodes = (kind: Step["do"], steps: readonly Step[]) =>
    steps.flatMap((step) => (step.do === kind && "node" in step ? [step.node] : []));
  expect(listStepNodes("accept-passwords", planAcceptNewPasswords(topology, ["application"]))).toEqual(NODES);
  expect(listStepNodes("use-passwords", planUseNewPasswords(topology, ["application"], CONSUMERS))).toEqual(
    NODES,
  );
  expect(listStepNodes("retire-passwords", planRetireOldPasswords(topology, ["application"]))).toEqual(NODES);
});

it("records a shared password for the next start of every node and Sentinel", () => {
  const shared = parseTestTopology("security: { auth: password }").topology;
  const steps = planAcceptNewPasswords(shared, ["application"]);
  expect(steps.flatMap((step) => (step.do === "mark-passwords-applied" ? [step.node] : []))).toEqual(NODES);
});

it("reloads the proxy instead of restarting it, so that its clients stay connected", () => {
  const statuses = [
    createAuxServiceStatus({ node: "redis-proxy", kind: "proxy", pid: 1 }),
    createAuxServiceStatus({ node: "redis-exporter-master", kind: "exporter", pid: 2 }),
    createAuxServiceStatus({ node: "redis-exporter-slave-1", kind: "exporter", pid: null }),
  ];
  const auxServices = listSecretConsumers(statuses, (kind) => (kind === "proxy" ? "reload" : "restart"));
  expect(planSecretConsumerRestart(topology, { auxServices, supervisor: false })).toMatchObject([
    { do: "prepare-aux-services" },
    { do: "reload-aux-service", node: "redis-proxy" },
    { do: "stop", node: "redis-exporter-master" },
    { do: "start-aux-service", node: "redis-exporter-master" },
  ]);
});

it("never stops the supervisors on plain hosts, because the command may be killed before it starts them", () => {
  const onHosts = parseTestTopology("hosts: [a, b, c]\n").topology;
  expect(planSecretConsumerRestart(onHosts, { auxServices: [], supervisor: false })).toEqual([
    { do: "restart-outdated-supervisors" },
  ]);
});
