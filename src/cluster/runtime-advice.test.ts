import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../test/support/cluster-builder.ts";
import { parseTestTopology } from "../../test/support/topology-text.ts";
import { evaluateFindings } from "./evaluate-findings.ts";
import { adaptAdvice } from "./runtime-advice.ts";

const LOCAL = parseTestTopology("name: cache").topology;
const KUBERNETES = parseTestTopology("name: cache\nruntime: kubernetes").topology;
const HELM = parseTestTopology(
  "name: cache\nruntime: kubernetes\nkubernetes: { helmRelease: shop }",
).topology;
const PODS = "pods -l app.kubernetes.io/name=vedette,app.kubernetes.io/instance=cache";
const FIND_CAUSE = `kubectl describe ${PODS} to see why a pod is not ready, or vedette start NODE for a stopped node`;

it.each([
  ["vedette up", FIND_CAUSE],
  ["vedette up; the node continues starting", `${FIND_CAUSE}; the node continues starting`],
  ["run vedette up --force-master NODE, where", "run vedette start NODE --as-master, where"],
  ["then vedette restart --all-at-once", `then kubectl delete ${PODS}`],
])("rewrites `%s` for every cluster on Kubernetes, and for no other", (action, expected) => {
  const adapted = [LOCAL, KUBERNETES, HELM].map((topology) => adaptAdvice(topology, { action }).action);
  expect(adapted).toEqual([action, expected, expected]);
});

it("warns that deleting all pods erases ephemeral data", () => {
  const { topology } = parseTestTopology("runtime: kubernetes\nkubernetes: { persistence: off }");
  expect(adaptAdvice(topology, { action: "vedette restart --all-at-once" }).action).toContain(
    "erases the data",
  );
});

it.each([
  [
    "set profile: store in vedette.yaml, then run vedette up; for a cache",
    "set profile: store in the Helm value config, then run helm upgrade shop CHART; for a cache",
  ],
  [
    "set sentinel.count to 3 in vedette.yaml, then run vedette up",
    "set sentinel.replicas to 3 in the Helm values, then run helm upgrade shop CHART",
  ],
  [
    "vedette upgrade --target 7.4.6, or a later patch release",
    "helm upgrade shop CHART with the value image.tag: 7.4.6, or a later patch release",
  ],
  ["run vedette upgrade to move all nodes", "run helm upgrade shop CHART to move all nodes"],
])("rewrites `%s` only for a Helm release", (action, expected) => {
  const adapted = [LOCAL, KUBERNETES, HELM].map((topology) => adaptAdvice(topology, { action }).action);
  expect(adapted).toEqual([action, action, expected]);
});

it("adapts the advice of findings", () => {
  const { topology, snapshot } = buildDefaultCluster();
  const findings = evaluateFindings(
    { ...topology, name: "cache", runtime: "kubernetes" },
    { ...snapshot, supervisor: { running: false, pid: null, startedAt: null } },
  );
  expect(findings.find(({ code }) => code === "SUPERVISOR_DOWN")?.action).toBe(FIND_CAUSE);
});
