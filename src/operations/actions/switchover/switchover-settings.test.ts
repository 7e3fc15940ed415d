import { expect, it } from "vitest";
import { describeError } from "../../../errors.ts";
import { guardWritePause } from "./switchover-settings.ts";

/** A pause of a second, of which `goneMs` have passed, on a clock that only the test and the guard move. */
function createGuardedPause(
  elapsedMs: number,
  fenceMs: number | Error,
  cancelSignal = new AbortController().signal,
) {
  const world = { now: elapsedMs, fencedAt: null as number | null };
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
  return { world, ...guardWritePause(clock, pause, fence, cancelSignal) };
}

it("lets a failover be asked for however late, once the fence has stood before the pause was over", async () => {
  const { world, settled, assertInTime } = createGuardedPause(100, 5);
  await settled;
  expect(world.fencedAt).toBeCloseTo(705);
  world.now = 60_000;
  expect(assertInTime).not.toThrow();
});

it("does not when the fence came after it: writes were taken in between", async () => {
  const { settled, assertInTime } = createGuardedPause(100, 400);
  await settled;
  expect(assertInTime).toThrow("too little is left of the pause of writes on redis-master");
});

it("without a fence does so as long as the pause lasts, and then tells why there is none", async () => {
  const { world, settled, assertInTime } = createGuardedPause(100, new Error("NOPERM not for you"));
  await settled;
  expect(assertInTime).not.toThrow();
  world.now = 1_000;
  expect(await Promise.resolve().then(assertInTime).catch(describeError)).toMatch(
    /too little is left .*: NOPERM/,
  );
});

it("refuses at once when the fence's share of the pause has begun", () => {
  expect(() => createGuardedPause(750, 5)).toThrow("too little is left");
});

it("puts up no fence that is needless by then", async () => {
  const { world, settled } = createGuardedPause(100, 5, AbortSignal.abort());
  await settled;
  expect(world.fencedAt).toBeNull();
});
