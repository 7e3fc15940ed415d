import { describe, expect, it } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import { listAllNodes, usesBridgeNetwork } from "../../config/topology.ts";
import { explainProxyBindMigrationBlocker, listRestartOnlyAddressChanges } from "./address-changes.ts";
import type { StateDirMarker } from "../../state/state-marker.ts";

const parse = (yaml: string) =>
  parseTopology(`security: on\n${yaml}`, "/srv/vedette.yaml", "vedette.yaml").topology;

function buildMarker(yaml: string): StateDirMarker {
  const topology = parse(yaml);
  return {
    schema: 2,
    name: topology.name,
    topology: "vedette.yaml",
    runtime: topology.runtime,
    nodes: listAllNodes(topology),
    proxyBind: topology.proxy?.bind ?? [],
    ...(usesBridgeNetwork(topology) && { subnet: topology.docker.subnet }),
  };
}

describe("listRestartOnlyAddressChanges", () => {
  it.each([
    ["bind: [127.0.0.1, 10.0.0.5]", "", "redis-master bind 127.0.0.1 10.0.0.5 → 127.0.0.1"],
    [
      "bind: 0.0.0.0\nannounce: 10.0.0.5",
      "bind: 0.0.0.0\nannounce: 10.0.0.6",
      "10.0.0.5:6379 → 10.0.0.6:6379",
    ],
    ["runtime: docker", "runtime: docker\nbind: [127.0.0.1, 10.0.0.5]", "redis-master bind"],
    ["runtime: docker", "runtime: docker\nredis: { port: 7000 }", ":7000"],
    ["runtime: docker", "runtime: docker\ndocker: { subnet: 172.28.0.0/20 }", "→ 172.28.0.0/20"],
    ["runtime: docker", "runtime: docker\ndocker: { network: host }", "→ the host network"],
  ])("lists the change from %j to %j", (before, after, change) => {
    expect(listRestartOnlyAddressChanges(parse(after), buildMarker(before)).join("\n")).toContain(change);
  });

  it.each(["", "redis: { port: 7000 }", "redis: { replicas: 4 }"])(
    "allows %j for local processes",
    (after) => {
      expect(listRestartOnlyAddressChanges(parse(after), buildMarker(""))).toEqual([]);
    },
  );
});

describe("explainProxyBindMigrationBlocker", () => {
  const network = "proxy: { bind: 10.0.0.5 }";

  it.each([
    [network, "proxy: on"],
    [network, ""],
    ["proxy: on", network],
  ])("reports the change from %j to %j", (before, after) => {
    expect(explainProxyBindMigrationBlocker(parse(after), buildMarker(before))).toContain("10.0.0.5");
  });

  it.each([
    [network, network],
    ["", "proxy: on"],
  ])("allows the change from %j to %j", (before, after) => {
    expect(explainProxyBindMigrationBlocker(parse(after), buildMarker(before))).toBeNull();
  });
});
