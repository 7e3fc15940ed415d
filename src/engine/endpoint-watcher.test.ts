import { setImmediate as settle } from "node:timers/promises";
import { expect, it, vi } from "vitest";
import { createAcceptedWrites, createFailedWrites } from "../cluster/availability/availability.ts";
import type { EndpointAvailability } from "../cluster/availability/endpoint-availability.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import type { ObservingContext } from "./context.ts";
import { ENDPOINT_INTERVAL_MS, EndpointWatcher } from "./endpoint-watcher.ts";

const RESULTS: EndpointAvailability[] = [
  { kind: "proxy", address: "a:1", ok: true, cause: null, reason: null },
];

/** Returns a watcher that has probed once, at time 0. */
async function setUpWatcher() {
  let now = 0;
  const probe = vi.fn(async () => RESULTS);
  const watcher = new EndpointWatcher({ clock: { monotonic: () => now } } as ObservingContext, probe);
  const pollAt = (at: number, writes = createAcceptedWrites("a", 1)) => {
    now = at;
    return watcher.poll({} as Snapshot, writes);
  };
  expect(pollAt(0)).toEqual([]);
  await settle();
  return { watcher, probe, pollAt };
}

it("reuses a result until the next probe is due, and runs one probe at a time", async () => {
  const { probe, pollAt } = await setUpWatcher();
  expect(pollAt(ENDPOINT_INTERVAL_MS - 1)).toEqual(RESULTS);
  expect(probe).toHaveBeenCalledTimes(1);
  pollAt(ENDPOINT_INTERVAL_MS);
  pollAt(2 * ENDPOINT_INTERVAL_MS);
  expect(probe).toHaveBeenCalledTimes(2);
});

it("discards a result that is old, is about another master, or precedes an outage", async () => {
  expect((await setUpWatcher()).pollAt(15_000)).toEqual([]);
  expect((await setUpWatcher()).pollAt(1, createAcceptedWrites("b", 1))).toEqual([]);
  const { pollAt } = await setUpWatcher();
  pollAt(1, createFailedWrites("a", "down"));
  expect(pollAt(2)).toEqual([]);
});

it("lets a query wait for a new result after a long pause", async () => {
  const { watcher, pollAt } = await setUpWatcher();
  pollAt(60_000);
  expect(await watcher.query({} as Snapshot, createAcceptedWrites("a", 1))).toEqual(RESULTS);
});
