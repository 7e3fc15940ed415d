import { expect, it, onTestFinished } from "vitest";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster, MEDIUM_DOWN_AFTER_YAML } from "../../support/live-cluster.ts";

/** Starts a cluster with one replica. `crashMaster` leaves the key `last` only on that replica, as a postponed AOF write does. */
async function startCluster() {
  const yaml = `redis: { port: BASE, replicas: 1 }\n${MEDIUM_DOWN_AFTER_YAML}`;
  const cluster = await LiveCluster.createAndStart(yaml, { supervisor: false });
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  const master = await cluster.getMaster();
  const replica = cluster.listDataNodeIds().find((id) => id !== master)!;
  const run = (...args: string[]) => runVedetteAsync(cluster.dir, ...args);
  return {
    cluster,
    replica,
    run,
    succeed: async (...args: string[]) => expect(await run(...args)).toMatchObject({ code: 0 }),
    crashMaster: async () => {
      await cluster.kill(master);
      await cluster.call(replica, "CONFIG", "SET", "replica-read-only", "no");
      await cluster.call(replica, "SET", "last", "1");
    },
    readLastWrite: async () => cluster.call(await cluster.getMaster(), "GET", "last"),
  };
}

it("keeps the replica's last writes if down follows a crash of the master", async () => {
  const { succeed, crashMaster, readLastWrite } = await startCluster();
  await crashMaster();
  await succeed("down");
  await succeed("up", "--no-supervisor");
  expect(await readLastWrite()).toBe("1");
});

it("refuses to stop the replica during a pause, and keeps its last writes after the advised resume", async () => {
  const { replica, run, succeed, crashMaster, readLastWrite } = await startCluster();
  await succeed("pause", "--for", "10m", "--yes");
  await crashMaster();
  for (const command of [["down"], ["stop", replica], ["restart", "--all-at-once", "--yes"]])
    expect(await run(...command)).toMatchObject({
      code: 1,
      err: expect.stringMatching(/has not been replaced.*nothing was changed[^]*resume/),
    });
  await succeed("resume");
  await succeed("down");
  await succeed("up", "--no-supervisor");
  expect(await readLastWrite()).toBe("1");
});

it("refuses down without a quorum, and keeps the replica's last writes after the advised up", async () => {
  const { cluster, run, succeed, crashMaster, readLastWrite } = await startCluster();
  await cluster.kill(...cluster.listSentinelIds());
  await crashMaster();
  expect(await run("down")).toMatchObject({ code: 1, err: expect.stringMatching(/run \S*vedette up/) });
  await succeed("up", "--no-supervisor");
  expect(await readLastWrite()).toBe("1");
});

it("stops without a failover if the risk is accepted", async () => {
  const { cluster, succeed, crashMaster } = await startCluster();
  await cluster.kill(...cluster.listSentinelIds());
  await crashMaster();
  await succeed("down", "--accept", "lost-writes");
});
