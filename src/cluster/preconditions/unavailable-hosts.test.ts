import { describe, expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { listAllNodes } from "../../config/topology.ts";
import { listConvergenceIssues } from "../availability/convergence.ts";
import type { NodeProcess } from "../snapshot.ts";
import { checkHostsAvailable, type RequiredNodes } from "./unavailable-hosts.ts";

describe("checkHostsAvailable", () => {
  const { topology } = parseTestTopology("hosts: [a, b, c]");

  function check(states: Record<string, "unreachable" | "excluded">, required: RequiredNodes = []) {
    const processes = listAllNodes(topology).map(({ id, hostName = "" }): NodeProcess => ({
      node: id,
      hostName,
      state: hostName in states ? "unknown" : "stopped",
      isExcluded: states[hostName] === "excluded",
      reason: "timeout",
      pid: null,
      startedAt: null,
      shouldRun: true,
      isInBackoff: false,
    }));
    return checkHostsAvailable(topology, processes, required);
  }

  it("allows an operation that needs no excluded host", () => {
    expect(check({}, "all")).toBeNull();
    expect(check({ c: "excluded" }, ["redis-b"])).toBeNull();
  });

  it("names the unreachable host once, and the flag that excludes it", () => {
    expect(check({ c: "unreachable" })).toEqual({
      reason: "host c is unreachable (timeout)",
      next: expect.stringContaining("add --exclude-host c"),
    });
  });

  it("does not suggest the flag if no majority would remain", () => {
    expect(check({ b: "excluded", c: "unreachable" })?.next).toContain("bring back at least 2 hosts");
  });

  it("refuses an operation that needs an excluded host", () => {
    expect(check({ c: "excluded" }, ["redis-c"])?.reason).toBe(
      "host c is excluded, and this operation needs redis-c",
    );
    expect(check({ c: "excluded" }, "all")?.reason).toContain("needs every host");
  });
});

describe("listConvergenceIssues", () => {
  it("ignores the replica and the Sentinel of an excluded host", () => {
    const { topology, snapshot } = createClusterBuilder()
      .master("redis-a")
      .replica("redis-b")
      .down("redis-c")
      .sentinels(2, { otherSentinels: 1 })
      .sentinelDown("redis-sentinel-c");
    const excludedNodes = new Set(["redis-c", "redis-sentinel-c"]);
    expect(listConvergenceIssues(topology, snapshot)).not.toEqual([]);
    expect(listConvergenceIssues(topology, { ...snapshot, excludedNodes })).toEqual([]);
  });

  it("waits for a master on an excluded host", () => {
    const { topology, snapshot } = createClusterBuilder()
      .master("redis-a", { state: "unreachable" })
      .replica("redis-b")
      .sentinels(3);
    expect(listConvergenceIssues(topology, { ...snapshot, excludedNodes: new Set(["redis-a"]) })).toEqual([
      "redis-a is unreachable",
    ]);
  });
});
