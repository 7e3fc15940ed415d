import { expect, it } from "vitest";
import { seedCluster } from "../../test/kit/cluster.ts";
import { memoryStore } from "../../test/kit/memory-store.ts";
import { until } from "../clock.ts";
import type { Context } from "../operations/context.ts";
import { changePartings } from "../runtimes/lost-writes.ts";
import type { OwnRuntime } from "./open-runtime.ts";
import { StewardLostWrites } from "./steward-lost-writes.ts";

it("has what an old master left read until nothing of it is left, though it is set aside late and one command misses it", async () => {
  const { topology, snapshot } = seedCluster();
  const store = memoryStore();
  const master = snapshot.master?.node ?? "";
  const from = "redis-slave-1";
  const parting = {
    offset: 1,
    place: null,
    around: null,
    ending: ["x"],
    db: null,
    gone: 0,
    replId: "a",
    copied: true,
  };
  await changePartings(store, () => [{ epoch: 1, from, to: master, at: 1, ...parting }]);

  let held: string[] = [];
  const list = async (id: string) =>
    id === from ? held.map((name) => ({ name, bytes: 1, changedMs: 0 })) : [];
  const runtime = { paths: { logs: "/nowhere" }, data: { list }, store } as unknown as OwnRuntime;
  let commands = 0;
  const run = async () => {
    commands += 1;
    if (commands === 2) held = [];
    return null;
  };
  const ctx = { topology, runtime, clock: { now: () => 0 } } as unknown as Context;
  const steward = new StewardLostWrites(ctx, runtime, () => {}, run);
  let now = snapshot.observedAt;
  const look = async () => {
    steward.looked({ ...snapshot, observedAt: (now += 1_000) });
    await new Promise((resolve) => setImmediate(resolve));
  };

  await look();
  await look();
  expect(commands).toBe(0);
  held = ["1.appendonly.aof.1.incr.aof"];
  await look();
  expect(commands, "it is not whole yet").toBe(0);
  held.push("1.appendonly.aof.manifest");
  const isRead = async () => {
    await look();
    return held.length === 0;
  };
  expect(await until(isRead, { deadlineMs: 5_000, everyMs: 1 })).toBe(true);
  expect(commands).toBe(2);
});

it("looks for nothing until it is noted where the histories part, or nobody is waited for any more", async () => {
  const { topology, snapshot } = seedCluster();
  let asked = 0;
  const list = async () => {
    asked += 1;
    return [];
  };
  const runtime = { data: { list }, store: memoryStore() } as unknown as OwnRuntime;
  const steward = new StewardLostWrites({ topology, runtime } as unknown as Context, runtime, () => {});
  const lookAfter = async (ms: number) => {
    steward.looked({ ...snapshot, epoch: 1, observedAt: snapshot.observedAt + ms });
    await new Promise((resolve) => setImmediate(resolve));
    return asked;
  };
  expect([await lookAfter(0), await lookAfter(30_000)]).toEqual([0, 0]);
  expect(await lookAfter(30_001)).toBeGreaterThan(0);
});
