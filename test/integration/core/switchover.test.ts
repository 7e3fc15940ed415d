import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Redis } from "ioredis";
import { afterEach, describe, expect, it } from "vitest";
import { pollUntil, systemClock, type Clock } from "../../../src/base/clock.ts";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import { readHistoryFile } from "../../../src/state/history-file.ts";
import { VedetteError } from "../../../src/base/errors.ts";
import { withNodeConnection } from "../../../src/engine/context.ts";
import type { RedisConnection } from "../../../src/redis/connection.ts";
import { RedisError } from "../../../src/redis/redis-error.ts";
import { concludeSwitchover } from "../../../src/features/failover/switchover/conclude-switchover.ts";
import { SWITCHOVER_FENCE } from "../../../src/features/failover/switchover/switchover-record.ts";
import { SWITCHOVER_RECORD } from "../../../src/state/switchover-record.ts";
import { switchover } from "../../../src/features/failover/switchover/switchover.ts";
import { createClientOptions } from "../../../src/client/connector/sentinel-connector.ts";
import type { NodeId } from "../../../src/config/topology.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML, NO_AUTH_YAML } from "../../support/live-cluster.ts";
import { WriteProber } from "../../support/load/write-prober.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";
import { overrideRuntimePart } from "../../support/fakes/fake-runtime.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let cluster: LiveCluster;
const writers: TrackingWriter[] = [];
afterEach(async () => {
  await Promise.all(writers.splice(0).map((writer) => writer.stop()));
  await cluster.destroy();
});

const neverAborted = new AbortController().signal;

/**
 * Uses a short Sentinel hello period, so that the cooldown between two switchovers is only about a second.
 */
const FAST_HELLO_YAML =
  "sentinel: { port: SENTINELS, downAfter: 20s, failoverTimeout: 5s, periods: { info: 500ms, publish: 300ms } }\n";

async function startTestCluster(): Promise<void> {
  cluster = await LiveCluster.createAndStart(FAST_HELLO_YAML);
}

async function startWriters(count: number, keyPrefix = ""): Promise<TrackingWriter[]> {
  const newWriters = Array.from({ length: count }, (_, i) =>
    new TrackingWriter(cluster, `${keyPrefix}w${i}:`).start(),
  );
  writers.push(...newWriters);
  await Promise.all(newWriters.map((writer) => writer.waitForWrite()));
  return newWriters;
}

async function getSetting(node: NodeId, name: string): Promise<string> {
  return String(((await cluster.call(node, "CONFIG", "GET", name)) as string[])[1]);
}

/**
 * Returns the settings that a switchover changes, for each Redis node: the effective values and those in
 * `redis.conf`, which a restart would load.
 */
async function getSwitchoverSettings(): Promise<Record<string, unknown>> {
  const all = await Promise.all(
    cluster.listDataNodeIds().map(async (node) => {
      const conf = readFileSync(join(cluster.runtime.paths.redis(node), "redis.conf"), "utf8");
      const getSavedValue = (name: string) => new RegExp(`^${name} (\\S+)`, "m").exec(conf)?.[1] ?? "default";
      return [
        node,
        {
          priority: await getSetting(node, "replica-priority"),
          minReplicas: await getSetting(node, "min-replicas-to-write"),
          onDisk: [getSavedValue("replica-priority"), getSavedValue("min-replicas-to-write")],
        },
      ] as const;
    }),
  );
  return Object.fromEntries(all);
}

/**
 * Writes continuously until aborted, switching to the new master as soon as it is promoted. Returns the error
 * messages of the rejected writes.
 */
async function writeContinuously(key: string, signal: AbortSignal): Promise<string[]> {
  const sentinels = cluster.topology.sentinel.nodes.map(({ host, port }) => ({ host, port }));
  const client = new Redis(
    createClientOptions({ sentinels, name: cluster.topology.name }, cluster.ctx.getAccess("application")),
  );
  client.on("error", () => {}); // a closed connection is not a rejected write
  const rejections: string[] = [];
  while (!signal.aborted) await client.set(key, "1").catch((error: Error) => rejections.push(error.message));
  client.disconnect();
  return rejections;
}

/** Waits until the cluster is stable and the cooldown after the last switchover or failover has passed. */
async function waitForCooldown(): Promise<void> {
  await cluster.waitForConvergence();
  const last = readHistoryFile(cluster.runtime.paths.history).findLast(
    ({ kind }) => kind === "switchover" || kind === "failover",
  );
  const cooldownEndsAt = (last?.time ?? 0) + 4 * cluster.topology.sentinel.periods.publish;
  await waitFor("the switchover cooldown to end", async () => Date.now() > cooldownEndsAt, {
    timeoutMs: 20_000,
  });
}

/** Returns the first unfinished step if `record` is an operation's journal. */
function getNextStep(record: unknown): string | undefined {
  const journal = record as { steps?: { do: string; done: boolean }[] } | null;
  return journal?.steps?.find(({ done }) => !done)?.do;
}

describe("switchover", () => {
  it("promotes each node in turn under four writers without losing an acknowledged write", async () => {
    await startTestCluster();
    const before = await getSwitchoverSettings();
    const activeWriters = await startWriters(4);
    for (const to of ["redis-slave-1", "redis-slave-2", "redis-master"]) {
      await waitForCooldown();
      const from = await cluster.getMaster();
      const prober = new WriteProber(cluster).start();
      const result = await switchover(cluster.ctx, { to, reason: "practice" }, neverAborted);
      await Promise.all(activeWriters.map((writer) => writer.waitForWrite()));
      await prober.stop();
      expect(result).toMatchObject({ from, to, promoted: to, lost: 0, reason: "practice" });
      expect(result.epoch).toBe((result.epochBefore ?? 0) + 1);
      expect(await cluster.getMaster()).toBe(to);
      expect(prober.findStaleMasters()).toEqual([]);
      const event = readHistoryFile(cluster.runtime.paths.history).findLast(
        ({ kind }) => kind === "switchover",
      );
      expect(event).toMatchObject({ from, to, epoch: result.epoch, by: "vedette switchover" });
      expect(event?.cause).toContain("practice");
    }
    await Promise.all(activeWriters.map((writer) => writer.stop()));
    for (const writer of activeWriters) expect(await writer.findLostWrites(true)).toEqual([]);
    await cluster.waitForConvergence();
    expect(await cluster.countMasterChanges()).toBe(3);
    expect(await getSwitchoverSettings()).toEqual({ ...before });
  });

  it("does not claim a lossless move if Sentinel promotes another replica than the candidate", async () => {
    await startTestCluster();
    // Selects the standard method on Valkey 9 too. The coordinated one waits for whichever replica Sentinel selects.
    await cluster.call("redis-master", "ACL", "SETUSER", "default", "-failover");
    const { store } = cluster.runtime;
    let isWithdrawn = false;
    const runtime = overrideRuntimePart(cluster.runtime, "store", {
      async write(record, value) {
        await store.write(record, value);
        if (isWithdrawn || !(await store.read(SWITCHOVER_RECORD))?.requestedSentinel) return;
        isWithdrawn = true;
        await cluster.call("redis-slave-1", "CONFIG", "SET", "replica-priority", "200");
        await cluster.waitFor("the Sentinels know the priority", ({ sentinels }) =>
          sentinels.every(({ replicas }) => replicas.some(({ priority }) => priority === 200)),
        );
      },
    });
    const result = await switchover(
      { ...cluster.ctx, runtime },
      { to: "redis-slave-1", reason: null },
      neverAborted,
    );
    expect(result).toMatchObject({ promoted: "redis-slave-2", lost: null });
  });

  it("promotes an eligible replica when no target is given, and records one event even with a supervisor running", async () => {
    // The second switchover must start within the cooldown, which is four hello periods.
    const yaml = FAST_HELLO_YAML.replace("publish: 300ms", "publish: 750ms");
    cluster = await LiveCluster.createAndStart(yaml, { supervisor: true });
    const from = await cluster.getMaster();
    const result = await switchover(cluster.ctx, { to: null, reason: null }, neverAborted);
    expect(result.promoted).not.toBe(from);
    await cluster.waitForConvergence();
    const hasRecordedNewMaster = async () =>
      (await cluster.runtime.nodeRecords.read()).positions?.master === result.promoted;
    await waitFor("the supervisor to record the new master", hasRecordedNewMaster, {
      timeoutMs: 15_000,
      describeState: () => cluster.runtime.nodeRecords.read(),
    });
    const masterChanges = readHistoryFile(cluster.runtime.paths.history).filter(({ kind }) =>
      ["failover", "switchover"].includes(kind),
    );
    expect(masterChanges).toHaveLength(1);
    // Simulate a switchover that has just happened.
    const { promoted } = result;
    const event = { kind: "switchover", from, to: promoted, cause: "practice", by: "vedette" } as const;
    await cluster.runtime.store.appendEvent({ time: Date.now(), ...event });
    const again = await runVedetteInProcess(cluster.dir, "switchover", "--yes");
    expect(again, again.err).toMatchObject({
      code: 0,
      err: expect.stringContaining("the master changed recently"),
    });
  });

  it("causes no NOREPLICAS errors with a foreign replica attached or before the new master has replicas", async () => {
    cluster = await LiveCluster.createAndStart(`${FAST_HELLO_YAML}durability: fenced\n${NO_AUTH_YAML}`, {
      supervisor: true,
    });
    const from = await cluster.getMaster();
    const port = cluster.topology.redis.nodes.find(({ id }) => id === from)?.port;
    const foreignReplica = spawn("redis-cli", ["-p", `${port}`, "--replica"], { stdio: "ignore" });
    const exited = new Promise((resolve) => foreignReplica.once("exit", resolve));
    await cluster.call(from, "CONFIG", "SET", "min-replicas-max-lag", "2");
    // Wait until the foreign replica exceeds `min-replicas-max-lag`. Until then the master counts it like any
    // other replica, and so must the switchover.
    const isLagging = async () =>
      /port=0,state=online,offset=0,lag=([3-9]|\d\d)/.test(
        String(await cluster.call(from, "INFO", "replication")),
      );
    await waitFor("the foreign replica to lag by 3 s", isLagging, {
      timeoutMs: 15_000,
      describeState: () => cluster.call(from, "INFO", "replication"),
    });
    await cluster.waitFor("the Sentinels have discovered the foreign replica", ({ sentinels }) =>
      sentinels.every(({ replicas }) => replicas.some((each) => each.port === 0)),
    );
    const stopClients = new AbortController();
    const clients = Array.from({ length: 5 }, (_, i) => writeContinuously(`c:${i}`, stopClients.signal));
    const { lost, promoted } = await switchover(cluster.ctx, { to: null, reason: null }, neverAborted);
    expect(lost).toBe(0);
    stopClients.abort();
    expect(await Promise.all(clients)).toEqual(clients.map(() => []));
    expect(await getSetting(promoted, "min-replicas-to-write")).toBe("1");
    foreignReplica.kill();
    await exited;
    const found = evaluateFindings(cluster.topology, await cluster.waitForConvergence());
    expect(found.filter(({ severity }) => severity !== "info")).toEqual([]);
    expect(found).toContainEqual(expect.objectContaining({ code: "FOREIGN_REPLICA", severity: "info" }));
  });

  it("is refused with a reason and changes nothing if a precondition fails", async () => {
    await startTestCluster();
    const getRefusalMessage = (to: NodeId | null, expectation?: { master: NodeId; epoch: number }) =>
      switchover(
        cluster.ctx,
        { to, reason: null, ...(expectation && { expect: expectation }) },
        neverAborted,
      ).then(
        () => "done",
        (error: Error) => error.message,
      );
    const before = await getSwitchoverSettings();
    expect(await getRefusalMessage("redis-master")).toContain("redis-master is already the master");
    expect(await getRefusalMessage("redis-slave-9")).toContain("no node named redis-slave-9");
    expect(await getRefusalMessage("redis-sentinel-1")).toContain("is a Sentinel");
    expect(await getRefusalMessage(null, { master: "redis-slave-1", epoch: 0 })).toMatch(
      /the master changed from redis-slave-1 .*; nothing was changed/,
    );
    await cluster.kill("redis-slave-2");
    expect(await getRefusalMessage("redis-slave-2")).toContain("redis-slave-2 is down");
    await cluster.call("redis-slave-1", "CONFIG", "SET", "replica-priority", "0");
    expect(await getRefusalMessage("redis-slave-1")).toContain("is not eligible for promotion");
    await cluster.call("redis-slave-1", "CONFIG", "SET", "replica-priority", "100");
    await cluster.start("redis-slave-2");
    await cluster.waitForConvergence();
    expect(await getSwitchoverSettings()).toEqual(before);
    await cluster.kill("redis-sentinel-1", "redis-sentinel-2");
    expect(await getRefusalMessage("redis-slave-1")).toMatch(
      /no master is reported by a majority|Sentinels are reachable/,
    );
    expect(await cluster.runtime.store.read(SWITCHOVER_RECORD)).toBeNull();
  });
});

describe("failed switchover", () => {
  it("rolls back all changes if the candidate does not catch up", async () => {
    await startTestCluster();
    // Selects the standard method on Valkey 9 too. coordinated-switchover.test.ts covers the other one.
    await cluster.call("redis-master", "ACL", "SETUSER", "default", "-failover");
    const before = await getSwitchoverSettings();
    const [writer] = await startWriters(1);
    // Freeze the candidate at the last moment, after all earlier observations have found it healthy.
    let hung = false;
    const runtime = overrideRuntimePart(cluster.runtime, "holds", {
      set: async (...args) => {
        await cluster.runtime.holds.set(...args);
        await cluster.runtime.control.injectFault("redis-slave-1", "hang");
        hung = true;
      },
    });
    const pending = switchover(
      { ...cluster.ctx, runtime },
      { to: "redis-slave-1", reason: null },
      neverAborted,
    );
    // The candidate's settings can be restored only when it responds again. Writes must resume before that.
    const failed = expect(pending).rejects.toThrow(/redis-slave-1/);
    await waitFor("the candidate to be frozen", async () => hung, { timeoutMs: 20_000 });
    // Writes are blocked once the fence is set, and resume when it is removed.
    const isFenceSet = async () => (await getSetting("redis-master", "min-replicas-to-write")) !== "0";
    // allow-poll: a missing fence is a failed safety assertion, which the seeded defect `switchover-unfenced` expects
    expect(await pollUntil(isFenceSet, { timeoutMs: 20_000, intervalMs: 5 })).toBe(true);
    const isFenceRemoved = async () => (await getSetting("redis-master", "min-replicas-to-write")) === "0";
    await waitFor("the switchover to lift the fence", isFenceRemoved, {
      timeoutMs: 30_000,
      describeState: () => getSetting("redis-master", "min-replicas-to-write"),
    });
    await writer?.waitForWrite();
    await cluster.runtime.control.injectFault("redis-slave-1", "continue");
    await failed;
    await cluster.waitForConvergence();
    expect((await cluster.runtime.store.read(SWITCHOVER_RECORD))?.state).toBe("undone");
    expect(await cluster.getMaster()).toBe("redis-master");
    expect((await cluster.observe()).epoch).toBe(0);
    expect(await getSwitchoverSettings()).toEqual(before);
    await writer?.stop();
    expect(await writer?.findLostWrites(true)).toEqual([]);
  });

  it("does not promote a candidate that responds but lacks an acknowledged write", async () => {
    cluster = await LiveCluster.createAndStart(ONE_SENTINEL_YAML);
    await cluster.call("redis-master", "ACL", "SETUSER", "default", "-failover"); // see the previous test
    // A write pause keeps the candidate from applying the replication stream, after the preconditions have passed.
    const runtime = overrideRuntimePart(cluster.runtime, "holds", {
      set: async (...args) => {
        await cluster.runtime.holds.set(...args);
        await cluster.call("redis-slave-1", "CLIENT", "PAUSE", "240000", "WRITE");
        await cluster.call("redis-master", "SET", "acknowledged", "1");
      },
    });
    await expect(
      switchover({ ...cluster.ctx, runtime }, { to: "redis-slave-1", reason: null }, neverAborted),
    ).rejects.toThrow("did not reach the master's replication offset");
    await cluster.call("redis-slave-1", "CLIENT", "UNPAUSE");
    expect(await cluster.waitForConvergence()).toMatchObject({ master: { node: "redis-master" }, epoch: 0 });
    expect(await cluster.call("redis-master", "GET", "acknowledged")).toBe("1");
  });

  it("waits for a Sentinel that is reconnecting to the candidate", async () => {
    await startTestCluster();
    const to = "redis-slave-1";
    const { store } = cluster.runtime;
    let killCount = 0;
    // A Sentinel reconnects at once after the first kill, and only a ping period later after the second.
    const killSubscribers = async () => {
      killCount += Number(await cluster.call(to, "CLIENT", "KILL", "TYPE", "pubsub"));
      return killCount > cluster.listSentinelIds().length;
    };
    const write: typeof store.write = async (record, value, options) => {
      await store.write(record, value, options);
      if (killCount === 0 && getNextStep(value) === "move-master")
        await waitFor("a Sentinel to be disconnected twice", killSubscribers, {
          timeoutMs: 20_000,
          intervalMs: 5,
          describeState: () => ({ killCount }),
        });
    };
    const runtime = overrideRuntimePart(cluster.runtime, "store", { write });
    const result = await switchover({ ...cluster.ctx, runtime }, { to, reason: null }, neverAborted);
    expect(killCount).toBeGreaterThan(0);
    expect(result).toMatchObject({ promoted: to, lost: 0 });
  });

  it.for([
    ["redis-slave-1", "200"],
    ["redis-slave-2", "1"],
  ] as const)("keeps the master if the priority of %s has become %s", async ([node, priority]) => {
    cluster = await LiveCluster.createAndStart(ONE_SENTINEL_YAML);
    const { store } = cluster.runtime;
    const write: typeof store.write = async (record, value, options) => {
      await store.write(record, value, options);
      if (getNextStep(value) === "move-master")
        await cluster.call(node, "CONFIG", "SET", "replica-priority", priority);
    };
    const runtime = overrideRuntimePart(cluster.runtime, "store", { write });
    await expect(
      switchover({ ...cluster.ctx, runtime }, { to: "redis-slave-1", reason: null }, neverAborted),
    ).rejects.toThrow(`the replica-priority of ${node} has changed`);
    expect(await cluster.call("redis-master", "SET", "key", "value")).toBe("OK");
  });

  it("accepts writes during every write to the store, however slow", async () => {
    cluster = await LiveCluster.createAndStart(ONE_SENTINEL_YAML);
    const { store } = cluster.runtime;
    const pausedDuring: string[] = [];
    const write: typeof store.write = async (record, value, options) => {
      // A paused write is blocked, and so is this command, which changes nothing.
      const probe = (redis: RedisConnection) => redis.callWithTimeout(1_000, "DEL", "probe");
      await withNodeConnection(cluster.ctx, "redis-master", probe).catch((error: unknown) => {
        if (error instanceof RedisError && error.kind === "timeout") pausedDuring.push(JSON.stringify(value));
      });
      await store.write(record, value, options);
    };
    const runtime = overrideRuntimePart(cluster.runtime, "store", { write });
    const pending = switchover(
      { ...cluster.ctx, runtime },
      { to: "redis-slave-1", reason: null },
      neverAborted,
    );
    expect(
      await pending.then(
        ({ lost }) => ({ lost, pausedDuring }),
        () => ({ pausedDuring }),
      ),
    ).toEqual({ lost: 0, pausedDuring: [] });
  });

  it.for([
    [
      "before the request",
      "requestedSentinel",
      "redis-master",
      /rolled back and redis-master is still master/,
    ],
    ["after the move", "moved", "redis-slave-1", /has moved the master/],
  ] as const)(
    "restores the settings and reports the outcome if the store fails %s",
    async ([, field, master, message]) => {
      await startTestCluster();
      const before = await getSwitchoverSettings();
      const { store } = cluster.runtime;
      let hasFailed = false;
      // As on plain hosts, the failed write takes effect on this host.
      const write: typeof store.write = async (record, value, options) => {
        await store.write(record, value, options);
        hasFailed ||= (await store.read(SWITCHOVER_RECORD))?.[field] != null;
        if (hasFailed && record.name === SWITCHOVER_RECORD.name)
          throw new VedetteError("the disk of host c is full");
      };
      const runtime = overrideRuntimePart(cluster.runtime, "store", { write });
      await expect(
        switchover({ ...cluster.ctx, runtime }, { to: "redis-slave-1", reason: null }, neverAborted),
      ).rejects.toThrow(message);
      expect(await getSwitchoverSettings()).toEqual(before);
      expect(await cluster.call(master, "SET", "key", "1")).toBe("OK");
    },
  );

  it("keeps newer settings and ends no write pause when it concludes an old record twice", async () => {
    cluster = await LiveCluster.createAndStart(ONE_SENTINEL_YAML);
    await cluster.runtime.store.write(SWITCHOVER_RECORD, {
      from: "redis-master",
      to: "redis-slave-1",
      epoch: 0,
      reason: null,
      startedAt: Date.now() - 86_400_000,
      state: "running",
      requestedSentinel: null,
      changed: [
        { node: "redis-slave-1", name: "replica-priority", previous: "100", temporary: ["1"] },
        {
          node: "redis-master",
          name: "min-replicas-to-write",
          previous: "0",
          temporary: ["1", SWITCHOVER_FENCE],
        },
      ],
      moved: null,
    });
    await cluster.call("redis-slave-1", "CONFIG", "SET", "replica-priority", "0");
    await cluster.call("redis-master", "CONFIG", "SET", "min-replicas-to-write", "1000");
    await Promise.all([concludeSwitchover(cluster.ctx), concludeSwitchover(cluster.ctx)]);
    expect((await cluster.runtime.store.read(SWITCHOVER_RECORD))?.state).toBe("undone");
    expect(await getSetting("redis-slave-1", "replica-priority")).toBe("0");
    expect(await getSetting("redis-master", "min-replicas-to-write")).toBe("1000");
    expect(await cluster.call("redis-master", "INFO", "commandstats")).not.toContain("client|unpause");
  });

  it("requests no failover if the process is frozen past the write pause just before the request", async () => {
    cluster = await LiveCluster.createAndStart(ONE_SENTINEL_YAML);
    let frozenMs = 0;
    const clock: Clock = {
      ...systemClock,
      monotonic: () => systemClock.monotonic() + frozenMs,
      // Detect the sleep that precedes the fence: it is the only one here with its own abort signal.
      sleep: (ms, signal) => {
        if (signal !== undefined && signal !== neverAborted) frozenMs = 60_000;
        return systemClock.sleep(ms, signal);
      },
    };
    const pending = switchover(
      { ...cluster.ctx, clock },
      { to: "redis-slave-1", reason: null },
      neverAborted,
    );
    await expect(pending).rejects.toThrow("not enough time remains in the write pause");
    expect(await cluster.waitForConvergence()).toMatchObject({ master: { node: "redis-master" }, epoch: 0 });
  });

  it("rolls back all changes if it is interrupted before the failover request", async () => {
    await startTestCluster();
    const before = await getSwitchoverSettings();
    const controller = new AbortController();
    const pending = switchover(cluster.ctx, { to: "redis-slave-1", reason: null }, controller.signal);
    const rejected = expect(pending).rejects.toThrow(/enough; the switchover was rolled back/);
    await waitFor(
      "the switchover to change a setting",
      async () => ((await cluster.runtime.store.read(SWITCHOVER_RECORD))?.changed.length ?? 0) > 0,
      {
        timeoutMs: 10_000,
        intervalMs: 1,
        describeState: () => cluster.runtime.store.read(SWITCHOVER_RECORD),
      },
    );
    controller.abort(new Error("enough"));
    await rejected;
    await cluster.waitForConvergence();
    expect(await cluster.getMaster()).toBe("redis-master");
    expect(await getSwitchoverSettings()).toEqual(before);
  });
});

it("succeeds while another replica is down", async () => {
  await startTestCluster();
  await cluster.kill("redis-slave-2");
  const { code, err } = await runVedetteInProcess(cluster.dir, "switchover", "--yes");
  expect(code, err).toBe(0);
});

describe("switchover killed with SIGKILL", () => {
  const readRecord = () => cluster.runtime.store.read(SWITCHOVER_RECORD);

  it("does not keep the supervisor from restarting a node while the candidate hangs", async () => {
    await startTestCluster();
    const { store, control, supervisor } = cluster.runtime;
    await store.write(SWITCHOVER_RECORD, {
      from: "redis-master",
      to: "redis-slave-1",
      epoch: 0,
      reason: null,
      startedAt: Date.now(),
      state: "running",
      requestedSentinel: null,
      changed: [{ node: "redis-slave-1", name: "replica-priority", previous: "100", temporary: ["1"] }],
      moved: null,
    });
    await control.injectFault("redis-slave-1", "hang");
    await cluster.kill("redis-slave-2");
    await supervisor.start();
    await cluster.waitFor("the killed replica is in sync again", ({ nodes }) =>
      nodes.some(({ node, link }) => node === "redis-slave-2" && link === "up"),
    );
    expect((await readRecord())?.state).toBe("running");
    await control.injectFault("redis-slave-1", "continue");
    await expect.poll(readRecord, { timeout: 30_000 }).toMatchObject({ state: "undone" });
  });
});
