import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterEach, describe, expect, it, onTestFinished } from "vitest";
import { coreStepExecutors } from "../../../src/engine/step-executors.ts";
import { readText } from "../../../src/state/state-files.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import {
  reserveTestPorts,
  LiveCluster,
  LONG_DOWN_AFTER_YAML,
  NO_AUTH_YAML,
} from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

/** A minimal cluster, for tests that do not depend on which node is the master. */
const MINIMAL_CLUSTER =
  "redis: { port: BASE, replicas: 1 }\nsentinel: { port: SENTINELS, count: 1, downAfter: 20s }\n";

const MASTER = "redis-master";
const NO_PERSISTENCE = 'config: { appendonly: no, save: "" }';

let cluster: LiveCluster;
afterEach(() => cluster.destroy());

function editConfig(change: (text: string) => string): void {
  const file = join(cluster.dir, "vedette.yaml");
  writeFileSync(file, change(readFileSync(file, "utf8")));
}

const getDataPath = (name: string) => join(cluster.topology.redis.nodes[0].dataDir, name);
const persistMaster = () =>
  coreStepExecutors["persist-data"](cluster.ctx, { do: "persist-data", node: MASTER });
const stopMaster = (timeoutMs = 30_000) =>
  coreStepExecutors.stop(cluster.ctx, { do: "stop", node: MASTER, mode: "graceful", timeoutMs });

/** Runs a command that starts or restarts the cluster, and returns the value of `key` on the master. */
async function readKeyAfter(key: string, ...command: string[]): Promise<unknown> {
  const result = await runVedetteInProcess(cluster.dir, ...command);
  expect(result.code, result.err).toBe(0);
  cluster = LiveCluster.open(cluster.dir);
  await cluster.waitForConvergence();
  return cluster.call(await cluster.getMaster(), "GET", key);
}

/** Returns the value of `key` once the master has started, or the reason if it waits for the other nodes. */
function readKeyOnceStarted(key: string): Promise<unknown> {
  const readOutcome = async () => {
    const wait = readText(cluster.runtime.paths.wait(MASTER));
    if (wait?.includes("newer writes") === true) return wait;
    return cluster.call(MASTER, "GET", key).then(
      (value) => value ?? "missing",
      () => null,
    );
  };
  return waitFor("the master to start or to wait", readOutcome, { timeoutMs: 30_000 });
}

it("keeps writes made while the AOF was off across a restart with changed ports or security settings", async () => {
  cluster = await LiveCluster.createAndStart(`${MINIMAL_CLUSTER}${NO_AUTH_YAML}`);
  const master = await cluster.getMaster();
  await cluster.writeReplicated("before", "1");
  await cluster.call(master, "CONFIG", "SET", "appendonly", "no");
  await cluster.writeReplicated("ports", "moved");
  await cluster.writeReplicated("large", "x".repeat(8 * 1024 * 1024));
  const newBasePort = await reserveTestPorts(10);
  editConfig((text) => text.replaceAll(/port: \d+(\d)/g, (_, last) => `port: ${newBasePort + Number(last)}`));
  const lowMemoryConfig = "config: { maxmemory: 4mb, maxmemory-policy: allkeys-lru }";
  editConfig((text) => text.replace("replicas: 1", `replicas: 1, ${lowMemoryConfig}`));
  expect(await runVedetteInProcess(cluster.dir, "restart", "--all-at-once")).toMatchObject({
    code: 2,
    err: expect.stringMatching(/will immediately evict [^]*nothing was changed/),
  });
  editConfig((text) => text.replace(`, ${lowMemoryConfig}`, ""));
  expect(await readKeyAfter("ports", "restart", "--all-at-once", "--yes")).toBe("moved");

  await cluster.call(await cluster.getMaster(), "CONFIG", "SET", "appendonly", "no");
  await cluster.writeReplicated("users", "added");
  editConfig((text) => text.replace("auth: off", "auth: acl, tls: on"));
  expect(await readKeyAfter("users", "restart", "--all-at-once", "--yes")).toBe("added");
});

it("starts a master from its RDB file alone if its own configuration has disabled the AOF", async () => {
  cluster = await LiveCluster.createAndStart(`redis: { port: BASE, replicas: 1 }\n${LONG_DOWN_AFTER_YAML}`);
  // The node saves `appendonly no` to its configuration file, as Sentinel makes it do at each failover.
  await cluster.call(MASTER, "CONFIG", "SET", "appendonly", "no");
  await cluster.call(MASTER, "CONFIG", "REWRITE");
  await cluster.writeReplicated("rewritten", "yes");
  const isOutdated = async () =>
    readFileSync(getDataPath("vedette-aof-state"), "utf8").startsWith("outdated");
  await waitFor("the AOF to be recorded as outdated", isOutdated, { timeoutMs: 30_000 });
  expect((await runVedetteInProcess(cluster.dir, "down")).code).toBe(0);
  // The replica stays down, so the master needs evidence of its own.
  await cluster.start(...cluster.listSentinelIds(), MASTER);
  expect(await readKeyOnceStarted("rewritten")).toBe("yes");
});

it("keeps serving without persistence until the stop, and stops only once it has saved every write", async () => {
  cluster = await LiveCluster.createAndStart(
    MINIMAL_CLUSTER.replace("replicas: 1", `replicas: 0, ${NO_PERSISTENCE}`),
  );
  await persistMaster();
  expect(await cluster.call(MASTER, "SET", "late", "1")).toBe("OK");

  mkdirSync(getDataPath("dump.rdb")); // Redis cannot rename its temporary file to this name
  await expect(stopMaster(2_000)).rejects.toThrow("killing it would lose unsaved data");
  expect(await cluster.call(MASTER, "INCR", "late")).toBe(2);

  rmSync(getDataPath("dump.rdb"), { recursive: true });
  await stopMaster();
  expect(await readKeyAfter("late", "up")).toBe("2");
});

it("stops without a save during an ordinary AOF rewrite, but not during one that the AOF depends on", async () => {
  cluster = await LiveCluster.createAndStart(MINIMAL_CLUSTER.replace("replicas: 1", "replicas: 0"));
  await cluster.call(MASTER, "MSET", "a", "1", "b", "1");
  await stopMaster();
  expect(await readKeyAfter("a", "up")).toBe("1"); // a new server reports no base file
  // Each rewrite lasts until it is canceled.
  await cluster.call(MASTER, "CONFIG", "SET", "rdb-key-save-delay", "600000000");
  await cluster.call(MASTER, "BGREWRITEAOF");
  await cluster.call(MASTER, "SET", "late", "1");
  await persistMaster();
  expect(await cluster.call(MASTER, "CONFIG", "GET", "save")).toEqual(["save", ""]);
  await stopMaster();
  expect(await readKeyAfter("late", "up")).toBe("1");

  await cluster.call(MASTER, "CONFIG", "SET", "rdb-key-save-delay", "600000000", "appendonly", "no");
  await cluster.call(MASTER, "CONFIG", "SET", "appendonly", "yes");
  await persistMaster();
  expect(await cluster.call(MASTER, "CONFIG", "GET", "save")).toEqual(["save", "3600 1"]);
  await cluster.call(MASTER, "CONFIG", "SET", "appendonly", "no");
});

it("starts a master without its replica after `up` has turned the AOF off, and on again", async () => {
  const redis = "redis: { port: BASE, replicas: 1, config: { appendonly: yes } }";
  cluster = await LiveCluster.createAndStart(`${redis}\n${LONG_DOWN_AFTER_YAML}`);
  for (const value of ["no", "yes"]) {
    editConfig((text) => text.replace(/appendonly: \w+/, `appendonly: ${value}`));
    await readKeyAfter("aof", "up", "--yes", "--no-supervisor");
    await cluster.writeReplicated("aof", value);
    expect((await runVedetteInProcess(cluster.dir, "down")).code).toBe(0);
    await cluster.start(...cluster.listSentinelIds(), MASTER);
    expect(await readKeyOnceStarted("aof")).toBe(value);
    expect(await readKeyAfter("aof", "up", "--no-supervisor")).toBe(value);
  }
});

describe("a master without an AOF in a pod or a systemd unit", () => {
  /** Starts the master in `node-runner.sh`, and returns a function that terminates the runner. */
  async function startInRunner(config: string): Promise<() => Promise<unknown>> {
    cluster = await LiveCluster.createAndStart(
      `redis: { port: BASE, replicas: 1, ${config} }\n${LONG_DOWN_AFTER_YAML}`,
    );
    await cluster.writeReplicated("early", "1");
    await persistMaster();
    await stopMaster();
    const runner = spawn("sh", ["assets/node-runner.sh", cluster.runtime.paths.redis(MASTER), "serve"], {
      stdio: "ignore",
    });
    const exited = once(runner, "exit");
    onTestFinished(() => void runner.kill());
    await cluster.waitForConvergence();
    return () => (runner.kill(), exited);
  }

  it("waits after a SIGTERM without a save, however recent its RDB file is", async () => {
    const terminate = await startInRunner(NO_PERSISTENCE);
    await cluster.call(MASTER, "SAVE");
    await cluster.writeReplicated("late", "1");
    await terminate();
    await cluster.start(MASTER);
    expect(await readKeyOnceStarted("late")).toMatch(/redis-slave-1 may have newer writes/);
    expect(await cluster.call("redis-slave-1", "GET", "late")).toBe("1");
  });

  it.each(["SIGTERM", "vedette stop"])(
    "starts without its replica after it has saved at %s",
    async (cause) => {
      const terminate = await startInRunner("config: { appendonly: no }");
      await cluster.writeReplicated("late", "1");
      await cluster.kill("redis-slave-1");
      if (cause === "vedette stop")
        await promisify(execFile)("sh", [
          "assets/node-runner.sh",
          cluster.runtime.paths.redis(MASTER),
          "stop",
          "TERM",
          "20",
        ]);
      await terminate();
      await cluster.start(MASTER);
      expect(await readKeyOnceStarted("late")).toBe("1");
    },
  );
});

it("stops an unresponsive master only if all its data is on disk", async () => {
  cluster = await LiveCluster.createAndStart(`redis: { port: BASE, replicas: 1 }\n${LONG_DOWN_AFTER_YAML}`);
  const master = await cluster.getMaster();
  await cluster.call(master, "CONFIG", "SET", "appendonly", "no");
  await cluster.writeReplicated("later", "1");
  await cluster.runtime.control.injectFault(master, "hang");
  for (const command of [["down"], ["stop", master, "--yes"]]) {
    const refused = await runVedetteInProcess(cluster.dir, ...command);
    expect(refused).toMatchObject({
      code: 1,
      err: expect.stringContaining("cannot verify that all its data is on disk"),
    });
  }
  expect((await cluster.runtime.nodes.inspect()).every(({ pid }) => pid !== null)).toBe(true);
  await cluster.runtime.control.injectFault(master, "continue");
  await cluster.waitForConvergence();
  expect(await readKeyAfter("later", "restart", "--all-at-once", "--yes")).toBe("1");

  await cluster.writeReplicated("latest", "2");
  await cluster.runtime.control.injectFault(master, "hang");
  expect((await runVedetteInProcess(cluster.dir, "down")).code).toBe(0);
  expect(await readKeyAfter("latest", "up")).toBe("2");
});
