import { getEventListeners } from "node:events";
import { inspect } from "node:util";
import { expect, it } from "vitest";
import { systemClock, WHENEVER_MS } from "../clock.ts";
import { WakeableSleep } from "./wakeable-sleep.ts";

it("ends when it is woken, also just before, and when its signal aborts", async () => {
  const [sleeper, life] = [new WakeableSleep(systemClock), new AbortController()];
  sleeper.wake();
  await sleeper.sleep(WHENEVER_MS, life.signal);
  for (const end of [() => sleeper.wake(), () => life.abort(), () => {}]) {
    const sleeping = sleeper.sleep(WHENEVER_MS, life.signal);
    end();
    await expect(sleeping).resolves.toBeUndefined();
  }
});

it("leaves nothing with a signal that lives as long as the steward", async () => {
  const [sleeper, { signal }] = [new WakeableSleep(systemClock), new AbortController()];
  const kept = () => inspect(Object.getOwnPropertySymbols(signal).map((key) => Reflect.get(signal, key)));
  await sleeper.sleep(0, signal);
  const before = kept();
  await sleeper.sleep(0, signal);
  expect(kept()).toBe(before);
  expect(getEventListeners(signal, "abort")).toEqual([]);
});
