import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { checkNoOtherMaster } from "./external-master.ts";

describe("checkNoOtherMaster", () => {
  const { snapshot } = buildDefaultCluster();

  it.each([
    ["up", false],
    ["down", false],
    ["waiting", false],
    ["loading", true],
    ["unreachable", true],
  ] as const)("decides about a node that is %s", (state, isRefused) => {
    const nodes = [{ ...snapshot.nodes[1]!, state }];
    expect(checkNoOtherMaster({ ...snapshot, nodes }) !== null).toBe(isRefused);
  });

  it("refuses during a failover", () => {
    const sentinels = [{ ...snapshot.sentinels[0]!, flags: ["failover_in_progress"] }];
    expect(checkNoOtherMaster({ ...snapshot, sentinels })?.reason).toContain("is running a failover");
  });
});
