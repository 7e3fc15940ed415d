import { setImmediate } from "node:timers/promises";
import { expect, it } from "vitest";
import type { Clock } from "../base/clock.ts";
import { BackgroundCache } from "./background-cache.ts";

/** Creates a cache whose value is the number of its loads. Each load takes `state.loadMs`. */
function createCache(intervalMs: number) {
  const state = { now: 0, loads: 0, loadMs: 100 };
  const clock: Clock = { now: () => state.now, monotonic: () => state.now, sleep: () => setImmediate() };
  const read = async () => {
    const value = ++state.loads;
    await setImmediate();
    state.now += state.loadMs;
    return { value };
  };
  return { state, cache: new BackgroundCache(clock, intervalMs, read, () => {}) };
}

it("returns a due result with its age, but not one from an earlier visit", async () => {
  const { state, cache } = createCache(15_000);
  await cache.refresh();
  state.now = 20_000;
  const result = cache.get()!;
  expect("value" in result && [result.value, result.loaded?.getAgeMs()]).toEqual([1, 20_000]);
  await cache.refresh();
  state.now += 3_600_000;
  expect(cache.get()).toBeNull();
});

it("keeps a result while a watched change is loaded, and drops it after a change that no page watched", async () => {
  const { state, cache } = createCache(Infinity);
  cache.setKey("a");
  await cache.refresh();
  cache.setKey("b");
  expect(cache.get()).toMatchObject({ value: 1 });
  await cache.refresh();
  state.now += 3_600_000;
  expect(cache.get()).toMatchObject({ value: 2 });
  cache.setKey("c");
  expect(cache.get()).toBeNull();
});

it("does not accept a load that started before the refresh, and shares one between callers", async () => {
  const { state, cache } = createCache(15_000);
  cache.get();
  state.now = 5_000;
  await Promise.all([cache.refresh(0), cache.refresh(0)]);
  expect(cache.get()).toMatchObject({ value: 2 });
});

it("pauses longer than its interval after a slow load", async () => {
  const { state, cache } = createCache(15_000);
  state.loadMs = 10_000;
  await cache.refresh();
  state.now += 39_000;
  cache.get();
  expect(state.loads).toBe(1);
  state.now += 1_000;
  cache.get();
  expect(state.loads).toBe(2);
});
