import { expect, it, onTestFinished } from "vitest";
import type { StatusJson } from "../../../src/cluster/status/status-json.ts";
import { SWITCHOVER_SCHEDULE_RECORD } from "../../../src/state/state-records.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";
import { waitFor } from "../../support/wait-timeout.ts";

it("runs a scheduled switchover once although the supervisor is killed, and drops a missed one", async () => {
  const cluster = await LiveCluster.createAndStart();
  onTestFinished(() => cluster.destroy());
  const { store, supervisor } = cluster.runtime;
  const run = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);
  const schedule = (...args: string[]) => run("switchover", "--yes", "--at", "1h", ...args);
  const refusal = (text: string) => ({ code: 1, err: expect.stringContaining(text) });
  const readState = async () => (await store.read(SWITCHOVER_SCHEDULE_RECORD))?.state ?? "none";
  const waitForState = (isDone: (state: string) => boolean) =>
    waitFor("the schedule's state", async () => isDone(await readState()), {
      timeoutMs: 40_000,
      intervalMs: 5,
    });
  /** Kills the supervisor, and starts a new one when the schedule is overdue by `lateMs`. */
  const restartSupervisorLate = async (lateMs: number) => {
    await supervisor.kill();
    const at = { time: Date.now() - lateMs, utcOffsetMinutes: 0 };
    await store.update(SWITCHOVER_SCHEDULE_RECORD, (current) => current && { ...current, at });
    await supervisor.start();
  };

  await cluster.waitForConvergence();
  expect(await schedule()).toMatchObject(refusal("the supervisor, which would start it, is not running"));
  await supervisor.start();
  const unknownNode = { code: 2, err: expect.stringContaining("has no node with that name") };
  expect(await schedule("--to", "redis-9")).toMatchObject(unknownNode);
  expect(await run("switchover", "--yes", "--to", "redis-9")).toMatchObject(unknownNode);
  expect(await schedule("--dry-run")).toMatchObject({
    code: 0,
    out: expect.stringContaining("starts the switchover at"),
  });
  expect(await readState()).toBe("none");

  expect((await schedule()).code).toBe(0);
  expect(await schedule()).toMatchObject(refusal("has already scheduled"));
  expect((await run("status")).out).toContain("switchover from redis-master to the best replica at");
  await restartSupervisorLate(3_600_000);
  await waitForState((state) => state !== "pending");
  await expect
    .poll(async () => (await run("history", "--incidents")).out, { timeout: 10_000 })
    .toMatch(/missed-switchover.*was\s+dropped/s);
  expect((await run("health", "--wait", "30s")).code).toBe(0);

  const writer = new TrackingWriter(cluster, "w:").start();
  onTestFinished(() => writer.stop());
  await writer.waitForWrite();
  expect((await schedule("--to", "redis-slave-2")).code).toBe(0);
  const status = JSON.parse((await run("status", "--json")).out) as StatusJson;
  expect(status.scheduledSwitchover).toMatchObject({
    from: "redis-master",
    to: "redis-slave-2",
    state: "pending",
  });
  await restartSupervisorLate(0);
  await waitForState((state) => state !== "pending");
  await supervisor.kill();
  await supervisor.start();
  await waitForState((state) => state !== "running");
  expect([await readState(), await cluster.getMaster()]).toEqual(["none", "redis-slave-2"]);
  await writer.waitForWrite();
  await writer.stop();
  expect(await writer.findLostWrites(true)).toEqual([]);

  await cluster.waitForConvergence();
  expect((await schedule()).code).toBe(0);
  expect((await run("down")).err).toContain("canceled the switchover from redis-slave-2");
  expect(await readState()).toBe("none");
  const kinds = (await store.readHistory()).map(({ kind }) => kind);
  expect(kinds.filter((kind) => /^(?:switchover|failover)/.test(kind))).toEqual([
    "switchover-scheduled",
    "switchover-dropped",
    "switchover-scheduled",
    "switchover",
    "switchover-scheduled",
    "switchover-canceled",
  ]);
});
