import { NO_SECRETS } from "../runtimes/secrets.ts";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { buildDefaultCluster } from "../../test/kit/cluster.ts";
import { FakeRedis } from "../../test/kit/fake-redis.ts";
import { createContext } from "../operations/context.ts";
import type { Runtime } from "../runtimes/runtime.ts";
import type { Topology } from "../topology/model.ts";
import { FailoverListener } from "./decisions.ts";
import { createMemoryStore } from "../../test/kit/memory-store.ts";

const MASTER = "mymaster 127.0.0.1 6379";

let sentinels: FakeRedis;
let listener: FailoverListener;
/** The steward's reports of failovers that it does not spread. Here that is each one that it takes up. */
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
/** Only the first Sentinel answered. */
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
    reach: sentinels.address,
  }));
  const testTopology = {
    ...topology,
    failover: { ...topology.failover, spread: propagate },
    sentinel: { ...topology.sentinel, nodes },
  };
  const runtime: Partial<Runtime> = {
    store: createMemoryStore(),
    acquireLease: () => Promise.reject(new Error("not now")),
  };
  const ctx = createContext(testTopology as Topology, runtime as Runtime, NO_SECRETS, (line) =>
    reports.push(line),
  );
  const noop = () => {};
  listener = new FailoverListener(ctx, null, {
    getLastSnapshot: () => SNAPSHOT,
    isRequestingFailover: () => false,
    onMasterAnnounced: announced,
    onPropagating: noop,
    onPropagated: noop,
    onMasterReplaced: () => null,
    onDemoted: noop,
  });
  await waitForSubscription();
}

async function waitForSubscription(): Promise<void> {
  listener.onSnapshot(SNAPSHOT);
  await vi.waitFor(() => expect(sentinels.subscriberCount).toBe(1));
}

function publishElection(epoch: number): void {
  sentinels.publish("+new-epoch", String(epoch));
  sentinels.publish("+try-failover", `master ${MASTER}`);
  sentinels.publish("+elected-leader", `master ${MASTER}`);
}

function publishSelectedReplica(): void {
  sentinels.publish("+selected-slave", `slave 127.0.0.1:6381 127.0.0.1 6381 @ ${MASTER}`);
}

const reportForEpoch = (epoch: number) => expect.stringContaining(`${first.id} leads failover ${epoch};`);

it("hears only Sentinels that a look has found, and takes up what one of them decides", async () => {
  await startListener();
  publishElection(5);
  publishSelectedReplica();
  await vi.waitFor(() => expect(reports).toEqual([reportForEpoch(5)]));
});

it("takes nothing for decided that was told in two halves, with a silence between", async () => {
  await startListener();
  publishElection(5);
  sentinels.publish("+switch-master", "other 127.0.0.1 6379 127.0.0.1 6381");
  await vi.waitFor(() => expect(announced).toHaveBeenCalled());
  sentinels.disconnect();
  await vi.waitFor(() => expect(sentinels.subscriberCount).toBe(0));
  await waitForSubscription();
  publishSelectedReplica();
  publishElection(6);
  publishSelectedReplica();
  await vi.waitFor(() => expect(reports).toEqual([reportForEpoch(6)]));
});

it("takes nothing up where spreadDecision is off", async () => {
  await startListener(false);
  publishElection(5);
  publishSelectedReplica();
  sentinels.publish("+switch-master", `${MASTER} 127.0.0.1 6381`);
  await vi.waitFor(() => expect(announced).toHaveBeenCalled());
  expect(reports).toEqual([]);
});
