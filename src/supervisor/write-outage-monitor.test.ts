import { expect, it, onTestFinished, vi } from "vitest";
import { buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import { createMemoryStore } from "../../test/support/fakes/memory-store.ts";
import type { Clock } from "../base/clock.ts";
import type { Availability, WriteAvailability } from "../cluster/availability/availability.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import type { ObservingContext } from "../engine/context.ts";
import { AVAILABILITY_HEARTBEAT_RECORD, WRITE_OUTAGE_RECORD } from "../state/state-records.ts";
import { WriteOutageMonitor } from "./write-outage-monitor.ts";

const { topology, snapshot } = buildDefaultCluster();
const OK: WriteAvailability = { ok: true, reason: null, node: "a", cause: null, since: null, latencyMs: 1 };
const FULL: WriteAvailability = { ...OK, ok: false, reason: "full", cause: "maxmemory" };

/** Starts a monitor at time 0 of a fake clock, with a single observation. */
async function startMonitor(getResult: (now: number) => WriteAvailability, observed: Snapshot = snapshot) {
  vi.useFakeTimers({ now: 0 });
  const clock: Clock = {
    now: () => Date.now(),
    monotonic: () => Date.now(),
    sleep: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
  };
  const store = createMemoryStore();
  const write = vi.spyOn(store, "write");
  const ctx = { topology, clock, runtime: { store }, report: () => {} } as unknown as ObservingContext;
  const published: Availability[] = [];
  const probe = { probe: async () => getResult(Date.now()), close: () => {} };
  const monitor = new WriteOutageMonitor(
    ctx,
    () => true,
    (each) => published.push(each),
    probe,
    { poll: () => [], close: () => {} },
  );
  onTestFinished(() => {
    monitor.close();
    vi.useRealTimers();
  });
  monitor.observe(observed);
  await monitor.run(observed);
  return { monitor, store, write, published };
}

it("keeps probing while the main loop is stuck, and publishes its stale answers as unknown", async () => {
  const { store, published } = await startMonitor((now) => (now < 15_000 ? OK : FULL));
  await vi.advanceTimersByTimeAsync(17_000);
  expect(published[0]).toMatchObject({ discovery: { ok: true }, failover: { ok: true } });
  expect(published.at(-1)).toMatchObject({
    writes: { cause: "maxmemory", since: 15_000 },
    discovery: { ok: null },
    failover: { ok: null },
  });
  expect((await store.readHistory()).at(-1)).toMatchObject({ kind: "writes-stopped", time: 15_000 });
  expect(await store.read(WRITE_OUTAGE_RECORD)).toEqual({ since: 15_000 });
});

it.each([
  ["before the supervisor started", () => FULL],
  ["while writes were unknown", (now: number) => (now < 2_000 ? { ...OK, ok: now < 1_000 || null } : FULL)],
])("gives no start for an outage that may have begun %s", async (_, getResult) => {
  const { store, published } = await startMonitor(getResult);
  await vi.advanceTimersByTimeAsync(5_000);
  expect(published.at(-1)?.writes).toMatchObject({ ok: false, since: null });
  expect(await store.read(WRITE_OUTAGE_RECORD)).toBeNull();
});

it("writes only a heartbeat every second while healthy, and a last one when it stops", async () => {
  const { monitor, store, write } = await startMonitor(() => OK);
  await vi.advanceTimersByTimeAsync(100);
  write.mockClear();
  await vi.advanceTimersByTimeAsync(1_500);
  expect(write.mock.calls.map(([record]) => record)).toEqual([AVAILABILITY_HEARTBEAT_RECORD]);
  monitor.close();
  expect(await store.read(AVAILABILITY_HEARTBEAT_RECORD)).toMatchObject({ at: 1_500 });
});

it("moves the periods of the previous supervisor to the history", async () => {
  const periods = [{ check: "writes", ok: true, fromMs: -9_000, toMs: -5_000 } as const];
  const { store } = await startMonitor(() => OK, {
    ...snapshot,
    availabilityHeartbeat: { at: -5_000, periods },
  });
  await vi.advanceTimersByTimeAsync(100);
  expect(await store.readHistory()).toMatchObject([{ kind: "availability", periods }]);
});

it("records the end of an outage that the previous supervisor left open", async () => {
  const periods = [{ check: "writes", ok: false, fromMs: -9_000, toMs: -5_000 } as const];
  const { store } = await startMonitor(() => OK, {
    ...snapshot,
    availabilityHeartbeat: { at: -5_000, periods },
  });
  await vi.advanceTimersByTimeAsync(100);
  expect((await store.readHistory()).map(({ kind }) => kind)).toEqual(["availability", "writes-resumed"]);
});

it("keeps an event that it cannot append, and appends it later", async () => {
  const { store } = await startMonitor((now) => (now < 1_000 ? OK : FULL));
  vi.spyOn(store, "appendEvent").mockRejectedValueOnce(new Error("ENOSPC"));
  await vi.advanceTimersByTimeAsync(5_000);
  expect(await store.readHistory()).toMatchObject([{ kind: "writes-stopped", time: 1_000 }]);
});
