import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import type { RedisStatus } from "../snapshot.ts";

const FULL = { memoryBytes: 300e6, maxMemoryBytes: 256e6, evictionPolicy: "allkeys-lru" };

/** Applies a change to the node at `index` and returns its findings. Index 0 is the master. */
function checkNode(index: number, change: Partial<RedisStatus>) {
  const { topology, snapshot } = buildDefaultCluster();
  const { maxMemoryBytes, evictionPolicy } = FULL;
  for (const each of snapshot.nodes) Object.assign(each, { maxMemoryBytes, evictionPolicy });
  const { node } = Object.assign(snapshot.nodes[index]!, change);
  return evaluateFindings(topology, snapshot).filter((each) => each.node === node);
}

it("reports the tracking table when a full node has more tracked names than keys", () => {
  const tracked = { ...FULL, keys: {}, trackedKeys: 300 };
  expect(checkNode(0, tracked)).toMatchObject([{ code: "TRACKING_TABLE_LARGE", severity: "error" }]);
  expect(checkNode(1, tracked)).toMatchObject([{ code: "TRACKING_TABLE_LARGE", severity: "warning" }]);
  expect(checkNode(0, { ...tracked, memoryBytes: 1e6 })).toEqual([]);
});

it("does not blame the tracking table when a full cache has more keys than tracked names", () => {
  expect(checkNode(0, { ...FULL, keys: { db0: 1_000 }, trackedKeys: 300 })).toMatchObject([
    { code: "MEMORY_HIGH", severity: "info", message: expect.not.stringContaining("CLIENT TRACKING") },
  ]);
});

it("reports an error when a full cache has no keys left to evict", () => {
  expect(checkNode(0, { ...FULL, keys: {} })).toMatchObject([{ code: "MEMORY_HIGH", severity: "error" }]);
});

it("advises resetting the ACL log when a master with ACL users refuses writes", () => {
  const { topology, snapshot } = buildDefaultCluster();
  Object.assign(snapshot.nodes[0]!, { ...FULL, keys: {} });
  const getAction = (auth: "off" | "acl") =>
    evaluateFindings({ ...topology, security: { ...topology.security, auth } }, snapshot).find(
      ({ code }) => code === "MEMORY_HIGH",
    )?.action;
  expect(getAction("acl")).toContain("vedette connect redis-master -- ACL LOG RESET");
  expect(getAction("off")).not.toContain("ACL LOG");
});
