import { describe, expect, it } from "vitest";
import { generateIdentity, identityToRecipient } from "../../../../test/support/recovery/age-keys.ts";
import {
  buildDefaultCluster,
  buildStandbyCluster,
  FIXTURE_NOW,
} from "../../../../test/support/fixtures/cluster-builder.ts";
import { createClusterDiagnostics } from "../../../../test/support/fixtures/diagnostics-fixtures.ts";
import { buildHostsSnapshot } from "../../../../test/support/fixtures/hosts-snapshot.ts";
import { parseTopology } from "../../../config/load-topology.ts";
import { listAllNodes } from "../../../config/topology.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import type {
  AccessDiagnostics,
  InspectedHost,
  NodeAuthExposure,
} from "../../../cluster/status/diagnostic-data.ts";
import { areNodesRunAsRoot } from "../../../config/server-user.ts";
import { evaluateProductionChecklist } from "./production-checklist.ts";

function evaluateItem(item: string, yaml: string, getOverrides: (ids: string[]) => Partial<Snapshot>) {
  const { topology } = parseTopology(yaml, "/srv/vedette.yaml", "vedette.yaml");
  const builder = buildDefaultCluster();
  const snapshot = { ...builder.snapshot, ...getOverrides(listAllNodes(topology).map(({ id }) => id)) };
  const inputs = {
    topology,
    snapshot,
    diagnostics: createClusterDiagnostics(builder),
    lastFailoverTest: null,
  };
  return evaluateProductionChecklist(inputs).find((each) => each.item === item);
}

it.each([
  ["{}", "fail", "no CPU limit"],
  ["{ memory: 4gb }", "fail", "no CPU limit"],
  ["{ cpus: 2 }", "pass", "memory and CPU limits are set"],
  ["{ cpus: 2 }\nredis: { config: { maxmemory: 0 } }", "fail", "no memory limit"],
])("counts Docker's default memory limit with resources %j", (resources, result, observed) => {
  const item = evaluateItem("limits", `runtime: docker\nresources: ${resources}`, () => ({}));
  expect(item).toMatchObject({ result, observed: expect.stringContaining(observed) });
});

it.each([
  ["local", 0, "fail"],
  ["local", 1000, "pass"],
  ["kubernetes", 0, "fail"],
  ["docker", 0, "pass"],
] as const)(
  "rates the servers' user with runtime %s and a command that runs as uid %i as %s",
  (runtime, uid, result) => {
    const builder = buildDefaultCluster();
    const { topology, snapshot } = builder;
    const diagnostics = createClusterDiagnostics(
      builder,
      {},
      { areNodesRunAsRoot: areNodesRunAsRoot({ runtime }, uid) },
    );
    const lastFailoverTest = null;
    expect(evaluateProductionChecklist({ topology, snapshot, diagnostics, lastFailoverTest })).toContainEqual(
      expect.objectContaining({ item: "server-user", result }),
    );
  },
);

it("suggests a schedule for the restore test only if there is none", () => {
  const getAction = (yaml: string) => evaluateItem("restore-tested", yaml, () => ({}))?.action;
  expect(getAction("name: shop")).toContain("backup.drill");
  expect(getAction('backup: { schedule: "0 2 * * *", drill: "0 3 1 * *" }')).not.toContain("backup.drill");
});

it("passes host redundancy only if a data node and a Sentinel majority survive any host failure", () => {
  const evaluatePlacement = (hosts: string) =>
    evaluateItem("machines", "runtime: kubernetes\nredis: { replicas: 2 }", (ids) => ({
      hostByNode: new Map(ids.map((id, index) => [id, hosts[index] ?? ""])),
    }));
  expect(evaluatePlacement("abcabc")).toMatchObject({
    result: "pass",
    observed: "Redis nodes and Sentinels run on 3 Kubernetes nodes",
  });
  expect(evaluatePlacement("abcbbc")).toMatchObject({
    result: "fail",
    observed: expect.stringContaining("losing b"),
  });
  expect(evaluatePlacement("aaaabc")).toMatchObject({
    result: "fail",
    observed: expect.stringContaining("losing a"),
  });
});

const HOSTS = "hosts: [ann@db1, db2, db3]";
const s3At = (endpoint: string) => `backup: { s3: { url: "s3://backups", endpoint: "${endpoint}" } }`;
const RECIPIENTS = `recipients: [${await identityToRecipient(await generateIdentity())}]`;

it.each([
  ["backup-store", HOSTS, "fail"],
  ["backup-store", "runtime: kubernetes", "fail"],
  ["backup-store", s3At("http://localhost:9000"), "fail"],
  ["backup-store", `${HOSTS}\n${s3At("https://db1:9000")}`, "fail"],
  ["backup-store", `runtime: kubernetes\n${s3At("http://minio.storage.svc:9000")}`, "fail"],
  ["backup-store", `${HOSTS}\n${s3At("https://s3.example.com")}`, "pass"],
  ["backup-store", "backup: { s3: { url: 's3://backups' } }", "pass"],
  ["backup-encryption", "name: shop", "unverified"],
  ["backup-encryption", `backup: { ${RECIPIENTS} }`, "pass"],
  ["heartbeat", `${HOSTS}\nmonitoring: { prometheus: on }`, "fail"],
  ["heartbeat", "monitoring: { alertmanager: { webhookFile: hook } }", "fail"],
  ["heartbeat", "monitoring: { alertmanager: { webhookFile: hook, heartbeatFile: beat } }", "pass"],
  ["heartbeat", "runtime: kubernetes\nmonitoring: on", "unverified"],
])("rates %s with %j as %s", (item, yaml, result) => {
  expect(evaluateItem(item, yaml, () => ({}))?.result).toBe(result);
});

it.each([
  ["passed 34 days ago", { at: FIXTURE_NOW - 34 * 86_400_000 }, "pass"],
  ["passed 36 days ago", { at: FIXTURE_NOW - 36 * 86_400_000 }, "fail"],
  ["passed in the future", { at: FIXTURE_NOW + 86_400_000 }, "fail"],
  ["read another store", { location: "s3://previous" }, "fail"],
  ["failed", { error: "a segment is missing" }, "fail"],
])("rates a restore test that %s", (_, change, result) => {
  const restoreTest = { at: FIXTURE_NOW, location: "/srv/backups", error: null, ...change };
  expect(evaluateItem("restore-tested", "name: shop", () => ({ restoreTest }))?.result).toBe(result);
});

it("says where to run the restore test if the cluster has no private key", () => {
  expect(evaluateItem("restore-tested", `backup: { ${RECIPIENTS} }`, () => ({}))?.action).toMatch(
    /test-restore --identity FILE on the machine that has the private key/,
  );
});

it("leaves alert delivery on Kubernetes to the operator, and fails it if monitoring is off", () => {
  const evaluate = (yaml: string) => evaluateItem("alerts", `runtime: kubernetes\n${yaml}`, () => ({}));
  expect(evaluate("")).toMatchObject({ result: "fail", action: expect.stringContaining("monitoring: on") });
  expect(evaluate("monitoring: on")).toMatchObject({
    result: "unverified",
    action: expect.stringContaining("your Prometheus"),
  });
});

it("sends the log collector to the pods on Kubernetes, and not to a volume", () => {
  expect(evaluateItem("logs", "runtime: kubernetes", () => ({}))).toMatchObject({
    observed: "the kubelet rotates the pods' logs, and deletes them with the pod",
    action: "configure your log collector to read the logs of the cluster's pods",
  });
});

it("accepts a webhook URL in a file as an alert receiver", () => {
  const auxServices = ["prometheus", "alertmanager"].map((kind) => ({ kind, state: "running" }));
  const yaml = "monitoring: { alertmanager: { webhookFile: hook } }";
  expect(evaluateItem("alerts", yaml, () => ({ auxServices }) as Partial<Snapshot>)?.result).toBe("pass");
});

it.each([
  ["on", "fail"],
  ["{ runbooks: 'http://localhost:8080/runbooks' }", "fail"],
  ["{ runbooks: 'http://wiki.localhost./runbooks' }", "fail"],
  ["{ runbooks: 'http://[::1]/runbooks' }", "fail"],
  ["{ runbooks: 'http://0.0.0.0/runbooks' }", "fail"],
  ["{ runbooks: 'http://[wiki/runbooks' }", "fail"],
  ["{ runbooks: 'https://wiki.example.com/redis' }", "pass"],
])("rates the runbook links of monitoring: %s as %s", (monitoring, result) => {
  expect(evaluateItem("runbooks", `monitoring: ${monitoring}`, () => ({}))?.result).toBe(result);
});

it.each([
  [["02:00", "02:30", null], "unverified", /reboots hosts \S+, \S+ in the hour after 2:00/],
  [["02:00", undefined, null], "unverified", /cannot tell whether unattended-upgrades reboots host \S+$/],
  [["02:00", "03:00", null], "pass", /^the cluster survives the loss of any one host$/],
])("rates host redundancy with the automatic reboot times %j as %s", (times, result, observed) => {
  const { topology, snapshot } = buildHostsSnapshot();
  const hosts = topology.hosts.map(
    ({ name }, index) => ({ name, automaticRebootTime: times[index] }) as InspectedHost,
  );
  const diagnostics = createClusterDiagnostics(buildDefaultCluster(), {}, { hosts });
  const lastFailoverTest = null;
  expect(evaluateProductionChecklist({ topology, snapshot, diagnostics, lastFailoverTest })).toContainEqual(
    expect.objectContaining({ item: "machines", result, observed: expect.stringMatching(observed) }),
  );
});

it("fails the partition check when the nodes do not run with the configured min-replicas-to-write", () => {
  expect(evaluateItem("writes", "durability: fenced", () => ({}))?.result).toBe("fail");
});

it("passes the partition check with profile: store, and names the setting that causes it", () => {
  const { topology } = parseTopology("profile: store", "/srv/vedette.yaml", "vedette.yaml");
  const builder = buildDefaultCluster();
  const diagnostics = createClusterDiagnostics(builder);
  for (const { settings } of diagnostics.nodes) Object.assign(settings, { "min-replicas-to-write": "1" });
  const lastFailoverTest = null;
  const items = evaluateProductionChecklist({
    topology,
    snapshot: builder.snapshot,
    diagnostics,
    lastFailoverTest,
  });
  expect(items.find(({ item }) => item === "writes")).toMatchObject({
    result: "pass",
    observed: expect.stringMatching(/^min-replicas-to-write is set/),
  });
});

describe("security checks when the configuration file has security: on", () => {
  const { topology } = parseTopology("security: on", "/srv/vedette.yaml", "vedette.yaml");
  const { snapshot } = buildDefaultCluster();
  const secure = createClusterDiagnostics({ topology, snapshot });
  const withLastSentinel = (change: Partial<NodeAuthExposure>) => ({
    nodes: secure.access.nodes.map((each) =>
      each.node === "redis-sentinel-3" ? { ...each, ...change } : each,
    ),
  });
  it.each<[string, Partial<AccessDiagnostics>, string[]]>([
    ["all nodes are secure", {}, ["pass", "pass"]],
    [
      "a user needs no password",
      withLastSentinel({ enabledUsers: [{ name: "x", needsPassword: false }] }),
      ["fail", "pass"],
    ],
    [
      "the default user is enabled",
      withLastSentinel({ enabledUsers: [{ name: "default", needsPassword: true }] }),
      ["fail", "pass"],
    ],
    ["a Sentinel accepts plaintext", withLastSentinel({ acceptsPlaintext: true }), ["pass", "fail"]],
    ["the proxy accepts plaintext", { proxyAcceptsPlaintext: true }, ["pass", "fail"]],
    ["a node is unreachable", { nodes: secure.access.nodes.slice(1) }, ["fail", "fail"]],
  ])("reflects the running state when %s", (_, access, results) => {
    const items = evaluateProductionChecklist({
      topology,
      snapshot,
      diagnostics: { ...secure, access: { ...secure.access, ...access } },
      lastFailoverTest: null,
    });
    const getResult = (name: string) => items.find(({ item }) => item === name)?.result;
    expect([getResult("authentication"), getResult("encryption")]).toEqual(results);
  });

  it("does not expect the Sentinels of a standby to respond", () => {
    const nodes = secure.access.nodes.filter(({ node }) => !node.includes("sentinel"));
    const items = evaluateProductionChecklist({
      topology,
      snapshot: buildStandbyCluster().snapshot,
      diagnostics: { ...secure, access: { ...secure.access, nodes } },
      lastFailoverTest: null,
    });
    expect(items.slice(0, 2).map(({ result }) => result)).toEqual(["pass", "pass"]);
  });
});
