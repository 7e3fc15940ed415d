import { setImmediate } from "node:timers/promises";
import { expect, it, onTestFinished, vi } from "vitest";
import { buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import { buildPageModel } from "../../test/support/fixtures/console-fixtures.ts";
import { createMemoryStore } from "../../test/support/fakes/memory-store.ts";
import type { Clock } from "../base/clock.ts";
import type { Context } from "../engine/context.ts";
import { SupplementalConsoleDataLoader, type SupplementalConsoleData } from "./background-data.ts";
import { ClusterPoller } from "./cluster-poller.ts";
import { WriteWatcher } from "./write-watcher.ts";
import { ConsolePageModelProvider, EventFeed, MAX_SUBSCRIBER_BACKLOG_EVENTS } from "./cluster-watcher.ts";

it("expires the view while polls fail, and restores it after a successful poll", async () => {
  let now = 0;
  const clock: Clock = { now: () => now, monotonic: () => now, sleep: () => setImmediate() };
  const { topology } = buildDefaultCluster();
  const poll = vi.spyOn(ClusterPoller.prototype, "poll").mockResolvedValue(buildPageModel());
  vi.spyOn(WriteWatcher.prototype, "probe").mockResolvedValue();
  vi.spyOn(SupplementalConsoleDataLoader.prototype, "getLatest").mockReturnValue(
    {} as SupplementalConsoleData,
  );
  onTestFinished(() => void vi.restoreAllMocks());
  const ctx = { topology, clock, runtime: { store: createMemoryStore() } } as unknown as Context;
  const provider = new ConsolePageModelProvider(ctx, vi.fn());
  onTestFinished(() => provider.close());
  const views = provider.follow(new AbortController().signal);
  const readViewAt = async (time: number) => {
    now = time;
    return (await views.next()).value;
  };

  expect(await readViewAt(0)).toMatchObject({ isExpired: false, writes: { ok: true } });
  poll.mockRejectedValue(new Error("EMFILE"));
  expect(await readViewAt(4_000)).toMatchObject({ isExpired: false });
  expect(await readViewAt(6_000)).toMatchObject({ isExpired: true, writes: { ok: null } });
  poll.mockResolvedValue(buildPageModel());
  expect(await readViewAt(8_000)).toMatchObject({ isExpired: false, writes: { ok: true } });
});

function createFeed() {
  const runs: { signal: AbortSignal; publish: (event: string) => void; fail: (error: Error) => void }[] = [];
  const feed = new EventFeed(
    (signal, publish) => new Promise((_, fail) => runs.push({ signal, publish, fail })),
  );
  const subscribe = () => {
    const controller = new AbortController();
    const events = feed.subscribe(controller.signal);
    return { events, first: events.next(), leave: () => controller.abort() };
  };
  return { runs, subscribe };
}

it("runs one source for all subscribers and stops it when the last one leaves", async () => {
  const { runs, subscribe } = createFeed();
  const [one, other] = [subscribe(), subscribe()];
  expect(runs).toHaveLength(1);
  runs[0]!.publish("+sdown");
  expect([(await one.first).value, (await other.first).value]).toEqual(["+sdown", "+sdown"]);
  one.leave();
  expect(runs[0]!.signal.aborted).toBe(false);
  other.leave();
  expect(runs[0]!.signal.aborted).toBe(true);
});

it("starts the next source only after the previous one has finished", async () => {
  const { runs, subscribe } = createFeed();
  for (let count = 0; count < 10; count++) subscribe().leave();
  const last = subscribe();
  expect(runs).toHaveLength(1);
  runs[0]!.fail(new Error("aborted"));
  await setImmediate();
  runs[1]!.publish("+odown");
  expect((await last.first).value).toBe("+odown");
});

it("drops a subscriber that stops reading and keeps the others", async () => {
  const { runs, subscribe } = createFeed();
  const [stalled, reading] = [subscribe(), subscribe()];
  let next = reading.first;
  for (let count = 0; count < MAX_SUBSCRIBER_BACKLOG_EVENTS + 2; count++, next = reading.events.next()) {
    runs[0]!.publish(String(count));
    expect((await next).value).toBe(String(count));
  }
  expect((await stalled.events.next()).done).toBe(true);
});

it("closes all subscriptions when the source fails", async () => {
  const { runs, subscribe } = createFeed();
  const { first } = subscribe();
  runs[0]!.fail(new Error("cannot read the log"));
  expect((await first).done).toBe(true);
  expect(runs).toHaveLength(1);
});
