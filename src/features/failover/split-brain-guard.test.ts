import { setImmediate } from "node:timers/promises";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import { systemClock } from "../../base/clock.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { FrozenMasterDemoter } from "./promotion/pending-demotion.ts";
import type { Context } from "../../engine/context.ts";
import { SplitBrainGuard } from "./split-brain-guard.ts";
import type { RuntimeKind } from "../../config/topology.ts";

it("retries a demotion after an error that is not from Redis, and logs that error once", async () => {
  const demote = vi
    .spyOn(FrozenMasterDemoter.prototype, "demote")
    .mockRejectedValueOnce(new Error("permission denied"))
    .mockRejectedValueOnce(new Error("permission denied"))
    .mockResolvedValue({ applied: Promise.resolve() });
  onTestFinished(() => demote.mockRestore());
  const lines: string[] = [];
  const { topology } = parseTopology("redis: { replicas: 1 }", "/srv/vedette.yaml", "vedette.yaml");
  const ctx = {
    topology,
    clock: systemClock,
    report: (line: string) => lines.push(line),
  } as unknown as Context;
  const demoted = await new Promise((resolve) => {
    const events = { onDemoted: resolve };
    const guard = new SplitBrainGuard(ctx, { master: "redis-master", epoch: 0 }, events);
    guard.enforceDecision({ master: "redis-slave-1", epoch: 1 }, null);
  });
  expect(demoted).toBe("redis-master");
  expect(lines.filter((line) => line.includes("permission denied"))).toEqual([
    "redis-master: could not demote it; retrying: permission denied",
  ]);
});

it("reads the failover log at each observation until that succeeds", async () => {
  const { topology, snapshot } = createClusterBuilder().master("redis-master").sentinels(3);
  const store = createMemoryStore();
  const read = vi.spyOn(store, "read").mockRejectedValueOnce(new Error("input/output error"));
  const ctx = { topology, runtime: { store }, report: () => {} } as unknown as Context;
  const guard = new SplitBrainGuard(ctx, null, { onDemoted: () => {} });
  for (let i = 0; i < 3; i += 1) {
    guard.onSnapshot({ ...snapshot, nodes: [] });
    await setImmediate();
  }
  expect(read).toHaveBeenCalledTimes(2);
});

describe("a demotion that a network partition has delayed", () => {
  const { topology, snapshot } = createClusterBuilder()
    .master("redis-slave-1")
    .replica("redis-master")
    .sentinels(3);

  /** Returns a guard that has sent a demotion to `redis-master`, and a spy on its withdrawal. */
  function sendDemotion(runtime: RuntimeKind = "local") {
    const { prototype } = FrozenMasterDemoter;
    vi.spyOn(prototype, "prepare").mockResolvedValue();
    vi.spyOn(prototype, "demote").mockResolvedValue({ applied: new Promise(() => {}) });
    const withdraw = vi.spyOn(prototype, "withdraw");
    onTestFinished(() => void vi.restoreAllMocks());
    const ctx = { topology: { ...topology, runtime }, clock: systemClock, report: () => {} };
    const events = { onDemoted: () => {} };
    const guard = new SplitBrainGuard(ctx as unknown as Context, null, events);
    guard.enforceDecision({ master: "redis-master", epoch: 0 }, null);
    guard.enforceDecision({ master: "redis-slave-1", epoch: 1 }, null);
    return { guard, withdraw };
  }

  it("is withdrawn if another process has demoted the node", () => {
    const { guard, withdraw } = sendDemotion();
    guard.onSnapshot(snapshot);
    expect(withdraw).toHaveBeenCalledOnce();
  });

  it("is withdrawn if the node is promoted again", () => {
    const { guard, withdraw } = sendDemotion();
    guard.enforceDecision({ master: "redis-master", epoch: 2 }, null);
    expect(withdraw).toHaveBeenCalledOnce();
  });

  it.each([
    ["is withdrawn if the supervisor's host is in a minority", "hosts", 1],
    ["stays queued if the cluster has a single supervisor", "local", 0],
  ] as const)("%s", (_, runtime, withdrawals) => {
    const { guard, withdraw } = sendDemotion(runtime);
    guard.onSnapshot({ ...snapshot, nodes: [], sentinels: snapshot.sentinels.slice(0, 1) });
    expect(withdraw).toHaveBeenCalledTimes(withdrawals);
  });
});

describe("a replaced master whose first demotion has failed", () => {
  async function startDemotion() {
    const { prototype } = FrozenMasterDemoter;
    vi.spyOn(prototype, "prepare").mockResolvedValue();
    const demote = vi
      .spyOn(prototype, "demote")
      .mockRejectedValueOnce(new Error("closed"))
      .mockResolvedValue({ applied: Promise.resolve() });
    onTestFinished(() => void vi.restoreAllMocks());
    let endDelay = () => {};
    const clock = { sleep: () => new Promise<void>((resolve) => (endDelay = resolve)) };
    const { topology } = parseTopology("redis: { replicas: 1 }", "/srv/vedette.yaml", "vedette.yaml");
    const ctx = { topology, clock, report: () => {} } as unknown as Context;
    const events = { onDemoted: () => {} };
    const guard = new SplitBrainGuard(ctx, { master: "redis-master", epoch: 0 }, events);
    guard.enforceDecision({ master: "redis-slave-1", epoch: 1 }, null);
    await setImmediate();
    /** Ends the delay before the retry, and returns the new masters of the later demotions. */
    const retry = async () => {
      endDelay();
      await setImmediate();
      return demote.mock.calls.slice(1).map(([{ port }]) => port);
    };
    return { guard, retry };
  }

  it("is only unpaused if another process has demoted it meanwhile", async () => {
    const { guard, retry } = await startDemotion();
    const endWritePause = vi.spyOn(FrozenMasterDemoter.prototype, "endWritePause").mockResolvedValue();
    const { snapshot } = createClusterBuilder().master("redis-slave-1").replica("redis-master").sentinels(3);
    guard.onSnapshot({ ...snapshot, sentinels: [] });
    expect(await retry()).toEqual([]);
    expect(endWritePause).toHaveBeenCalledOnce();
  });

  it("is still demoted if it has fenced itself", async () => {
    const { guard, retry } = await startDemotion();
    const { snapshot } = createClusterBuilder().master("redis-master", { fenced: true }).sentinels(3);
    guard.onSnapshot({ ...snapshot, sentinels: [] });
    expect(await retry()).toEqual([6380]);
  });

  it("is not demoted if the Sentinels have promoted it meanwhile", async () => {
    const { guard, retry } = await startDemotion();
    guard.enforceDecision({ master: "redis-master", epoch: 2 }, null);
    expect(await retry()).toEqual([6379]);
  });
});
