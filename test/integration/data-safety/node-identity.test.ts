import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { checkPreconditions } from "../../../src/cluster/preconditions/check-preconditions.ts";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, NO_AUTH_YAML } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";

/**
 * The cluster has no supervisor, so the results depend only on the state records, safe start and Sentinel.
 */
const getCluster = useSharedCluster(() => LiveCluster.createAndStart(NO_AUTH_YAML));
let cluster: LiveCluster;
beforeEach(async () => {
  cluster = LiveCluster.open(getCluster().dir); // an earlier test may have changed the addresses
  await cluster.waitForConvergence();
});

async function runCommand(command: string, expectedExitCode = 0): Promise<string> {
  const { code, err } = await runVedetteInProcess(cluster.dir, ...command.split(" "));
  expect(code, `${command}: ${err}`).toBe(expectedExitCode);
  return err;
}

const getMostSevereFinding = async () => evaluateFindings(cluster.topology, await cluster.observe())[0];

it("keeps roles, data and epochs when nodes swap addresses", async () => {
  await cluster.forceFailover();
  await cluster.start("redis-master");
  await cluster.waitForConvergence();
  await cluster.writeReplicated("kept", "1");
  const before = await cluster.observe();
  const readSentinelIds = () =>
    Promise.all(cluster.listSentinelIds().map((id) => cluster.call(id, "SENTINEL", "MYID")));
  const originalIds = await readSentinelIds();

  const file = join(cluster.dir, "vedette.yaml");
  const [first, second, third] = cluster.topology.redis.nodes.map(({ port }) => port);
  const [one, two] = cluster.topology.sentinel.nodes.map(({ port }) => port);
  const redis = `nodes: { redis-master: { port: ${second} }, redis-slave-1: { port: ${third} }, redis-slave-2: { port: ${first} } }`;
  const sentinels = `nodes: { redis-sentinel-1: { port: ${two} }, redis-sentinel-2: { port: ${one} } }`;
  const text = readFileSync(file, "utf8");
  writeFileSync(
    file,
    text.replace(/^redis: \{/m, `redis: { ${redis},`).replace(/^sentinel: \{/m, `sentinel: { ${sentinels},`),
  );

  cluster = LiveCluster.open(cluster.dir);
  expect(await getMostSevereFinding()).toMatchObject({
    code: "ADDRESS_MISMATCH",
    action: expect.stringMatching(/^run vedette restart --all-at-once to apply/),
  });
  expect(await runCommand("switchover --yes", 1)).toContain("the addresses in vedette.yaml have changed");
  expect(await runCommand("up", 2)).toMatch(
    /still running with the old addresses; nothing was changed[^]*run `vedette restart --all-at-once` to apply the change/,
  );
  await runCommand("restart --all-at-once --yes");

  const after = await cluster.waitForConvergence();
  expect(after.master?.node).toBe(before.master?.node);
  expect(after.master?.port).not.toBe(before.master?.port);
  expect(after.epoch).toBe(before.epoch);
  expect(await cluster.call(await cluster.getMaster(), "GET", "kept")).toBe("1");
  expect(await readSentinelIds()).toEqual(originalIds);
});

describe("a foreign replica of the cluster's master", () => {
  let foreignReplica: ChildProcess;
  let port: number;
  beforeEach(async () => {
    // within the cluster's reserved port range
    port = Math.min(...cluster.topology.redis.nodes.map((node) => node.port)) + 9;
    const { host = "", port: masterPort } = (await cluster.observe()).master ?? {};
    const args = ["--port", `${port}`, "--replicaof", host, `${masterPort}`, "--replica-priority", "1"];
    foreignReplica = spawn(
      "redis-server",
      [...args, "--save", "", "--dir", cluster.dir, "--bind", "127.0.0.1"],
      {
        stdio: "ignore",
      },
    );
    await waitForFinding("FOREIGN_REPLICA");
  });
  afterEach(async () => {
    if (foreignReplica.exitCode !== null || foreignReplica.signalCode !== null) return;
    foreignReplica.kill("SIGKILL");
    await once(foreignReplica, "exit");
  });

  const waitForFinding = async (code: string) => {
    await cluster.waitFor(code, (snapshot) =>
      evaluateFindings(cluster.topology, snapshot).some((finding) => finding.code === code),
    );
    return evaluateFindings(cluster.topology, await cluster.observe()).find(
      (finding) => finding.code === code,
    );
  };

  const promoteForeignReplica = async () => {
    await cluster.call("redis-sentinel-1", "SENTINEL", "FAILOVER", cluster.topology.name);
    const move = { operation: "switchover", to: null, lastMoveAt: Date.now() } as const;
    await cluster.waitFor(
      "the foreign replica is master and a switchover is possible",
      (snapshot) =>
        snapshot.master?.port === port && checkPreconditions(cluster.topology, snapshot, move) === null,
    );
  };
  const callForeignReplica = (command: string) =>
    execFileSync("redis-cli", ["-p", String(port), ...command.split(" ")], { encoding: "utf8" }).trim();

  it("is reported before its promotion, and can be replaced by a switchover or --force-master without losing its writes", async () => {
    expect(await runCommand("test-failover --yes", 1)).toContain("the next failover would promote it first");
    await promoteForeignReplica();
    expect(callForeignReplica("SET taken 1")).toBe("OK");
    const switchoverCommand = (await waitForFinding("MASTER_UNKNOWN"))?.action ?? "";
    expect(switchoverCommand).toMatch(/^vedette switchover --to redis-/);
    await runCommand(`${switchoverCommand.replace("vedette ", "")} --yes`);
    expect(switchoverCommand).toContain(await cluster.getMaster());
    expect(await cluster.call(await cluster.getMaster(), "GET", "taken")).toBe("1");
    // restored to its original value
    expect(callForeignReplica("CONFIG GET min-replicas-to-write")).toBe("min-replicas-to-write\n0");

    await promoteForeignReplica();
    for (const up of ["up", "up --force-master redis-slave-2 --yes"])
      expect(await runCommand(up, up === "up" ? 2 : 1)).toContain("vedette switchover --to");
    await runCommand("down");
    expect(await runCommand("up", 2)).toContain(
      `its master is 127.0.0.1:${port}, which is not in vedette.yaml`,
    );
    await runCommand("up --force-master redis-slave-2 --yes");
    expect(await cluster.getMaster()).toBe("redis-slave-2");
    expect(await cluster.call("redis-slave-2", "GET", "taken")).toBe("1");
    expect(callForeignReplica("ROLE")).toMatch(/^master/); // the foreign server was not changed
    const { asideLocations } = await cluster.runtime.data.getDiskUsage("redis-slave-1");
    expect(
      asideLocations.map((dir) => readdirSync(dir)),
      "its data from before the resync with the forced master",
    ).toEqual([expect.arrayContaining(["appendonlydir"])]);
  });
});
