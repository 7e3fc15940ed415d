import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { systemClock } from "../../../src/base/clock.ts";
import { archiveAof } from "../../../src/data/archive/write/archive-aof.ts";
import { DirectoryBackupStore } from "../../../src/data/store/directory-store.ts";
import { runVedetteSync } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { ShiftedClock } from "../../support/faults/shifted-clock.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const AHEAD_SECONDS = 7_200;

it("continues the archive after the clock is set back by two hours, and restores the data of each time", async () => {
  const cluster = await LiveCluster.create(`${ONE_SENTINEL_YAML}backup: { pointInTime: true }\n`);
  onTestFinished(() => cluster.destroy());
  const nodeClock = new ShiftedClock(join(cluster.dir, "clock"), "redis");
  let aheadMs = AHEAD_SECONDS * 1000;
  const clock = { ...systemClock, now: () => Date.now() + aheadMs };
  const store = new DirectoryBackupStore(cluster.topology.backup.dir);
  const archive = () => archiveAof({ ...cluster.ctx, clock }, store, new AbortController().signal);
  /** Archives until a time that is some seconds away can be restored, and returns that time. */
  const archiveNextSeconds = async () => {
    const time = clock.now() + 5_000;
    const isCovered = async () => clock.now() > time && (await archive()).until >= time + 1_000;
    await waitFor("the archive reaches the present", isCovered, { timeoutMs: 60_000, intervalMs: 500 });
    return new Date(time).toISOString();
  };
  const readAt = (time: string) =>
    runVedetteSync(cluster.dir, "restore", "--to-time", time, "--inspect", "--", "GET", "key");

  nodeClock.setBack(-AHEAD_SECONDS);
  await nodeClock.withClock(() => cluster.up({ supervisor: false }));
  await archive();
  await cluster.writeReplicated("key", "ahead");
  await archiveNextSeconds();

  nodeClock.setBack(AHEAD_SECONDS);
  aheadMs = 0;
  await cluster.writeReplicated("key", "corrected");
  expect((await archive()).until).toBeLessThanOrEqual(Date.now());
  const first = await archiveNextSeconds();
  await cluster.writeReplicated("key", "later");
  const second = await archiveNextSeconds();
  expect(readAt(first).out.trim()).toBe("corrected");
  expect(readAt(second).out.trim()).toBe("later");
});
