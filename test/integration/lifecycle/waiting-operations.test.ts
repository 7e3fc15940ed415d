import { appendFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, it } from "vitest";
import { reinitReplica } from "../../../src/features/lifecycle/reinit.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { waitForKeyInAof, waitForRecordedPositions } from "../../support/clusters/persisted-state.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let cluster: LiveCluster;
afterEach(() => cluster.destroy());

describe("supervisor while an operation is waiting", () => {
  it("lets a replica replace a master that cannot load its data", async () => {
    cluster = await LiveCluster.createAndStart("", { supervisor: true });
    await cluster.writeReplicated("precious", "1");
    await waitForRecordedPositions(cluster, 1);
    for (const node of cluster.listDataNodeIds()) await waitForKeyInAof(cluster, node, "precious");
    await cluster.runtime.supervisor.stop(5_000);
    await cluster.killAll();
    const dir = join(cluster.topology.stateDir, "redis/redis-master/data/appendonlydir");
    const last = readdirSync(dir).find((file) => file.endsWith(".incr.aof")) ?? "";
    appendFileSync(join(dir, last), "damage\r\n");

    // `up` fails as soon as the supervisor reports a crash loop for the only node that is still down.
    const expectedError =
      /after \d+ s\n {2}redis-master is down: Bad file format reading .*(\n {2}.*\bredis-master\b.*)*$/;
    await expect(cluster.up({ supervisor: true })).rejects.toThrow(expectedError);
    const master = await cluster.getMaster();
    expect(master).not.toBe("redis-master");
    expect(await cluster.call(master, "GET", "precious")).toBe("1");
    expect(await cluster.call(master, "SET", "b", "2")).toBe("OK");
  });

  it("restarts other nodes immediately if they die during the wait", async () => {
    const slowLoadYaml =
      "redis: { port: BASE, replicas: 2, nodes: { redis-slave-1: { config: { key-load-delay: 2000 } } } }\n";
    cluster = await LiveCluster.createAndStart(ONE_SENTINEL_YAML + slowLoadYaml, { supervisor: true });
    await cluster.call("redis-master", "EVAL", "for i = 1, 2000 do redis.call('SET', i, i) end", "0");
    let finished = false;
    const pendingReinit = reinitReplica(cluster.ctx, { node: "redis-slave-1", keepOldData: true }).finally(
      () => (finished = true),
    );
    await cluster.waitFor("the replica is loading the full resync", ({ nodes }) =>
      nodes.some(({ node, progress }) => node === "redis-slave-1" && progress !== null),
    );
    const killed = ["redis-master", "redis-slave-2"];
    await cluster.kill(...killed);
    const haveRestarted = async () => {
      const processes = await cluster.runtime.nodes.inspect();
      return killed.every((id) => processes.some(({ node, state }) => node === id && state === "running"));
    };
    await waitFor("the killed nodes to be restarted", haveRestarted, {
      timeoutMs: 30_000,
      describeState: () => cluster.collectLogs(),
    });
    expect(finished).toBe(false);
    await pendingReinit;
    await cluster.waitForConvergence();
    expect(await cluster.call("redis-slave-1", "DBSIZE")).toBe(2000);
  });
});

it("warns of the load time before restarting a master that was slow to load its data", async () => {
  cluster = await LiveCluster.createAndStart(`${ONE_SENTINEL_YAML}redis: { port: BASE, replicas: 0 }\n`);
  const [log = ""] = await cluster.runtime.logs.listFiles("redis-master");
  appendFileSync(log, "1:M 01 Dec 2026 10:00:00.000 * DB loaded from append only file: 102.345 seconds\n");
  const getMasterPid = async () =>
    (await cluster.runtime.nodes.inspect()).find(({ node }) => node === "redis-master")?.pid;
  const before = await getMasterPid();

  const unconfirmed = await runVedetteInProcess(cluster.dir, "restart", "redis-master");
  expect(unconfirmed.code).toBe(2);
  expect(unconfirmed.err).toMatch(
    /clients cannot write until redis-master has restarted, and redis-master took 1m 42s to load its data/i,
  );
  expect(await getMasterPid()).toBe(before);

  expect(await runVedetteInProcess(cluster.dir, "restart", "redis-master", "--yes")).toMatchObject({
    code: 0,
  });
  expect(await getMasterPid()).not.toBe(before);
  // The most recent start was fast, so the prompt no longer mentions the load time.
  const again = await runVedetteInProcess(cluster.dir, "restart", "redis-master");
  expect(again).toMatchObject({ code: 2, err: expect.not.stringContaining("to load its data") });
});
