import { expect, it } from "vitest";
import { explain } from "../../../errors.ts";
import { guardPause } from "./switchover-settings.ts";

/** A pause of a second, of which `goneMs` have passed, on a clock that only the test and the guard move. */
function paused(goneMs: number, fenceMs: number | Error, needless = new AbortController().signal) {
  const world = { now: goneMs, fencedAt: null as number | null };
  const clock = {
    now: () => world.now,
    monotonic: () => world.now,
    sleep: async (ms: number) => void (world.now += ms),
  };
  const fence = async () => {
    if (fenceMs instanceof Error) throw fenceMs;
    world.fencedAt = world.now += fenceMs;
  };
  const pause = { from: "redis-master", endsAt: 1_000, pauseMs: 1_000 };
  return { world, ...guardPause(clock, pause, fence, needless) };
}

it("lets a failover be asked for however late, once the fence has stood before the pause was over", async () => {
  const { world, over, assertInTime } = paused(100, 5);
  await over;
  expect(world.fencedAt).toBeCloseTo(705);
  world.now = 60_000;
  expect(assertInTime).not.toThrow();
});

it("does not when the fence came after it: writes were taken in between", async () => {
  const { over, assertInTime } = paused(100, 400);
  await over;
  expect(assertInTime).toThrow("too little is left of the pause of writes on redis-master");
});

it("without a fence does so as long as the pause lasts, and then tells why there is none", async () => {
  const { world, over, assertInTime } = paused(100, new Error("NOPERM not for you"));
  await over;
  expect(assertInTime).not.toThrow();
  world.now = 1_000;
  expect(await Promise.resolve().then(assertInTime).catch(explain)).toMatch(/too little is left .*: NOPERM/);
});

it("refuses at once when the fence's share of the pause has begun", () => {
  expect(() => paused(750, 5)).toThrow("too little is left");
});

it("puts up no fence that is needless by then", async () => {
  const { world, over } = paused(100, 5, AbortSignal.abort());
  await over;
  expect(world.fencedAt).toBeNull();
});
