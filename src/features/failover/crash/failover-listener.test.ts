import { NO_SECRETS } from "../../../runtimes/interface/credentials.ts";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { FakeRedis } from "../../../../test/support/fakes/fake-redis.ts";
import { createContext } from "../../../engine/context.ts";
import type { Topology } from "../../../config/topology.ts";
import { FailoverListener } from "./failover-listener.ts";
import { createMemoryStore } from "../../../../test/support/fakes/memory-store.ts";
import { createFakeRuntime } from "../../../../test/support/fakes/fake-runtime.ts";

const MASTER = "mymaster 127.0.0.1 6379";

let sentinels: FakeRedis;
let listener: FailoverListener;
/**
 * The supervisor's log of failovers that it did not propagate. The lease is always refused here, so every
 * attempt is logged.
 */
let reports: string[];
const announced = vi.fn();
beforeEach(async () => {
  sentinels = await FakeRedis.start(() => "OK");
  reports = [];
  announced.mockClear();
});
afterEach(async () => {
  listener.close();
  await sentinels.stop();
});

const { topology, snapshot } = buildDefaultCluster();
const [first] = topology.sentinel.nodes;
/** A snapshot in which only the first Sentinel is reachable. */
const SNAPSHOT = {
  ...snapshot,
  master: null,
  nodes: [],
  sentinels: snapshot.sentinels.map((status) => ({ ...status, master: null, up: status.node === first.id })),
};

async function startListener(propagate = true): Promise<void> {
  const nodes = topology.sentinel.nodes.map((node) => ({
    ...node,
    ...sentinels.address,
    connectAddress: sentinels.address,
  }));
  const testTopology = {
    ...topology,
    failover: { ...topology.failover, propagate },
    sentinel: { ...topology.sentinel, nodes },
  };
  const runtime = createFakeRuntime({
    store: createMemoryStore(),
    stateDirectory: { acquireLease: () => Promise.reject(new Error("not now")) },
  });
  const ctx = createContext(testTopology as Topology, runtime, NO_SECRETS, (line) => reports.push(line));
  const noop = () => {};
  listener = new FailoverListener(ctx, null, {
    getLastSnapshot: () => SNAPSHOT,
    isRequestingFailover: () => false,
    onMasterAnnounced: announced,
    onPropagating: noop,
    onPropagated: noop,
    onDemoted: noop,
  });
  await waitForSubscription();
}

async function waitForSubscription(): Promise<void> {
  listener.onSnapshot(SNAPSHOT);
  await expect.poll(() => sentinels.subscriberCount).toBe(1);
}

function publishElection(epoch: number): void {
  sentinels.publish("+new-epoch", String(epoch));
  sentinels.publish("+try-failover", `master ${MASTER}`);
  sentinels.publish("+elected-leader", `master ${MASTER}`);
}

function publishSelectedReplica(): void {
  sentinels.publish("+selected-slave", `slave 127.0.0.1:6381 127.0.0.1 6381 @ ${MASTER}`);
}

const reportForEpoch = (epoch: number) =>
  expect.stringContaining(`failover at epoch ${epoch}; its leader ${first.id} will notify`);

it("subscribes only to reachable Sentinels and acts on a leader's decision", async () => {
  await startListener();
  publishElection(5);
  publishSelectedReplica();
  await expect.poll(() => reports).toEqual([reportForEpoch(5)]);
});

it("ignores a decision whose events were split by a disconnect", async () => {
  await startListener();
  publishElection(5);
  sentinels.publish("+switch-master", "other 127.0.0.1 6379 127.0.0.1 6381");
  await expect.poll(() => announced).toHaveBeenCalled();
  sentinels.disconnect();
  await expect.poll(() => sentinels.subscriberCount).toBe(0);
  await waitForSubscription();
  publishSelectedReplica();
  publishElection(6);
  publishSelectedReplica();
  await expect.poll(() => reports).toEqual([reportForEpoch(6)]);
});

it("ignores decisions when `failover.propagate` is off", async () => {
  await startListener(false);
  publishElection(5);
  publishSelectedReplica();
  sentinels.publish("+switch-master", `${MASTER} 127.0.0.1 6381`);
  await expect.poll(() => announced).toHaveBeenCalled();
  expect(reports).toEqual([]);
});
