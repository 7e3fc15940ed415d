import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import { WRITES_FAILING, WRITES_OK } from "../../test/support/fixtures/console-fixtures.ts";
import type { WriteAvailability } from "../cluster/availability/availability.ts";
import { WriteWatcher } from "./write-watcher.ts";

/** Starts a probe of redis-master at time 0. It stays pending until `finish` is called. */
function startProbe() {
  const time = { ms: 0 };
  let resolve = (_writes: WriteAvailability) => {};
  const clock = { now: () => time.ms, monotonic: () => time.ms, sleep: async () => {} };
  const watcher = new WriteWatcher(clock, () => new Promise((done) => (resolve = done)));
  const probed = watcher.probe({ snapshot: buildDefaultCluster().snapshot, writes: WRITES_OK });
  const finish = (writes: WriteAvailability) => {
    resolve(writes);
    return probed;
  };
  return { time, watcher, finish };
}

it("reports unknown while a probe is overdue, and its failure before the next observation ends", async () => {
  const { time, watcher, finish } = startProbe();
  time.ms = 100;
  expect(watcher.getAnswer(WRITES_OK, 0).ok).toBe(true);
  time.ms = 600;
  expect(watcher.getAnswer(WRITES_OK, 0)).toMatchObject({
    ok: null,
    reason: "the master redis-master has not responded for 0.6 s",
  });
  await finish(WRITES_FAILING);
  expect(watcher.getAnswer(WRITES_OK, 0).ok).toBe(false);
  expect(watcher.getAnswer(WRITES_OK, 700).ok).toBe(true);
});

it("ignores the probe of the old master after a failover", async () => {
  const { time, watcher, finish } = startProbe();
  const newMaster = { ...WRITES_OK, node: "redis-slave-1" };
  time.ms = 600;
  expect(watcher.getAnswer(newMaster, 500)).toBe(newMaster);
  await finish(WRITES_FAILING);
  expect(watcher.getAnswer(newMaster, 500)).toBe(newMaster);
});
