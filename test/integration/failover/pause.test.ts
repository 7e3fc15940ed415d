import { existsSync } from "node:fs";
import { afterEach, describe, expect, it } from "vitest";
import { pollUntil } from "../../../src/base/clock.ts";
import type { Snapshot } from "../../../src/cluster/snapshot.ts";
import { setDownAfter, reconcileSentinelTiming } from "../../../src/engine/actions/pause-timing.ts";
import { readHistoryFile } from "../../../src/state/history-file.ts";
import { pauseFailover, resumeFailover } from "../../../src/features/failover/pause/pause.ts";
import { runVedetteSync, runVedetteInProcess, spawnVedette } from "../../support/cli.ts";
import {
  LiveCluster,
  MEDIUM_DOWN_AFTER_YAML,
  SHORT_DOWN_AFTER_YAML,
  THREE_REPLICAS_YAML,
} from "../../support/live-cluster.ts";
import { useHealthySharedCluster } from "../../support/shared-cluster.ts";
import { FAILOVER_PAUSE_RECORD } from "../../../src/state/state-records.ts";
import type { ClusterStore } from "../../../src/state/cluster-store.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let cluster: LiveCluster;

const HALF_HOUR_MS = 1_800_000;
const createPauseRequest = (forMs: number) => ({ durationMs: forMs, reason: "a test", by: "ann" });

const hasDownAfter = (ms: number) => (snapshot: Snapshot) =>
  snapshot.sentinels.every((sentinel) => sentinel.downAfterMs === ms);
const isPauseRecorded = () => existsSync(cluster.runtime.paths.pause);
const isResumed = (snapshot: Snapshot) =>
  hasDownAfter(cluster.topology.sentinel.downAfterMs)(snapshot) && !isPauseRecorded();
const hasFailedOver = (snapshot: Snapshot) =>
  snapshot.master !== null && snapshot.master.node !== "redis-master";

/**
 * Returns a predicate that is true once the replicas report that the master has been unreachable for longer
 * than `ms`.
 */
const isMasterDownFor = (ms: number) => (snapshot: Snapshot) => {
  const replicas = snapshot.nodes.filter((node) => node.role === "replica");
  return (
    replicas.length >= 2 &&
    replicas.every((node) => node.link === "down" && (node.lagSeconds ?? 0) * 1000 > ms)
  );
};

function readHistoryEntries(kind: string) {
  return readHistoryFile(cluster.runtime.paths.history).filter((entry) => entry.kind === kind);
}

describe("master failure during a pause", () => {
  afterEach(() => cluster.destroy());

  it("neither promotes a replica nor restarts nodes until resume", async () => {
    cluster = await LiveCluster.createAndStart(`${THREE_REPLICAS_YAML}${SHORT_DOWN_AFTER_YAML}`, {
      supervisor: true,
    });
    await pauseFailover(cluster.ctx, createPauseRequest(HALF_HOUR_MS));
    expect(hasDownAfter(HALF_HOUR_MS)(await cluster.observe())).toBe(true);
    await cluster.runtime.control.injectFault("redis-slave-3", "kill");
    await cluster.runtime.control.injectFault("redis-master", "kill");
    const later = await cluster.waitFor(
      "the master is down for three times down-after",
      isMasterDownFor(3 * cluster.topology.sentinel.downAfterMs),
    );
    expect(later.sentinels.flatMap((sentinel) => sentinel.flags)).not.toContain("s_down");
    expect(later.master?.node).toBe("redis-master");
    expect(later.epoch).toBe(0);
    expect(later.nodes[0]).toMatchObject({ node: "redis-master", state: "down" });
    expect(later.nodes[3]).toMatchObject({ node: "redis-slave-3", state: "down", shouldRun: true });
    expect(later.pause).toMatchObject({ by: "ann", reason: "a test" });

    await resumeFailover(cluster.ctx);
    await cluster.waitFor("a failover", hasFailedOver);
    const healthy = await cluster.waitForConvergence();
    expect(await cluster.countMasterChanges(), "one failover").toBe(1);
    expect(isResumed(healthy)).toBe(true);
    expect(readHistoryEntries("pause")).toHaveLength(1);
    expect(readHistoryEntries("resume")).toHaveLength(1);
  });

  it("promotes a replica on resume without a supervisor, even if the master has been down for over 10 times down-after", async () => {
    // A ping period of 250 ms allows a down-after as short as 600 ms.
    const periods = "periods: { ping: 250ms, info: 500ms, ask: 250ms, publish: 300ms }";
    cluster = await LiveCluster.createAndStart(
      `sentinel: { port: SENTINELS, downAfter: 600ms, failoverTimeout: 5s, ${periods} }\n`,
    );
    await pauseFailover(cluster.ctx, createPauseRequest(HALF_HOUR_MS));
    await cluster.runtime.control.injectFault("redis-master", "kill");
    await cluster.waitFor(
      "the master is down for over 10 times down-after",
      isMasterDownFor(10 * cluster.topology.sentinel.downAfterMs + 2_000),
    );
    expect(await resumeFailover(cluster.ctx)).toEqual([]);
    const snapshot = await cluster.waitFor("a failover", hasFailedOver);
    expect(isResumed(snapshot)).toBe(true);
    expect(await cluster.countMasterChanges()).toBe(1);
  });
});

describe("pause without a supervisor", () => {
  useHealthySharedCluster(
    { supervisor: false, yaml: MEDIUM_DOWN_AFTER_YAML },
    (started) => (cluster = started),
  );

  it("appears in status and health, blocks test-failover, and can be extended", async () => {
    expect((await runVedetteInProcess(cluster.dir, "pause")).code).toBe(2);
    expect((await runVedetteInProcess(cluster.dir, "pause", "--for", "30")).code).toBe(2);
    expect((await runVedetteInProcess(cluster.dir, "pause", "--for", "3d")).code).toBe(2);
    expect((await runVedetteInProcess(cluster.dir, "pause", "--for", "10m", "--dry-run")).out).toContain(
      "down-after-milliseconds to 10m",
    );
    expect(isPauseRecorded()).toBe(false);

    const result = runVedetteSync(cluster.dir, "pause", "--for", "10m", "--reason", "new kernel");
    expect(result).toMatchObject({ code: 0 });
    const first = await cluster.observe();
    expect(hasDownAfter(600_000)(first)).toBe(true);
    expect((await runVedetteInProcess(cluster.dir, "status")).out).toMatch(
      /paused by \S+ until .* left\): new kernel/,
    );
    expect(JSON.parse((await runVedetteInProcess(cluster.dir, "status", "--json")).out).pause.reason).toBe(
      "new kernel",
    );
    expect((await runVedetteInProcess(cluster.dir, "health")).out).toContain("new kernel");
    const refused = await runVedetteInProcess(cluster.dir, "test-failover", "--yes");
    expect(refused.code).toBe(1);
    expect(refused.err).toContain("vedette resume");

    await runVedetteInProcess(cluster.dir, "pause", "--for", "20m");
    const second = await cluster.observe();
    expect(second.pause?.since).toBe(first.pause?.since);
    const total = (second.pause?.until ?? 0) - (second.pause?.since ?? 0);
    expect(total).toBeGreaterThan(1_200_000);
    expect(hasDownAfter(total)(second)).toBe(true);

    expect(await runVedetteInProcess(cluster.dir, "resume")).toMatchObject({ code: 0 });
    expect(isResumed(await cluster.observe())).toBe(true);
    expect((await runVedetteInProcess(cluster.dir, "resume")).out).toContain("is not paused");
  });

  it("applies to Sentinels that restart during the pause, and ends for a Sentinel that was down at resume", async () => {
    await cluster.kill("redis-sentinel-1");
    const { downSentinels } = await pauseFailover(cluster.ctx, createPauseRequest(HALF_HOUR_MS));
    expect(downSentinels).toEqual(["redis-sentinel-1"]);
    await cluster.start("redis-sentinel-1");
    await cluster.waitFor("all paused", hasDownAfter(HALF_HOUR_MS));
    await cluster.kill("redis-sentinel-2");
    await cluster.start("redis-sentinel-2");
    await cluster.waitFor("all paused", hasDownAfter(HALF_HOUR_MS));

    await cluster.kill("redis-sentinel-3"); // its configuration file still has the 30-minute down-after
    const before = readHistoryEntries("resume").length;
    let resumeEntryCount = 0;
    const { store } = cluster.runtime;
    const write: ClusterStore["write"] = async (record, value) => {
      if (record.name === FAILOVER_PAUSE_RECORD.name && value === null)
        resumeEntryCount = readHistoryEntries("resume").length;
      await store.write(record, value);
    };
    const runtime = Object.assign(Object.create(cluster.runtime) as typeof cluster.runtime, {
      store: Object.assign(Object.create(store) as typeof store, { write }),
    });
    expect(await resumeFailover({ ...cluster.ctx, runtime })).toEqual([]);
    expect(resumeEntryCount, "the history entry is written before the pause record is deleted").toBe(
      before + 1,
    );
    await cluster.start("redis-sentinel-3");
    await cluster.waitFor("down-after is restored on all Sentinels", isResumed);
  });

  it("is refused without changes if a running Sentinel does not reply", async () => {
    await cluster.runtime.control.injectFault("redis-sentinel-2", "hang");
    await expect(pauseFailover(cluster.ctx, createPauseRequest(HALF_HOUR_MS))).rejects.toThrow(
      /cannot apply the pause to redis-sentinel-2:/,
    );
    await cluster.runtime.control.injectFault("redis-sentinel-2", "continue");
    await cluster.waitFor("nothing changed", isResumed);
  });

  describe("expiry", () => {
    it("is handled by the pause timer when no supervisor runs", async () => {
      // The pause must be long enough to outlast the command.
      expect((await runVedetteInProcess(cluster.dir, "pause", "--for", "6s")).code).toBe(0);
      expect(hasDownAfter(6_000)(await cluster.observe())).toBe(true);
      await cluster.waitFor("down-after is restored", isResumed);
      expect(readHistoryEntries("resume").at(-1)).toMatchObject({ by: "the pause timer" });
    });

    it("ends a pause that was recorded by a clock two hours ahead", async () => {
      await pauseFailover(cluster.ctx, createPauseRequest(HALF_HOUR_MS));
      const record = await cluster.runtime.store.read(FAILOVER_PAUSE_RECORD);
      if (record === null) throw new Error("the pause is not recorded");
      const clockSkewMs = 4 * HALF_HOUR_MS;
      await cluster.runtime.store.write(FAILOVER_PAUSE_RECORD, {
        ...record,
        since: record.since + clockSkewMs,
        until: record.until + clockSkewMs,
      });
      expect((await cluster.observe()).pause).toBeNull();
      await cluster.waitFor("down-after is restored", isResumed);
    });

    it("is handled by the next command when neither a timer nor a supervisor runs", async () => {
      await recordPauseWithoutTimer(1_000);
      await setDownAfter(cluster.ctx, 60_000);
      await cluster.waitFor("the pause has expired", (snapshot) => snapshot.pause === null);
      expect(hasDownAfter(60_000)(await cluster.observe())).toBe(true);
      expect((await runVedetteInProcess(cluster.dir, "up", "--no-supervisor")).code).toBe(0);
      expect(isResumed(await cluster.observe())).toBe(true);
    });

    it("restores down-after even if the pause command was killed halfway", async () => {
      for (const killDelayMs of [0, 10]) {
        const cli = spawnVedette(cluster.dir, "pause", "--for", "3s");
        const exited = new Promise((resolve) => cli.once("exit", resolve));
        // Each round kills the command later, so it is interrupted at a different stage: after recording the
        // pause, or after updating some or all Sentinels.
        const recorded = { at: 0 };
        await waitFor(
          "the command to record the pause or exit",
          async () => {
            if (recorded.at === 0 && isPauseRecorded()) recorded.at = performance.now();
            return (
              cli.exitCode !== null || (recorded.at > 0 && performance.now() - recorded.at >= killDelayMs)
            );
          },
          { timeoutMs: 20_000, intervalMs: 1 },
        );
        cli.kill("SIGKILL");
        await exited;
        await cluster.waitFor("the pause has expired", (snapshot) => snapshot.pause === null);
        // allow-poll: no timer ends the pause if the command was killed early, and the next step handles that
        await pollUntil(async () => !isPauseRecorded(), { timeoutMs: 3_000 });
        // If the command was killed before it started the timer, only the next command can end the pause.
        // Retry, because a late timer can block that command.
        const tryEndPause = async () =>
          !isPauseRecorded() || (await runVedetteInProcess(cluster.dir, "up", "--no-supervisor")).code === 0;
        await waitFor(`the end of a pause whose command was killed after ${killDelayMs} ms`, tryEndPause, {
          timeoutMs: 20_000,
        });
        await cluster.waitFor("down-after is restored", isResumed);
      }
    });
  });
});

describe("pause with a supervisor", () => {
  useHealthySharedCluster({ supervisor: true }, (started) => (cluster = started));

  it("ends an expired pause that has no timer", async () => {
    await recordPauseWithoutTimer(2_000);
    await setDownAfter(cluster.ctx, 2_000);
    await cluster.waitFor("down-after is restored", isResumed);
    expect(readHistoryEntries("resume").at(-1)).toMatchObject({ by: "supervisor" });
  });

  it("corrects a wrong down-after, both during and outside a pause", async () => {
    await overrideDownAfter("77000");
    await cluster.waitFor("corrected", isResumed);
    await pauseFailover(cluster.ctx, createPauseRequest(HALF_HOUR_MS));
    await overrideDownAfter("2000");
    await cluster.waitFor("paused again", hasDownAfter(HALF_HOUR_MS));
    await reconcileSentinelTiming(cluster.ctx, "test");
    expect(hasDownAfter(HALF_HOUR_MS)(await cluster.observe())).toBe(true);
  });
});

/** Changes `down-after-milliseconds` on one Sentinel directly, bypassing Vedette. */
async function overrideDownAfter(ms: string): Promise<void> {
  const { name } = cluster.topology;
  await cluster.call("redis-sentinel-1", "SENTINEL", "SET", name, "down-after-milliseconds", ms);
}

async function recordPauseWithoutTimer(forMs: number): Promise<void> {
  const now = Date.now();
  await cluster.runtime.store.write(FAILOVER_PAUSE_RECORD, {
    id: "x",
    by: "ann",
    reason: "",
    since: now,
    until: now + forMs,
    previousDownAfterMs: {},
  });
}
