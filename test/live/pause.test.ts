import { existsSync } from "node:fs";
import { afterEach, describe, expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { setDownAfter, settleDownAfter } from "../../src/operations/actions/sentinel-timing/pause-timing.ts";
import { readHistory } from "../../src/runtimes/history.ts";
import { pause, resume } from "../../src/operations/pause.ts";
import { vedette, vedetteInline, vedetteRunning } from "../kit/cli.ts";
import { LiveCluster, SHORT_DOWN_AFTER, THREE_REPLICAS } from "../kit/live-cluster.ts";
import { sharedWhole } from "../kit/shared-cluster.ts";
import { seldom } from "../kit/seldom.ts";
import { PAUSE } from "../../src/runtimes/notes.ts";
import type { ClusterStore } from "../../src/runtimes/cluster-store.ts";

let cluster: LiveCluster;

const HALF_HOUR = 1_800_000;
const wish = (forMs: number) => ({ forMs, reason: "a test", by: "ann" });

const have = (ms: number) => (now: Snapshot) => now.sentinels.every((each) => each.downAfterMs === ms);
const noted = () => existsSync(cluster.runtime.paths.pause);
const restored = (now: Snapshot) => have(cluster.topology.sentinel.downAfterMs)(now) && !noted();
const away = (now: Snapshot) => now.master !== null && now.master.node !== "redis-master";

/** Until the master has been silent for longer than `ms`, by its replicas' own clocks. */
const silentFor = (ms: number) => (now: Snapshot) => {
  const replicas = now.nodes.filter((node) => node.role === "replica");
  return (
    replicas.length >= 2 &&
    replicas.every((node) => node.link === "down" && (node.lagSeconds ?? 0) * 1000 > ms)
  );
};

function events(kind: string) {
  return readHistory(cluster.runtime.paths.history).filter((each) => each.kind === kind);
}

describe("a paused cluster whose master dies", () => {
  afterEach(() => cluster.destroy());

  it("promotes and restarts nothing when its master dies, and does both after resume", async () => {
    cluster = await LiveCluster.started(`${THREE_REPLICAS}${SHORT_DOWN_AFTER}`, { steward: true });
    await pause(cluster.ctx, wish(HALF_HOUR));
    expect(have(HALF_HOUR)(await cluster.look())).toBe(true);
    await cluster.runtime.fault("redis-slave-3", "kill");
    await cluster.runtime.fault("redis-master", "kill");
    const later = await cluster.eventually(
      "silence far beyond down-after",
      silentFor(3 * cluster.topology.sentinel.downAfterMs),
    );
    expect(later.sentinels.flatMap((each) => each.flags)).not.toContain("s_down");
    expect(later.master?.node).toBe("redis-master");
    expect(later.epoch).toBe(0);
    expect(later.nodes[0]).toMatchObject({ node: "redis-master", state: "down" });
    expect(later.nodes[3]).toMatchObject({ node: "redis-slave-3", state: "down", wanted: true });
    expect(later.pause).toMatchObject({ by: "ann", reason: "a test" });

    await resume(cluster.ctx);
    await cluster.eventually("a failover", away);
    const whole = await cluster.settled();
    expect(await cluster.moves(), "one failover").toBe(1);
    expect(restored(whole)).toBe(true);
    expect(events("pause")).toHaveLength(1);
    expect(events("resume")).toHaveLength(1);
  });

  seldom(
    "finds a replica to promote, without a steward, even if its master died more than ten down-afters ago",
    async () => {
      // With a ping every 250 ms a down-after may be as short as this.
      const periods = "periods: { ping: 250ms, info: 500ms, ask: 250ms, publish: 300ms }";
      cluster = await LiveCluster.started(
        `sentinel: { port: SENTINELS, downAfter: 600ms, failoverTimeout: 5s, ${periods} }\n`,
      );
      await pause(cluster.ctx, wish(HALF_HOUR));
      await cluster.runtime.fault("redis-master", "kill");
      await cluster.eventually(
        "silence beyond ten down-afters",
        silentFor(10 * cluster.topology.sentinel.downAfterMs + 2_000),
      );
      expect(await resume(cluster.ctx)).toEqual([]);
      const now = await cluster.eventually("a failover", away);
      expect(restored(now)).toBe(true);
      expect(await cluster.moves()).toBe(1);
    },
  );
});

describe("a paused cluster", () => {
  sharedWhole({ steward: false }, (it) => (cluster = it));

  it("is shown everywhere, refuses a failover test, and can be extended", async () => {
    expect((await vedetteInline(cluster.dir, "pause")).code).toBe(2);
    expect((await vedetteInline(cluster.dir, "pause", "--for", "30")).code).toBe(2);
    expect((await vedetteInline(cluster.dir, "pause", "--for", "3d")).code).toBe(2);
    expect((await vedetteInline(cluster.dir, "pause", "--for", "10m", "--dry-run")).out).toContain(
      "wait 10m",
    );
    expect(noted()).toBe(false);

    const done = vedette(cluster.dir, "pause", "--for", "10m", "--reason", "new kernel");
    expect(done).toMatchObject({ code: 0 });
    const first = await cluster.look();
    expect(have(600_000)(first)).toBe(true);
    expect((await vedetteInline(cluster.dir, "status")).out).toMatch(
      /paused by \S+ until .* left\): new kernel/,
    );
    expect(JSON.parse((await vedetteInline(cluster.dir, "status", "--json")).out).pause.reason).toBe(
      "new kernel",
    );
    expect((await vedetteInline(cluster.dir, "health")).out).toContain("new kernel");
    const refused = await vedetteInline(cluster.dir, "test-failover", "--yes");
    expect(refused.code).toBe(1);
    expect(refused.err).toContain("vedette resume");

    await vedetteInline(cluster.dir, "pause", "--for", "20m");
    const second = await cluster.look();
    expect(second.pause?.since).toBe(first.pause?.since);
    const total = (second.pause?.until ?? 0) - (second.pause?.since ?? 0);
    expect(total).toBeGreaterThan(1_200_000);
    expect(have(total)(second)).toBe(true);

    expect(await vedetteInline(cluster.dir, "resume")).toMatchObject({ code: 0 });
    expect(restored(await cluster.look())).toBe(true);
    expect((await vedetteInline(cluster.dir, "resume")).out).toContain("is not paused");
  });

  it("keeps its Sentinels paused across restarts, and none of them paused for ever", async () => {
    await cluster.kill("redis-sentinel-1");
    const { down } = await pause(cluster.ctx, wish(HALF_HOUR));
    expect(down).toEqual(["redis-sentinel-1"]);
    await cluster.start("redis-sentinel-1");
    await cluster.eventually("all paused", have(HALF_HOUR));
    await cluster.kill("redis-sentinel-2");
    await cluster.start("redis-sentinel-2");
    await cluster.eventually("all paused", have(HALF_HOUR));

    await cluster.kill("redis-sentinel-3"); // its file says half an hour
    const before = events("resume").length;
    let told = 0;
    const { store } = cluster.runtime;
    const write: ClusterStore["write"] = async (note, value) => {
      if (note.name === PAUSE.name && value === null) told = events("resume").length;
      await store.write(note, value);
    };
    const runtime = Object.assign(Object.create(cluster.runtime) as typeof cluster.runtime, {
      store: Object.assign(Object.create(store) as typeof store, { write }),
    });
    expect(await resume({ ...cluster.ctx, runtime })).toEqual([]);
    expect(told, "written down before others see that it is over").toBe(before + 1);
    await cluster.start("redis-sentinel-3");
    await cluster.eventually("all put back", restored);
  });

  it("is refused while a Sentinel lives that does not listen, and then changes nothing", async () => {
    await cluster.runtime.fault("redis-sentinel-2", "hang");
    await expect(pause(cluster.ctx, wish(HALF_HOUR))).rejects.toThrow(/redis-sentinel-2 cannot be told/);
    await cluster.runtime.fault("redis-sentinel-2", "continue");
    await cluster.eventually("nothing changed", restored);
  });

  describe("is put back when its time is over", () => {
    it("by its timer, without a steward", async () => {
      // It must still last when the command has ended.
      expect((await vedetteInline(cluster.dir, "pause", "--for", "6s")).code).toBe(0);
      expect(have(6_000)(await cluster.look())).toBe(true);
      await cluster.eventually("put back", restored);
      expect(events("resume").at(-1)).toMatchObject({ by: "the pause's timer" });
    });

    it("also when it was noted by a clock that was two hours ahead", async () => {
      await pause(cluster.ctx, wish(HALF_HOUR));
      const record = await cluster.runtime.store.read(PAUSE);
      if (record === null) throw new Error("nothing is noted");
      const ahead = 4 * HALF_HOUR;
      await cluster.runtime.store.write(PAUSE, {
        ...record,
        since: record.since + ahead,
        until: record.until + ahead,
      });
      expect((await cluster.look()).pause).toBeNull();
      await cluster.eventually("put back", restored);
    });

    it("by the next command, where nobody is left", async () => {
      await noteWithoutTimer(1_000);
      await setDownAfter(cluster.ctx, 60_000);
      await cluster.eventually("over", (now) => now.pause === null);
      expect(have(60_000)(await cluster.look())).toBe(true);
      expect((await vedetteInline(cluster.dir, "up", "--no-steward")).code).toBe(0);
      expect(restored(await cluster.look())).toBe(true);
    });

    it("when the command was killed at any moment", async () => {
      for (const later of [0, 10]) {
        const cli = vedetteRunning(cluster.dir, "pause", "--for", "3s");
        const gone = new Promise((resolve) => cli.once("exit", resolve));
        // Later from round to round: just noted, some told, all told.
        const from = { at: 0 };
        await until(
          async () => {
            if (from.at === 0 && noted()) from.at = performance.now();
            return cli.exitCode !== null || (from.at > 0 && performance.now() - from.at >= later);
          },
          { deadlineMs: 20_000, everyMs: 1 },
        );
        cli.kill("SIGKILL");
        await gone;
        await cluster.eventually("over", (now) => now.pause === null);
        await until(async () => !noted(), { deadlineMs: 3_000 });
        // Before its timer was started nobody is left but the next command, which a late timer may keep waiting.
        const mended = async () =>
          !noted() || (await vedetteInline(cluster.dir, "up", "--no-steward")).code === 0;
        expect(await until(mended, { deadlineMs: 20_000 }), `killed ${later} ms later`).toBe(true);
        await cluster.eventually("put back", restored);
      }
    });
  });
});

describe("a steward", () => {
  sharedWhole({ steward: true }, (it) => (cluster = it));

  it("puts back a pause that is over, where no timer is left", async () => {
    await noteWithoutTimer(2_000);
    await setDownAfter(cluster.ctx, 2_000);
    await cluster.eventually("put back", restored);
    expect(events("resume").at(-1)).toMatchObject({ by: "steward" });
  });

  it("that finds a wrong down-after corrects it, in a pause and outside", async () => {
    await tamper("77000");
    await cluster.eventually("corrected", restored);
    await pause(cluster.ctx, wish(HALF_HOUR));
    await tamper("2000");
    await cluster.eventually("paused again", have(HALF_HOUR));
    await settleDownAfter(cluster.ctx, "test");
    expect(have(HALF_HOUR)(await cluster.look())).toBe(true);
  });
});

/** Somebody gives one Sentinel another down-after: ms. */
async function tamper(ms: string): Promise<void> {
  const { name } = cluster.topology;
  await cluster.call("redis-sentinel-1", "SENTINEL", "SET", name, "down-after-milliseconds", ms);
}

async function noteWithoutTimer(forMs: number): Promise<void> {
  const now = Date.now();
  await cluster.runtime.store.write(PAUSE, {
    id: "x",
    by: "ann",
    reason: "",
    since: now,
    until: now + forMs,
    previous: {},
  });
}
