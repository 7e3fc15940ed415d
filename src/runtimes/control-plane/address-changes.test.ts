import { describe, expect, it } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import { listAllNodes, usesBridgeNetwork } from "../../config/topology.ts";
import { describeAddressChanges } from "./address-changes.ts";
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
    ...(usesBridgeNetwork(topology) && { subnet: topology.docker.subnet }),
  };
}

const describeChanges = (before: string, after: string) =>
  describeAddressChanges(parse(after), buildMarker(before), listAllNodes(parse(after)));

describe("describeAddressChanges", () => {
  it.each([
    ["bind: [127.0.0.1, 10.0.0.5]", "", "redis-master bind 127.0.0.1 10.0.0.5 → 127.0.0.1"],
    [
      "bind: 0.0.0.0\nannounce: 10.0.0.5",
      "bind: 0.0.0.0\nannounce: 10.0.0.6",
      "10.0.0.5:6379 → 10.0.0.6:6379",
    ],
    ["runtime: docker", "runtime: docker\nbind: [127.0.0.1, 10.0.0.5]", "redis-master bind"],
    ["runtime: docker", "runtime: docker\nredis: { port: 7000 }", "redis-master port 6379 → 7000"],
    [
      "",
      "redis: { port: 7000 }\nsentinel: { port: 7100 }",
      "redis-master port 6379 → 7000, redis-sentinel-1 port 26379 → 7100, 5 more",
    ],
    ["runtime: docker", "runtime: docker\ndocker: { subnet: 172.28.0.0/20 }", "→ 172.28.0.0/20"],
    ["runtime: docker", "runtime: docker\ndocker: { network: host }", "→ the host network"],
  ])("names the change from %j to %j", (before, after, change) => {
    expect(describeChanges(before, after)).toContain(change);
  });

  it.each(["", "redis: { replicas: 4 }"])("finds no change after adding %j", (after) => {
    expect(describeChanges("", after)).toBeNull();
  });
});
