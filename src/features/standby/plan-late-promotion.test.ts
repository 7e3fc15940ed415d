import { expect, it } from "vitest";
import { PARKED_STATUS } from "../../../test/support/fixtures/cluster-builder.ts";
import { buildHostsSnapshot } from "../../../test/support/fixtures/hosts-snapshot.ts";
import type { RedisStatus, SentinelStatus } from "../../cluster/snapshot.ts";
import { planLatePromotion } from "./plan-promotion.ts";

const SENTINEL = "redis-sentinel-c";
const IDLE = { up: true, master: null };
const STOPPED = { up: false, master: null };

/** Plans for the returned host `c`, after a promotion at epoch 1. It is a witness if `node` is null. */
function plan(
  sentinel: Partial<SentinelStatus>,
  node: Partial<RedisStatus> | null,
  { epoch = 0, otherEpoch = 1, hasConfig = true, isExcluded = false } = {},
) {
  const { topology, snapshot } = buildHostsSnapshot();
  const [first, ...others] = topology.redis.nodes;
  const redis = { ...topology.redis, nodes: [first, ...others.slice(0, node === null ? 1 : 2)] };
  const promotion = { node: "redis-a", epoch: 1, completeUntil: null, lastWriteAt: null };
  const sentinels = topology.sentinel.nodes.map(({ id }) => ({
    node: id,
    master: null,
    ...(id === SENTINEL ? { epoch, hasConfig } : { epoch: otherEpoch, hasConfig: true }),
  }));
  return planLatePromotion(
    { ...topology, redis } as typeof topology,
    { of: "shop", source: "shop-1a2b3c4d", phase: "promoted", promotion },
    {
      snapshot: {
        ...snapshot,
        nodes: snapshot.nodes.toSpliced(2, 1, ...(node === null ? [] : [{ ...snapshot.nodes[2]!, ...node }])),
        sentinels: snapshot.sentinels.with(2, { ...snapshot.sentinels[2]!, ...sentinel }),
        excludedNodes: new Set(isExcluded ? [SENTINEL] : []),
      },
      onDisk: { redis: [], sentinels, positions: null },
    },
  );
}

it.each([
  ["monitors nothing", IDLE],
  ["was never started", STOPPED],
])("completes the promotion on a witness whose Sentinel %s", (_, sentinel) => {
  expect(plan(sentinel, null)).toMatchObject([
    { do: "set-desired-state", nodes: [SENTINEL], up: false },
    { do: "stop", node: SENTINEL },
    { do: "mark-standby", nodes: [SENTINEL], marker: { state: "promoted" } },
    { do: "set-initial-master", node: SENTINEL, initialMaster: { epoch: 1 } },
  ]);
});

it("changes no witness that monitors a master, has the epoch, is new or is still excluded", () => {
  expect(plan({}, null)).toEqual([]);
  expect(plan(STOPPED, null, { epoch: 1 })).toEqual([]);
  expect(plan(STOPPED, null, { hasConfig: false })).toEqual([]);
  expect(plan(STOPPED, null, { isExcluded: true })).toEqual([]);
});

it.each([
  ["is parked", PARKED_STATUS],
  ["has kept its master", {}],
])("leaves a returned node that %s stopped, so that up reports its start", (_, node) => {
  expect(plan(STOPPED, node)).toMatchObject([
    { do: "set-desired-state", nodes: [SENTINEL, "redis-c"], up: false },
    { do: "stop", node: SENTINEL },
    { do: "mark-standby", nodes: [SENTINEL, "redis-c"] },
    { do: "stop", node: "redis-c" },
    { do: "set-initial-master", node: SENTINEL },
  ]);
});

it("removes the marker of a returned node that has become the master, without stopping it", () => {
  expect(plan(STOPPED, { role: "master", replicaOf: null })).toMatchObject([
    { do: "set-desired-state", nodes: [SENTINEL] },
    { do: "stop", node: SENTINEL },
    { do: "mark-standby", nodes: [SENTINEL, "redis-c"] },
    { do: "set-initial-master", node: SENTINEL },
  ]);
});

it("leaves the choice of the master to an ordinary start if no Sentinel has the promotion's epoch", () => {
  expect(plan(STOPPED, {}, { otherEpoch: 0 })).toEqual([]);
});
