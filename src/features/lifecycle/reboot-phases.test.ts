import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { mapNodes } from "../../config/topology.ts";
import { planRollingReboot } from "./plan-reboot.ts";
import { findRebootBlocker } from "./reboot-phases.ts";

/** Places each node on the host that ends its name. The master is on b. */
function buildCluster(names: readonly string[], localHost: string | null = null) {
  const builder = createClusterBuilder().master("redis-b", { connectedReplicas: names.length - 1 });
  for (const name of names.filter((each) => each !== "b")) builder.replica(`redis-${name}`);
  for (const name of names) builder.sentinel(`redis-sentinel-${name}`);
  const { hosts } = parseTestTopology("hosts: [a, b, c]").topology;
  const placed = mapNodes(builder.topology, (node) => ({ ...node, hostName: node.id.slice(-1) }));
  return { topology: { ...placed, hosts, localHost }, snapshot: builder.snapshot };
}

it("reboots the master's host last", () => {
  const { topology, snapshot } = buildCluster(["a", "b", "c"]);
  expect(planRollingReboot(topology, snapshot)).toEqual({
    order: ["a", "c", "b"],
    masterHost: "b",
    costs: [],
  });
});

it("warns that no failover is possible if the master has only one replica", () => {
  const { topology, snapshot } = buildCluster(["a", "b"]);
  expect(planRollingReboot(topology, snapshot).costs).toContainEqual(
    expect.stringContaining("a failover is not possible"),
  );
});

it("lets a replica's host reboot only while every other host is healthy", () => {
  const { topology, snapshot } = buildCluster(["a", "b", "c"], "a");
  expect(findRebootBlocker(topology, snapshot)).toBeNull();
  const unreachableHosts = new Map([["c", "timeout"]]);
  expect(findRebootBlocker(topology, { ...snapshot, unreachableHosts })).toBe("host c is unreachable");
  const nodes = snapshot.nodes.map((each) =>
    each.node === "redis-c" ? { ...each, link: "sync" as const } : each,
  );
  expect(findRebootBlocker(topology, { ...snapshot, nodes })).toContain("redis-c is not in sync");
});

it("does not let the master's host reboot", () => {
  const { topology, snapshot } = buildCluster(["a", "b", "c"], "b");
  expect(findRebootBlocker(topology, snapshot)).toBe("redis-b has become the master");
});
