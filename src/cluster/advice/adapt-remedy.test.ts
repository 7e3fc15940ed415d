import { expect, it } from "vitest";
import { adaptRemedy, adaptActions } from "./adapt-remedy.ts";
import {
  advise,
  APPLY_CONFIG,
  CONFIG_FILE,
  setting,
  shell,
  START_PROCESSES,
  toSuggestedAction,
  vedette,
  type Remedy,
} from "../../base/remedy.ts";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import type { Topology } from "../../config/topology.ts";
import { evaluateFindings } from "../evaluate-findings.ts";

const LOCAL = parseTestTopology("name: cache").topology;
const KUBERNETES = parseTestTopology("name: cache\nruntime: kubernetes").topology;
const HELM = parseTestTopology(
  "name: cache\nruntime: kubernetes\nkubernetes: { helmRelease: shop }",
).topology;
const PODS = "pods -l app.kubernetes.io/name=vedette,app.kubernetes.io/instance=cache";
const FIND_CAUSE = `kubectl describe ${PODS} to see why a pod is not ready, or vedette start NODE for a stopped node`;

const render = (topology: Topology, remedy: Remedy) =>
  toSuggestedAction(adaptRemedy(topology, remedy)).action;

it.each([
  ["vedette up", FIND_CAUSE, START_PROCESSES],
  ["vedette up --force-master NODE", "vedette start NODE --as-master", vedette`up --force-master NODE`],
  ["vedette restart --all-at-once", `kubectl delete ${PODS}`, vedette`restart --all-at-once`],
])("replaces `%s` for every cluster on Kubernetes, and for no other", (local, expected, remedy) => {
  expect([LOCAL, KUBERNETES, HELM].map((each) => render(each, remedy))).toEqual([local, expected, expected]);
});

it.each([
  [`kubectl delete ${PODS} --namespace data --context prod`, vedette`restart --all-at-once`],
  ["kubectl exec a --namespace data --context prod -- rm -r b", shell`kubectl exec a -- rm -r b`],
  ["helm uninstall shop --namespace data --kube-context prod", shell`helm uninstall shop`],
  ["kubectl get pods --all-namespaces --context prod", shell`kubectl get pods --all-namespaces`],
  ["kubectl config get-contexts", shell`kubectl config get-contexts`],
  ["df -h", shell`df -h`],
])("selects the namespace and the context once in `%s`", (expected, remedy) => {
  const { topology } = parseTestTopology(
    "name: cache\nruntime: kubernetes\nkubernetes: { namespace: data, context: prod }",
  );
  expect(render(topology, adaptRemedy(topology, remedy))).toBe(expected);
});

const encrypt = (topology: Topology, identityFile: string | null = null): Topology => ({
  ...topology,
  backup: { ...topology.backup, recipients: ["age1recipient"], identityFile },
});

it.each([
  "restore latest",
  "restore 20260131-120003-redis-slave-1 --store /backups --db 0",
  "restore --to-time 2026-01-31T12:00:03Z --before-flush",
  "backup verify --all",
  "backup verify 20260131-120003-redis-slave-1",
  "backup download latest --out dump.rdb",
  "test-restore",
])("adds --identity to `%s` once, and only if the cluster cannot decrypt its backups", (line) => {
  const remedy = vedette`${line.split(" ")}`;
  for (const topology of [encrypt(LOCAL), encrypt(HELM)])
    expect(render(topology, adaptRemedy(topology, remedy))).toBe(`vedette ${line} --identity FILE`);
  for (const topology of [LOCAL, encrypt(LOCAL, "/backup.key")])
    expect(render(topology, remedy)).toBe(`vedette ${line}`);
});

it.each(
  [
    vedette`restore`,
    vedette`restore --commit --force`,
    vedette`restore --rollback --node redis-master`,
    vedette`restore --resume`,
    vedette`restore dump.rdb`,
    vedette`restore 20260131-120003-copy-redis-master --keys ${"*"}`,
    vedette`restore COPY --keys ${"*"}`,
    vedette`backup archive`,
    vedette`backup list`,
  ].map((remedy) => [toSuggestedAction(remedy).action, remedy] as const),
)("adds no --identity to `%s`, which decrypts nothing", (line, remedy) => {
  expect(render(encrypt(LOCAL), remedy)).toBe(line);
});

it("selects the namespace of the pod for a Helm release", () => {
  const inPod = { ...HELM, kubernetes: { ...HELM.kubernetes, namespace: "data" } };
  expect(render(inPod, vedette`restart --all-at-once`)).toBe(`kubectl delete ${PODS} --namespace data`);
});

it("warns that deleting all pods erases ephemeral data", () => {
  const { topology } = parseTestTopology("runtime: kubernetes\nkubernetes: { persistence: off }");
  expect(render(topology, vedette`restart --all-at-once`)).toContain("erases the data");
});

it.each([
  [
    "set profile: store in vedette.yaml, then run vedette up",
    "set config.profile: store in the Helm values, then run helm upgrade shop CHART",
    advise`set ${setting("profile", "store")} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
  ],
  ["sentinel.count: 3", "sentinel.replicas: 3", setting("sentinel.count", 3)],
  [
    "vedette upgrade --target 7.4.6",
    "helm upgrade shop CHART with the value image.tag: 7.4.6",
    vedette`upgrade --target 7.4.6`,
  ],
  ["vedette upgrade", "helm upgrade shop CHART", vedette`upgrade`],
])("replaces `%s` only for a Helm release, and only once", (text, expected, remedy) => {
  expect([LOCAL, KUBERNETES, HELM].map((each) => render(each, remedy))).toEqual([text, text, expected]);
  expect(render(HELM, adaptRemedy(HELM, remedy))).toBe(expected);
});

it("names the cluster's own configuration file, or says how to create one", () => {
  expect(render({ ...LOCAL, file: "/srv/shop.yaml" }, CONFIG_FILE)).toBe("shop.yaml");
  expect(render({ ...LOCAL, file: null }, CONFIG_FILE)).toBe(
    "vedette.yaml; vedette init creates vedette.yaml",
  );
});

it("says only once in a list how to create the configuration file", () => {
  const items = ["stop it", CONFIG_FILE, CONFIG_FILE].map(toSuggestedAction);
  const adapted = adaptActions({ ...LOCAL, file: null }, items);
  expect(adapted.map(({ action }) => action.includes("vedette init"))).toEqual([false, true, false]);
});

it("adapts the advice of findings", () => {
  const { topology, snapshot } = buildDefaultCluster();
  const findings = evaluateFindings(
    { ...topology, name: "cache", runtime: "kubernetes" },
    { ...snapshot, supervisor: { running: false, pid: null, startedAt: null } },
  );
  expect(findings.find(({ code }) => code === "SUPERVISOR_DOWN")?.action).toBe(FIND_CAUSE);
});
