import { expect, it } from "vitest";
import { buildHostsSnapshot } from "../../../../test/support/fixtures/hosts-snapshot.ts";
import type { SentinelStatus } from "../../../cluster/snapshot.ts";
import { selectPromotingSentinel } from "./force-promotion-decision.ts";

const { topology, snapshot } = buildHostsSnapshot();
const survivor = topology.redis.nodes.at(-1)!;
const { host, port } = survivor;
const REPLICA = { host, port, flags: ["slave"], linkUp: false, priority: 1, offset: 1, runId: null };

/** Returns the index of the selected Sentinel, or -1. */
function select(...overrides: Partial<SentinelStatus>[]): number {
  const sentinels = snapshot.sentinels.map((each, index) => ({ ...each, replicas: [], ...overrides[index] }));
  const selected = selectPromotingSentinel(topology, sentinels, survivor.id);
  return sentinels.findIndex(({ node }) => node === selected);
}

it("skips the rebuilt Sentinels, which know no replica", () => {
  expect(select({}, {}, { replicas: [REPLICA] })).toBe(2);
});

it.each([
  ["knows only another replica", { ...REPLICA, host: topology.redis.nodes[0].host, port: 1 }],
  ["has not seen the preferred priority", { ...REPLICA, priority: 100 }],
  ["cannot reach the node", { ...REPLICA, flags: ["slave", "s_down"] }],
])("selects no Sentinel that %s", (_, replica) => {
  expect(select({ replicas: [replica] })).toBe(-1);
});

it("prefers the highest epoch among the Sentinels that can act", () => {
  const replicas = [REPLICA];
  expect(select({ replicas, epoch: 1 }, { replicas, epoch: 2 }, { replicas, epoch: 2, tilt: true })).toBe(1);
});
