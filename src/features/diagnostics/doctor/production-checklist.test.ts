import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/cluster-builder.ts";
import { createClusterDiagnostics } from "../../../../test/support/diagnostics-fixtures.ts";
import { buildHostsSnapshot } from "../../../../test/support/hosts-snapshot.ts";
import { parseTopology } from "../../../config/load-topology.ts";
import { listAllNodes } from "../../../config/topology.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { AccessDiagnostics, InspectedHost, NodeAuthExposure } from "../../../cluster/diagnostic-data.ts";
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
    lastTests: { failover: null, restore: null },
  };
  return evaluateProductionChecklist(inputs).find((each) => each.item === item);
}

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
    const lastTests = { failover: null, restore: null };
    expect(evaluateProductionChecklist({ topology, snapshot, diagnostics, lastTests })).toContainEqual(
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

it.each([
  ["backup: { schedule: '0 2 * * *' }", "unverified", true],
  ["backup: { schedule: '0 2 * * *' }\nkubernetes: { persistence: off }", "fail", true],
  ["", "fail", true],
  ["backup: { schedule: '0 2 * * *', s3: { url: 's3://backups/redis' } }", "pass", false],
])("rates the backups on Kubernetes with %j as %s", (yaml, result, warns) => {
  const item = evaluateItem("backups", `runtime: kubernetes\n${yaml}`, () => ({}));
  expect([item?.result, item?.observed.includes("supervisor's volume")]).toEqual([result, warns]);
});

it("leaves alert delivery on Kubernetes to the operator, and fails it if monitoring is off", () => {
  const evaluate = (yaml: string) => evaluateItem("alerts", `runtime: kubernetes\n${yaml}`, () => ({}));
  expect(evaluate("")).toMatchObject({ result: "fail", action: expect.stringContaining("monitoring: on") });
  expect(evaluate("monitoring: on")).toMatchObject({
    result: "unverified",
    action: expect.stringContaining("your Prometheus"),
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
  const lastTests = { failover: null, restore: null };
  expect(evaluateProductionChecklist({ topology, snapshot, diagnostics, lastTests })).toContainEqual(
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
  const lastTests = { failover: null, restore: null };
  const items = evaluateProductionChecklist({ topology, snapshot: builder.snapshot, diagnostics, lastTests });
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
      lastTests: { failover: null, restore: null },
    });
    const getResult = (name: string) => items.find(({ item }) => item === name)?.result;
    expect([getResult("authentication"), getResult("encryption")]).toEqual(results);
  });
});
