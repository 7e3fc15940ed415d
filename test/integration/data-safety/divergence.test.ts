import { appendFileSync, existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { encodeRespCommand } from "../../../src/redis/replication-stream.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { waitForObservation } from "../../support/faults/host-crash.ts";
import { LiveCluster, MEDIUM_DOWN_AFTER_YAML } from "../../support/live-cluster.ts";

const BAD = "redis-slave-1";

/** Starts a cluster without a supervisor, in which Sentinel prefers `BAD`, and makes that replica reject a write. */
async function startDivergedCluster(config = "") {
  const nodes = `nodes: { ${BAD}: { config: { replica-priority: 10 } } }`;
  const cluster = await LiveCluster.createAndStart(
    `redis: { port: BASE, replicas: 2, config: { ${config} }, ${nodes} }\n${MEDIUM_DOWN_AFTER_YAML}`,
  );
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  await cluster.call(BAD, "CONFIG", "SET", "replica-read-only", "no");
  await cluster.call(BAD, "SET", "list", "a string");
  await cluster.call(BAD, "CONFIG", "SET", "replica-read-only", "yes");
  await cluster.call("redis-master", "RPUSH", "list", "item");
  await cluster.writeReplicated("last", "1");
  const waitForWithdrawal = () =>
    cluster.waitFor("priority 0", (snapshot) =>
      snapshot.nodes.some(({ node, priority }) => node === BAD && priority === 0),
    );
  return {
    cluster,
    waitForWithdrawal,
    run: (...args: string[]) => runVedetteInProcess(cluster.dir, ...args),
  };
}

it("neither promotes nor backs up a replica that has rejected a command, until it is rebuilt", async () => {
  const { cluster, run, waitForWithdrawal } = await startDivergedCluster();
  const refusal = { code: 1, err: expect.stringContaining(`${BAD} has rejected 1 replicated command`) };
  expect(await run("switchover", "--to", BAD, "--yes")).toMatchObject(refusal);
  expect(await run("backup", "--from", BAD)).toMatchObject(refusal);
  expect(await run("restart", "--yes")).toMatchObject(refusal);
  expect(await run("restart", BAD, "--yes")).toMatchObject(refusal);
  expect(await run("status", "--json")).toMatchObject({
    code: 1,
    out: expect.stringContaining("COMMANDS_REJECTED"),
  });
  expect(await run("backup")).toMatchObject({ code: 0, out: expect.stringContaining("from redis-slave-2") });

  await waitForWithdrawal();
  await cluster.kill("redis-master");
  expect((await cluster.waitForNewMaster("redis-master")).master?.node).toBe("redis-slave-2");

  await cluster.waitFor("the end of the failover", ({ sentinels }) =>
    sentinels.every(
      ({ flags, monitoredNode }) =>
        monitoredNode === "redis-slave-2" && !flags.includes("failover_in_progress"),
    ),
  );
  const rebuilt = await run("reinit", BAD, "--yes");
  expect(rebuilt.code, rebuilt.err).toBe(0);
  expect(await cluster.call(BAD, "LRANGE", "list", "0", "-1")).toEqual(["item"]);
  expect((await run("status", "--json")).out).not.toContain("COMMANDS_REJECTED");
});

it("keeps a diverged replica ineligible after CONFIG RESETSTAT, also under a new supervisor", async () => {
  const { cluster, run, waitForWithdrawal } = await startDivergedCluster();
  await waitForWithdrawal();
  await waitForObservation(cluster, BAD);
  await cluster.call(BAD, "CONFIG", "RESETSTAT");
  expect((await run("status", "--json")).out).toContain("COMMANDS_REJECTED");
  expect(await run("switchover", "--to", BAD, "--yes")).toMatchObject({ code: 1 });
  expect(await run("backup", "--from", BAD)).toMatchObject({ code: 1 });

  await cluster.call(BAD, "CONFIG", "SET", "replica-priority", "10");
  await waitForWithdrawal();
  await cluster.runtime.supervisor.start();
  await cluster.call(BAD, "CONFIG", "RESETSTAT");
  await waitForObservation(cluster, BAD);
  expect(await cluster.call(BAD, "INFO", "commandstats")).not.toContain("config|set");
  await cluster.kill("redis-master");
  expect((await cluster.waitForNewMaster("redis-master")).master?.node).toBe("redis-slave-2");
});

it.each(["yes", "no"])(
  "replaces a diverged replica's data after a clean stop with appendonly %s",
  async (aof) => {
    const { cluster, run, waitForWithdrawal } = await startDivergedCluster(`appendonly: "${aof}"`);
    await waitForWithdrawal();
    expect(await run("stop", BAD, "--yes")).toMatchObject({ code: 0 });
    expect(await run("start", BAD)).toMatchObject({ code: 0 });
    await cluster.waitForConvergence();
    expect(await cluster.call(BAD, "LRANGE", "list", "0", "-1")).toEqual(["item"]);
    const { dataDir } = cluster.topology.redis.nodes.find(({ id }) => id === BAD)!;
    expect(existsSync(join(dataDir, "vedette-diverged"))).toBe(false);
  },
);

it("restores an AOF with a command that the server rejects only with --force", async () => {
  const cluster = await LiveCluster.createAndStart("redis: { port: BASE, replicas: 1 }\n");
  onTestFinished(() => cluster.destroy());
  const dir = join(cluster.dir, "aof");
  mkdirSync(dir);
  writeFileSync(join(dir, "a.aof.manifest"), "file a.aof.1.incr.aof seq 1 type i\n");
  for (const command of [
    ["SET", "a", "1"],
    ["SET", "b", "1", "NEWER-OPTION"],
  ])
    appendFileSync(join(dir, "a.aof.1.incr.aof"), encodeRespCommand(command));
  expect(await runVedetteInProcess(cluster.dir, "restore", dir, "--dry-run")).toMatchObject({
    code: 1,
    err: expect.stringContaining("has rejected 1 of the commands"),
  });
  expect(await runVedetteInProcess(cluster.dir, "restore", dir, "--dry-run", "--force")).toMatchObject({
    code: 0,
  });
});
