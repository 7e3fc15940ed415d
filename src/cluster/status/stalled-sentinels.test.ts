import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import type { RedisStatus, SentinelStatus } from "../snapshot.ts";
import { areSentinelsStalled } from "../failover/failover-readiness.ts";

const BUSY = { up: false };
const STOPPED = { up: false, pid: null };

function isStalled(master: Partial<RedisStatus>, sentinels: Partial<SentinelStatus>[]): boolean {
  const { topology, snapshot } = buildDefaultCluster();
  Object.assign(snapshot.nodes[0]!, master);
  sentinels.forEach((overrides, index) => Object.assign(snapshot.sentinels[index]!, overrides));
  return areSentinelsStalled(topology, snapshot);
}

const exited: Partial<RedisStatus> = { state: "down", role: null, pid: null };

it("reports stalled Sentinels when they run but cannot act and there is no master", () => {
  expect(isStalled(exited, [BUSY, BUSY])).toBe(true);
  expect(isStalled(exited, [BUSY, { tilt: true }])).toBe(true);
  expect(isStalled({}, [BUSY, BUSY, BUSY])).toBe(false);
});

it("reports no stall when enough Sentinels can act or too few are running", () => {
  expect(isStalled(exited, [BUSY])).toBe(false);
  expect(isStalled(exited, [BUSY, STOPPED, STOPPED])).toBe(false);
});

it("reports a stall only if a node can become master, including one waiting in safe start", () => {
  const { topology, snapshot } = buildDefaultCluster();
  for (const node of snapshot.nodes) Object.assign(node, exited);
  for (const sentinel of snapshot.sentinels) Object.assign(sentinel, BUSY);
  expect(areSentinelsStalled(topology, snapshot)).toBe(false);
  Object.assign(snapshot.nodes[1]!, { state: "waiting" });
  expect(areSentinelsStalled(topology, snapshot)).toBe(true);
});
