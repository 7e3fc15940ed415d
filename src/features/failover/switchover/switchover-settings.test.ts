import { expect, it } from "vitest";
import { describeError } from "../../../base/errors.ts";
import { fenceBeforeWritePauseEnds } from "./switchover-settings.ts";

/**
 * Guards a one-second write pause of which `elapsedMs` have passed, on a fake clock that only the test and
 * the guard advance.
 */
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
  return { world, ...fenceBeforeWritePauseEnds(clock, pause, fence, cancelSignal) };
}

it("allows a late failover request if the fence was in place before the pause ended", async () => {
  const { world, settled, assertInTime } = createGuardedPause(100, 5);
  await settled;
  expect(world.fencedAt).toBeCloseTo(705);
  world.now = 60_000;
  expect(assertInTime).not.toThrow();
});

it("refuses the failover request if the fence was set after the pause ended", async () => {
  const { settled, assertInTime } = createGuardedPause(100, 400);
  await settled;
  expect(assertInTime).toThrow("not enough time remains in the write pause on redis-master");
});

it("allows the request during the pause if fencing fails, and reports the fencing error afterwards", async () => {
  const { world, settled, assertInTime } = createGuardedPause(100, new Error("NOPERM permission denied"));
  await settled;
  expect(assertInTime).not.toThrow();
  world.now = 1_000;
  expect(await Promise.resolve().then(assertInTime).catch(describeError)).toMatch(
    /not enough time remains .*: NOPERM/,
  );
});

it("throws immediately if the time reserved for fencing has already started", () => {
  expect(() => createGuardedPause(750, 5)).toThrow("not enough time remains");
});

it("does not fence if the guard was canceled", async () => {
  const { world, settled } = createGuardedPause(100, 5, AbortSignal.abort());
  await settled;
  expect(world.fencedAt).toBeNull();
});
