import { NO_SECRETS } from "../runtimes/secrets.ts";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { seedCluster } from "../../test/kit/cluster.ts";
import { FakeRedis } from "../../test/kit/fake-redis.ts";
import { context } from "../operations/context.ts";
import type { Runtime } from "../runtimes/runtime.ts";
import type { Topology } from "../topology/model.ts";
import { Decisions } from "./decisions.ts";
import { memoryStore } from "../../test/kit/memory-store.ts";

const MASTER = "mymaster 127.0.0.1 6379";

let sentinels: FakeRedis;
let decisions: Decisions;
/** The steward's reports of failovers that it does not spread. Here that is each one that it takes up. */
let reports: string[];
const announced = vi.fn();
beforeEach(async () => {
  sentinels = await FakeRedis.start(() => "OK");
  reports = [];
  announced.mockClear();
});
afterEach(async () => {
  decisions.close();
  await sentinels.stop();
});

const { topology, snapshot } = seedCluster();
const [first] = topology.sentinel.nodes;
/** Only the first Sentinel answered. */
const LOOK = {
  ...snapshot,
  master: null,
  nodes: [],
  sentinels: snapshot.sentinels.map((seen) => ({ ...seen, master: null, up: seen.node === first.id })),
};

async function listening(spread = true): Promise<void> {
  const nodes = topology.sentinel.nodes.map((node) => ({
    ...node,
    ...sentinels.address,
    reach: sentinels.address,
  }));
  const here = {
    ...topology,
    failover: { ...topology.failover, spread },
    sentinel: { ...topology.sentinel, nodes },
  };
  const runtime: Partial<Runtime> = {
    store: memoryStore(),
    lease: () => Promise.reject(new Error("not now")),
  };
  const ctx = context(here as Topology, runtime as Runtime, NO_SECRETS, (line) => reports.push(line));
  const nothing = () => {};
  decisions = new Decisions(ctx, null, {
    lastLook: () => LOOK,
    isAsking: () => false,
    announced,
    spreading: nothing,
    spread: nothing,
    replaced: () => null,
    obeyed: nothing,
  });
  await subscribed();
}

async function subscribed(): Promise<void> {
  decisions.note(LOOK);
  await vi.waitFor(() => expect(sentinels.listeners).toBe(1));
}

function elected(epoch: number): void {
  sentinels.publish("+new-epoch", String(epoch));
  sentinels.publish("+try-failover", `master ${MASTER}`);
  sentinels.publish("+elected-leader", `master ${MASTER}`);
}

function chosen(): void {
  sentinels.publish("+selected-slave", `slave 127.0.0.1:6381 127.0.0.1 6381 @ ${MASTER}`);
}

const takenUp = (epoch: number) => expect.stringContaining(`${first.id} leads failover ${epoch};`);

it("hears only Sentinels that a look has found, and takes up what one of them decides", async () => {
  await listening();
  elected(5);
  chosen();
  await vi.waitFor(() => expect(reports).toEqual([takenUp(5)]));
});

it("takes nothing for decided that was told in two halves, with a silence between", async () => {
  await listening();
  elected(5);
  sentinels.publish("+switch-master", "other 127.0.0.1 6379 127.0.0.1 6381");
  await vi.waitFor(() => expect(announced).toHaveBeenCalled());
  sentinels.disconnect();
  await vi.waitFor(() => expect(sentinels.listeners).toBe(0));
  await subscribed();
  chosen();
  elected(6);
  chosen();
  await vi.waitFor(() => expect(reports).toEqual([takenUp(6)]));
});

it("takes nothing up where spreadDecision is off", async () => {
  await listening(false);
  elected(5);
  chosen();
  sentinels.publish("+switch-master", `${MASTER} 127.0.0.1 6381`);
  await vi.waitFor(() => expect(announced).toHaveBeenCalled());
  expect(reports).toEqual([]);
});
