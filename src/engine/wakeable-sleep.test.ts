import { getEventListeners } from "node:events";
import { inspect } from "node:util";
import { expect, it } from "vitest";
import { systemClock, MAX_TIMER_MS } from "../base/clock.ts";
import { WakeableSleep } from "./wakeable-sleep.ts";

it("returns when woken during or before the sleep, or when its signal aborts", async () => {
  const [sleeper, controller] = [new WakeableSleep(systemClock), new AbortController()];
  sleeper.wake();
  await sleeper.sleep(MAX_TIMER_MS, controller.signal);
  for (const interrupt of [() => sleeper.wake(), () => controller.abort(), () => {}]) {
    const sleeping = sleeper.sleep(MAX_TIMER_MS, controller.signal);
    interrupt();
    await expect(sleeping).resolves.toBeUndefined();
  }
});

it("leaks no listeners or state on a long-lived signal", async () => {
  const [sleeper, { signal }] = [new WakeableSleep(systemClock), new AbortController()];
  const inspectSignal = () =>
    inspect(Object.getOwnPropertySymbols(signal).map((key) => Reflect.get(signal, key)));
  await sleeper.sleep(0, signal);
  const before = inspectSignal();
  await sleeper.sleep(0, signal);
  expect(inspectSignal()).toBe(before);
  expect(getEventListeners(signal, "abort")).toEqual([]);
});
