import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { until } from "../../src/clock.ts";
import { requireNode } from "../../src/operations/context.ts";
import { drill } from "../../src/operations/drill/drill.ts";
import { Partition } from "../../src/operations/drill/partition.ts";
import { SCENARIOS } from "../../src/operations/drill/scenarios.ts";
import type { ScenarioId } from "../../src/operations/drill/scenario.ts";
import { runDrills } from "../../src/operations/drill/suite.ts";
import { clientsIn } from "../../src/operations/examine/replies.ts";
import { connect } from "../../src/redis/client.ts";
import { readHistory } from "../../src/runtimes/history.ts";
import { dial, type RedisNode } from "../../src/topology/model.ts";
import { cutShort, expectNothingLeft, named, practise } from "../kit/drills.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";

/** A cluster with a password and without a steward: what holds is held by safe start and Sentinel alone. */
const secrets = mkdtempSync(join(tmpdir(), "vedette-secret-"));
const shared = sharedCluster(() => {
  const file = join(secrets, "password");
  writeFileSync(file, "a-password-of-its-own", { mode: 0o600 });
  const yaml = [
    `security: { passwordFile: "${file}" }`,
    "redis: { port: BASE, replicas: 2 }",
    // A master that is frozen for three quarters of it must not be taken for dead on a busy machine.
    "sentinel: { port: SENTINELS, downAfter: 2500ms, failoverTimeout: 4s, periods: { info: 500ms, publish: 300ms } }",
    // A vote that is split costs twice the failover timeout.
    "slo: { writeGap: 30s }",
  ];
  return LiveCluster.started(`${yaml.join("\n")}\n`);
});
let cluster: LiveCluster;

beforeEach(async () => {
  cluster = shared();
  await cluster.settled();
  await cluster.call(await cluster.master(), "SET", "user:1", "kept");
});
afterAll(() => rmSync(secrets, { recursive: true, force: true }));

const never = new AbortController().signal;

describe("a drill", () => {
  // The loss of a replica is practised further down.
  const runnable = SCENARIOS.filter(
    ({ id, needs }) =>
      id !== "replica-loss" &&
      !needs.some((need) => ["steward", "small-disk", "network", "throw-away"].includes(need)),
  );

  it.each(runnable.map(({ id }) => id))("of %s ends as the scenario expects", async (id) => {
    const { expects } = named(id);
    const run = await practise(cluster, id);
    expect(run.checks.filter((check) => check.ok === false)).toEqual([]);
    expect(run.ok).toBe(true);
    if (typeof expects.promotions === "number") expect(run.promoted).toHaveLength(expects.promotions);
    expect(run.after.master).toBe(run.promoted.at(-1) ?? run.before.master);
    expect(run.writes.acknowledged).toBeGreaterThan(240);
    expect(run.reads.reads).toBeGreaterThan(20);
    const charted = run.throughput.acknowledged.reduce((sum, each) => sum + each, 0);
    expect(charted).toBeLessThanOrEqual(run.writes.acknowledged);
    expect(charted).toBeGreaterThan(run.writes.acknowledged * 0.8);
    expect(run.lanes.map((lane) => lane.node)).toEqual([...cluster.redis(), ...cluster.sentinels()]);
    // Else there was no partition: what a cut-off master acknowledges reaches nobody.
    if (id === "partition") expect(run.writes.lost).toBeGreaterThan(0);
    if (id === "partition") expect(run.caveat).toMatch(/logical/);
    await expectNothingLeft(cluster);
  });

  it("sees that confirmed writes survive a partition", async () => {
    const confirmed = await practise(cluster, "partition", 1);
    expect(confirmed.writes).toMatchObject({ confirmedBy: 1, lost: 0 });
    expect(confirmed.writes.failed["unconfirmed"]).toBeGreaterThan(0);
    expect(confirmed.ok).toBe(true);
    await expectNothingLeft(cluster);
  });
});

describe("a drill that is cut short", () => {
  // `make soak` cuts every scenario short.
  it("lets no replica in half way through its handshake when a partition ends", async () => {
    const master = requireNode(cluster.topology, await cluster.master()) as RedisNode;
    const partition = new Partition(cluster.ctx, master);
    await partition.begin();
    const replica = await connect({ ...dial(master), deadlineMs: 3_000 });
    await expect(replica.call("PSYNC", "?", -1)).rejects.toThrow(/NOAUTH/);
    await partition.end();
    await expect(replica.call("PING").finally(() => replica.close())).rejects.toThrow(/closed/);
    await expectNothingLeft(cluster);
  });

  it("leaves no Sentinel on a connection that it made while it was locked out", async () => {
    const master = requireNode(cluster.topology, await cluster.master()) as RedisNode;
    const inside = await connect({ ...dial(master), ...cluster.ctx.access, deadlineMs: 3_000 });
    onTestFinished(() => inside.close());
    const last = Number(await inside.call("CLIENT", "ID"));
    const lockedOut = async () =>
      clientsIn(await inside.call("CLIENT", "LIST")).filter(
        ({ id, name, cmd = "" }) => Number(id) > last && name === "" && /^(?:ping|info|publish)$/.test(cmd),
      );
    const partition = new Partition(cluster.ctx, master);
    await partition.begin();
    const hasKnocked = await until(async () => (await lockedOut()).length > 0, {
      deadlineMs: 10_000,
      everyMs: 20,
    });
    await partition.end();
    expect(hasKnocked).toBe(true);
    expect(await lockedOut()).toEqual([]);
    await expectNothingLeft(cluster);
  });

  it.each<ScenarioId>(["hang", "partition", "full-restart"])("heals what it has done (%s)", async (id) => {
    await cutShort(cluster, id);
    await expectNothingLeft(cluster);
  });

  it("touches nothing when the cluster is not whole", async () => {
    const master = await cluster.master();
    const [replica = ""] = cluster.redis().filter((node) => node !== master);
    await cluster.call(replica, "CONFIG", "SET", "replica-priority", "0");
    try {
      const pids = JSON.stringify((await cluster.runtime.inspect()).map((each) => each.pid));
      await expect(
        drill(cluster.ctx, { scenario: named("kill"), run: 0, confirmBy: 0 }, () => {}, never),
      ).rejects.toThrow(new RegExp(`nothing was touched\n.*${replica} may not be promoted`));
      expect(JSON.stringify((await cluster.runtime.inspect()).map((each) => each.pid))).toBe(pids);
    } finally {
      await cluster.call(replica, "CONFIG", "SET", "replica-priority", "100");
    }
  });

  it("writes nothing where it could push out a user's key", async () => {
    const master = await cluster.master();
    await cluster.call(master, "CONFIG", "SET", "maxmemory", "3mb");
    try {
      await expect(
        drill(cluster.ctx, { scenario: named("kill"), run: 0, confirmBy: 0 }, () => {}, never),
      ).rejects.toThrow(/would evict keys of others; nothing was written/);
    } finally {
      await cluster.call(master, "CONFIG", "SET", "maxmemory", "256mb");
    }
  });
});

describe("several drills", () => {
  it("go on after one that missed a threshold, skip what cannot be run, and are remembered", async () => {
    const skipped: string[] = [];
    // Clients write every 10 ms: nobody can keep to this.
    const slo = { writeGapMs: 1, lostWrites: 0 };
    const ctx = { ...cluster.ctx, topology: { ...cluster.ctx.topology, slo } };
    const suite = await runDrills(
      ctx,
      {
        scenarios: [named("replica-loss"), named("steward-loss")],
        runs: 2,
        place: { steward: false, smallDisk: false, throwAway: false },
        sandbox: false,
        confirmBy: 0,
      },
      {
        begins: () => {},
        skips: ({ id }, why) => skipped.push(`${id}: ${why}`),
        event: () => {},
        ends: () => {},
        fails: (_, why) => {
          throw new Error(why);
        },
      },
      never,
    );
    expect(suite.ok).toBe(false);
    expect(suite.scenarios.map(({ id, ok, runs }) => [id, ok, runs.length])).toEqual([
      ["replica-loss", false, 2],
      ["steward-loss", null, 0],
    ]);
    for (const { checks } of suite.scenarios[0]?.runs ?? [])
      expect(checks.filter((check) => check.ok === false).map((check) => check.id)).toEqual(["writeGap"]);
    expect(skipped).toEqual(["steward-loss: no steward runs that could be killed"]);
    expect(suite.scenarios[0]?.summary.writeGapMs).toMatchObject({ runs: 2 });
    const told = readHistory(cluster.runtime.paths.history).filter((event) => event.kind === "drill");
    expect(told.map((event) => event.by).slice(-2)).toEqual([
      "vedette drill replica-loss",
      "vedette drill replica-loss",
    ]);
    expect(told.at(-1)?.cause).toMatch(/^replica-loss: FAILED, 0 of \d+ acknowledged writes lost$/);
    expect(told.at(-1)?.durationsMs?.["writeGap"]).toBeGreaterThan(1);
  });
});
