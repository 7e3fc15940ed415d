import { describe, expect, it } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import { examination } from "../../../test/kit/examination.ts";
import { parseTopology } from "../../topology/load.ts";
import { allNodes } from "../../topology/model.ts";
import type { Snapshot } from "../snapshot.ts";
import type { OldWaySeen } from "../upkeep-seen.ts";
import type { AccessExamined, NodeAccess } from "./examination.ts";
import { productionChecklist } from "./production.ts";

function judged(item: string, yaml: string, seen: (ids: string[]) => Partial<Snapshot>) {
  const { topology } = parseTopology(yaml, "/srv/vedette.yaml", "vedette.yaml");
  const built = seedCluster();
  const snapshot = { ...built.snapshot, ...seen(allNodes(topology).map(({ id }) => id)) };
  const given = {
    topology,
    snapshot,
    examination: examination(built),
    tried: { failover: null, restore: null },
  };
  return productionChecklist(given).find((each) => each.item === item);
}

it("lets a machine die on Kubernetes where a data node and most Sentinels are on others", () => {
  const on = (places: string) =>
    judged("machines", "runtime: kubernetes\nredis: { replicas: 2 }", (ids) => ({
      machines: new Map(ids.map((id, at) => [id, places[at] ?? ""])),
    }));
  expect(on("abcabc")).toMatchObject({ result: "pass", seen: "nodes and Sentinels are on 3 machines" });
  expect(on("abcbbc")).toMatchObject({ result: "fail", seen: expect.stringContaining("without b") });
  expect(on("aaaabc")).toMatchObject({ result: "fail", seen: expect.stringContaining("without a") });
});

it("takes a webhook whose address is in a file for a receiver", () => {
  const companions = ["prometheus", "alertmanager"].map((kind) => ({ kind, state: "running" }));
  const yaml = "monitoring: { alertmanager: { webhookFile: hook } }";
  expect(judged("alerts", yaml, () => ({ companions }) as Partial<Snapshot>)?.result).toBe("pass");
});

it.each([
  ["security: on", "unseen"],
  ["security: on\nsupervise: { restrictApplication: on }", "pass"],
  ["supervise: { restrictApplication: on }", "fail"],
])("rates the overload policy of %j as %s", (yaml, result) => {
  expect(judged("application-overload", yaml, () => ({}))?.result).toBe(result);
});

it("fails the partition check when the nodes do not run with the configured min-replicas-to-write", () => {
  expect(judged("writes", "durability: fenced", () => ({}))?.result).toBe("fail");
});

describe("the security checks with security: on in the topology file", () => {
  const { topology } = parseTopology("security: on", "/srv/vedette.yaml", "vedette.yaml");
  const { snapshot } = seedCluster();
  const secure = examination({ topology, snapshot });
  const withLastSentinel = (change: Partial<NodeAccess>) => ({
    nodes: secure.access.nodes.map((each) =>
      each.node === "redis-sentinel-3" ? { ...each, ...change } : each,
    ),
  });
  const legacy = {
    since: 0,
    last: 0,
    clients: [],
    doors: [],
    hasUsers: false,
    hasAnonymousUser: false,
    isClosing: false,
  };
  const door = { node: "redis-master", host: "127.0.0.1", port: 5000, plain: true };

  it.each<[string, Partial<AccessExamined>, OldWaySeen | null, string[]]>([
    ["all nodes are secure", {}, null, ["pass", "pass"]],
    [
      "a user needs no password",
      withLastSentinel({ enabledUsers: [{ name: "x", needsPassword: false }] }),
      null,
      ["fail", "pass"],
    ],
    [
      "the default user is enabled",
      withLastSentinel({ enabledUsers: [{ name: "default", needsPassword: true }] }),
      null,
      ["fail", "pass"],
    ],
    ["a previous password is valid", {}, { ...legacy, hasUsers: true }, ["fail", "pass"]],
    ["a Sentinel accepts plaintext", withLastSentinel({ acceptsPlaintext: true }), null, ["pass", "fail"]],
    ["a port forwarder accepts plaintext", {}, { ...legacy, doors: [door] }, ["pass", "fail"]],
    ["the proxy accepts plaintext", { proxyAcceptsPlaintext: true }, null, ["pass", "fail"]],
    ["a node does not answer", { nodes: secure.access.nodes.slice(1) }, null, ["fail", "fail"]],
  ])("report the running state when %s", (_, access, oldWay, results) => {
    const items = productionChecklist({
      topology,
      snapshot: { ...snapshot, oldWay },
      examination: { ...secure, access: { ...secure.access, ...access } },
      tried: { failover: null, restore: null },
    });
    const resultOf = (name: string) => items.find(({ item }) => item === name)?.result;
    expect([resultOf("authentication"), resultOf("encryption")]).toEqual(results);
  });
});
