import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeEach, describe, expect, it } from "vitest";
import { createBackup } from "../../../src/features/backup/create-backup.ts";
import { DirectoryBackupStore } from "../../../src/data/store/directory-store.ts";
import { runBenchmark } from "../../../src/features/drills/benchmark/benchmark.ts";
import { parseBenchmarkSettings } from "../../../src/features/drills/benchmark/benchmark-plan.ts";
import { previewFlush, flushAll } from "../../../src/features/lifecycle/flush-all.ts";
import { readHistoryFile } from "../../../src/state/history-file.ts";
import { toSentinelDebugArgs } from "../../../src/cluster/failover/sentinel-timing.ts";
import type { DrillRunResult } from "../../../src/features/drills/drill-results.ts";
import type { DrillSuiteResult } from "../../../src/features/drills/drill-suite.ts";
import { runDrill } from "../../../src/features/drills/run-drill.ts";
import { testReplication } from "../../../src/features/drills/test-replication.ts";
import { VedetteError } from "../../../src/base/errors.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { requireDrillScenario } from "../../support/fixtures/drill-helpers.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

/** All tests share one password-protected cluster, and each must leave it healthy. */
const secretsDir = mkdtempSync(join(tmpdir(), "vedette-secret-"));
const PASSWORD = "not-to-be-seen-in-any-process-list";
const shared = useSharedCluster(() => {
  const file = join(secretsDir, "password");
  writeFileSync(file, PASSWORD, { mode: 0o600 });
  const yaml = [
    `security: { auth: password, passwordFile: "${file}" }`,
    "redis: { port: BASE, config: { maxmemory: 256mb } }",
    "sentinel: { port: SENTINELS, downAfter: 2s, failoverTimeout: 2s, periods: { info: 500ms, publish: 300ms } }",
  ];
  return LiveCluster.createAndStart(`${yaml.join("\n")}\nprofile: cache\n`);
});
let cluster: LiveCluster;

afterAll(() => rmSync(secretsDir, { recursive: true, force: true }));

const neverAborted = new AbortController().signal;

/** Returns, for each node, the keys with the `vedette:` prefix and the number of other keys. */
async function listKeysPerNode(): Promise<{ vedetteKeys: string[]; userKeyCount: number }[]> {
  return Promise.all(
    cluster.listDataNodeIds().map(async (node) => {
      const keys = ((await cluster.call(node, "KEYS", "*")) as string[]).map(String);
      return {
        vedetteKeys: keys.filter((key) => key.startsWith("vedette:")),
        userKeyCount: keys.filter((key) => !key.startsWith("vedette:")).length,
      };
    }),
  );
}

async function expectOnlyUserKeys(userKeyCount: number): Promise<void> {
  const expected = cluster.listDataNodeIds().map(() => ({ vedetteKeys: [], userKeyCount }));
  const isExpected = async () => JSON.stringify(await listKeysPerNode()) === JSON.stringify(expected);
  await waitFor("the expected keys on each node", isExpected, {
    timeoutMs: 5_000,
    describeState: async () => ({ expected, actual: await listKeysPerNode() }),
  });
}

async function writeUserKeys(count: number): Promise<void> {
  const pairs = Array.from({ length: count }, (_, index) => [`user:${index}`, "value"]).flat();
  await cluster.call(await cluster.getMaster(), "MSET", ...pairs);
}

beforeEach(async () => {
  cluster = shared();
  await cluster.waitForConvergence();
  await writeUserKeys(10);
});

describe("test-replication", () => {
  it("finds the test key on every replica, reports the latency, and deletes the key", async () => {
    const test = await testReplication(cluster.ctx);
    expect(test).toMatchObject({ ok: true, deleted: true, wait: { requested: 3, acknowledged: 3 } });
    expect(test.replicas.map((read) => read.node).toSorted()).toEqual(
      cluster
        .listDataNodeIds()
        .filter((node) => node !== test.master)
        .toSorted(),
    );
    for (const read of test.replicas) expect(read.ms).toBeGreaterThan(0);
    await expectOnlyUserKeys(10);
  });

  it("reports which replica did not receive the write", async () => {
    const master = await cluster.getMaster();
    const [dead = "", ...others] = cluster.listDataNodeIds().filter((node) => node !== master);
    await cluster.kill(dead);
    await cluster.waitFor("the master has two connected replicas", (snapshot) =>
      snapshot.nodes.some((node) => node.connectedReplicas === 2),
    );
    const test = await testReplication(cluster.ctx);
    await cluster.start(dead);
    expect(test).toMatchObject({ ok: false, deleted: true, wait: { requested: 2, acknowledged: 2 } });
    expect(test.replicas.find((read) => read.node === dead)).toMatchObject({ ok: false, ms: null });
    expect(test.replicas.find((read) => read.node === dead)?.reason).toMatch(/refused/);
    expect(
      test.replicas
        .filter((read) => read.ok)
        .map((read) => read.node)
        .toSorted(),
    ).toEqual(others.toSorted());
  });

  it("refuses to write if the test key could evict another key", async () => {
    const master = await cluster.getMaster();
    // The clients' share of 1 MB is too small even for the Sentinels, so Redis would close every new connection.
    const clientLimit = (await cluster.call(master, "CONFIG", "GET", "maxmemory-clients")) as string[];
    await cluster.call(master, "CONFIG", "SET", "maxmemory-clients", "0", "maxmemory", "1mb");
    try {
      await expect(testReplication(cluster.ctx)).rejects.toThrow(
        /would evict the application's keys; nothing was written/,
      );
    } finally {
      await cluster.call(master, "CONFIG", "SET", "maxmemory", "256mb", ...clientLimit);
    }
  });
});

describe("test-failover", () => {
  const runTest = () => runVedetteInProcess(cluster.dir, "test-failover", "--yes", "--json");

  it("runs the drill that kills the master, and cleans up", async () => {
    const master = await cluster.getMaster();
    const { code, out, err } = await runTest();
    expect(code, out + err).toBe(0);
    const [scenario] = (JSON.parse(out) as DrillSuiteResult).scenarios;
    expect(scenario).toMatchObject({ id: "kill", ok: true, runs: [{ before: { master }, missing: [] }] });
    const { detectedMs, agreedMs, electedMs, promotedMs, reconfiguredMs, rejoinedMs } =
      scenario!.runs[0]!.timings;
    const inOrder = [detectedMs, agreedMs, electedMs, promotedMs, reconfiguredMs, rejoinedMs].map(Number);
    expect(inOrder).toEqual(inOrder.toSorted((a, b) => a - b));
    expect(detectedMs).toBeGreaterThan(0);

    const snapshot = await cluster.waitForConvergence();
    expect(snapshot.nodes.find((node) => node.node === master)?.role).toBe("replica");
    expect(snapshot.operation).toBeNull();
    expect(snapshot.nodes.every((node) => node.shouldRun)).toBe(true);
    expect(existsSync(cluster.runtime.paths.hold(master))).toBe(false);
    await expectOnlyUserKeys(10);
    expect(readHistoryFile(cluster.runtime.paths.history).at(-1)).toMatchObject({
      kind: "drill",
      from: master,
      to: snapshot.master?.node,
    });
    await expectPeriodsRestored();
  });

  it("changes nothing if no replica can be promoted", async () => {
    const master = await cluster.getMaster();
    const listPids = async () => (await cluster.runtime.nodes.inspect()).map((each) => each.pid);
    const pids = await listPids();
    const replicas = cluster.listDataNodeIds().filter((node) => node !== master);
    for (const node of replicas) await cluster.call(node, "CONFIG", "SET", "replica-priority", "0");
    try {
      const { code, out, err } = await runTest();
      expect(code).toBe(1);
      expect(out + err).toContain("is not eligible for promotion");
      expect(await listPids()).toEqual(pids);
    } finally {
      for (const node of replicas) await cluster.call(node, "CONFIG", "SET", "replica-priority", "100");
    }
  });

  it("reports a failure and restarts the old master if no failover occurs", async () => {
    const master = await cluster.getMaster();
    const setDownAfter = async (ms: string) => {
      for (const sentinel of cluster.listSentinelIds()) {
        await cluster.call(sentinel, "SENTINEL", "SET", cluster.topology.name, "down-after-milliseconds", ms);
      }
    };
    await setDownAfter("600000");
    let test: DrillRunResult;
    try {
      // Shorten the wait for the failover, which is derived from the topology's failover timeout.
      const { topology } = cluster.ctx;
      const sentinel = { ...topology.sentinel, failoverTimeoutMs: 500 };
      const ctx = { ...cluster.ctx, topology: { ...topology, sentinel } };
      const request = { scenario: requireDrillScenario("kill"), run: 0, requiredReplicas: 0 };
      test = await runDrill(ctx, request, () => {}, neverAborted);
    } finally {
      await setDownAfter(String(cluster.topology.sentinel.downAfterMs));
    }
    expect(test).toMatchObject({
      ok: false,
      before: { master },
      after: { master },
      timings: { electedMs: null, switchedMs: null },
    });
    expect(await cluster.getMaster()).toBe(master);
    await expectOnlyUserKeys(10);
  });
});

/**
 * Asserts that the Sentinel timer periods, which a drill shortens, are back at their configured
 * values.
 */
async function expectPeriodsRestored(): Promise<void> {
  const expected = toSentinelDebugArgs(cluster.topology.sentinel.periods);
  for (const sentinel of cluster.listSentinelIds()) {
    const current = ((await cluster.call(sentinel, "SENTINEL", "DEBUG")) as unknown[]).map((word) =>
      String(word).toLowerCase(),
    );
    const actual = expected.map((word, index) =>
      index % 2 === 0 ? word : current[current.indexOf(expected[index - 1] ?? "") + 1],
    );
    expect(actual).toEqual(expected);
  }
}

describe("benchmark", () => {
  const smallRun = { requests: "2000", clients: "5" };

  it("measures the master and the replicas, and leaves no keys or ACL users behind", async () => {
    const tests = "set,get,incr,lpush,rpush,hset,sadd,ping";
    const result = await runBenchmark(
      cluster.ctx,
      parseBenchmarkSettings({ ...smallRun, tests, replicas: true }),
      neverAborted,
    );
    const getResultsForRole = (role: string) => result.results.filter((each) => each.role === role);
    expect(getResultsForRole("master").map((each) => each.test)).toEqual(tests.split(","));
    expect(getResultsForRole("replica").map((each) => each.test)).toEqual(["get", "get", "get"]);
    expect(result.results.every((each) => each.requestsPerSecond > 100 && (each.maxMs ?? 0) > 0)).toBe(true);
    expect(result.deletedKeys).toBeGreaterThan(2_000);
    await expectOnlyUserKeys(10);
    for (const node of cluster.listDataNodeIds())
      expect(await cluster.call(node, "ACL", "USERS")).toEqual(["default"]);
  });

  it("keeps the password out of the process arguments, and cleans up if interrupted", async () => {
    const controller = new AbortController();
    const settings = parseBenchmarkSettings({ requests: "10000000", clients: "2", tests: "set" });
    const running = runBenchmark(cluster.ctx, settings, controller.signal);
    const rejection = expect(running).rejects.toThrow("enough");
    const master = await cluster.getMaster();
    const hasWrittenKeys = async () =>
      ((await cluster.call(master, "KEYS", "vedette:bench:*")) as unknown[]).length > 500;
    await waitFor("the benchmark to write 500 keys", hasWrittenKeys, {
      timeoutMs: 10_000,
      describeState: () => cluster.call(master, "DBSIZE"),
    });
    const commandLines = getBenchmarkCommandLines();
    expect(commandLines).toContain("redis-benchmark");
    expect(commandLines).not.toContain(PASSWORD);
    controller.abort(new VedetteError("enough"));
    await rejection;
    expect(getBenchmarkCommandLines()).toBe("");
    await expectOnlyUserKeys(10);
    for (const node of cluster.listDataNodeIds())
      expect(await cluster.call(node, "ACL", "USERS")).toEqual(["default"]);
  });

  it("refuses a run that could evict keys, and reports the memory sizes", async () => {
    const large = parseBenchmarkSettings({ requests: "200000", dataSize: "1000", tests: "lpush" });
    await expect(runBenchmark(cluster.ctx, large, neverAborted)).rejects.toThrow(
      /the test data needs up to \d{3} MiB, but .* of maxmemory 256 MiB is already in use, so allkeys-lru would evict the application's keys/,
    );
    await expectOnlyUserKeys(10);
  });

  it("refuses to run while another benchmark is running", async () => {
    const lock = await cluster.runtime.store.acquireLock("benchmark");
    try {
      await expect(runBenchmark(cluster.ctx, parseBenchmarkSettings(smallRun), neverAborted)).rejects.toThrow(
        /another benchmark task .* is in progress/,
      );
    } finally {
      await lock.release();
    }
  });
});

/** Returns the argv of every process on the host. */
function listProcessArgv(): string[][] {
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  return pids.flatMap((pid) => {
    try {
      return [readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0")];
    } catch {
      return []; // the process has exited in the meantime
    }
  });
}

/** Returns the command lines of the `redis-benchmark` processes that target this cluster, one per line. */
function getBenchmarkCommandLines(): string {
  const ports = cluster.topology.redis.nodes.map((node) => String(node.port));
  return listProcessArgv()
    .filter((argv) => argv[0]?.endsWith("redis-benchmark") && argv.some((word) => ports.includes(word)))
    .map((argv) => argv.join(" "))
    .join("\n");
}

it("backup authenticates with the password", async () => {
  const store = new DirectoryBackupStore(cluster.topology.backup.dir);
  const manifest = await createBackup(cluster.ctx, { store, from: null, full: false }, neverAborted);
  expect(manifest.verified).toMatchObject({ ok: true, keys: { db0: 10 } });
});

describe("flush-all", () => {
  it("empties every database on every node through the master", async () => {
    const master = await cluster.getMaster();
    await cluster.call(master, "EVAL", "redis.call('SELECT', 3) redis.call('SET', 'user:x', 1)", "0");
    const preview = await previewFlush(cluster.ctx);
    expect(preview).toEqual({ master, keys: { db0: 10, db3: 1 } });
    const flush = await flushAll(cluster.ctx, master);
    expect(flush.deleted).toEqual({ db0: 10, db3: 1 });
    expect(flush.replicas.map((replica) => replica.empty)).toEqual([true, true, true]);
    for (const { keys } of (await cluster.observe()).nodes) expect(keys).toEqual({});
    expect(readHistoryFile(cluster.runtime.paths.history).at(-1)).toMatchObject({
      kind: "flush",
      node: master,
    });
    expect((await previewFlush(cluster.ctx)).keys).toEqual({});
  });

  it("deletes nothing if the master has changed since the confirmation", async () => {
    const master = await cluster.getMaster();
    const other = cluster.listDataNodeIds().find((node) => node !== master) ?? "";
    await expect(flushAll(cluster.ctx, other)).rejects.toThrow(/nothing was deleted/);
    await expectOnlyUserKeys(10);
  });
});
