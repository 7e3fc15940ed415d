import { expect, it, onTestFinished } from "vitest";
import { requireNode } from "../../../src/engine/context.ts";
import { connect } from "../../../src/redis/connection.ts";
import { getConnectTarget } from "../../../src/config/topology.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";

const MB = 2 ** 20;

/** Starts a cluster with 64 MB per node, and connects to its master as the application. */
async function startSmallCluster(moreYaml = "") {
  const redis = "redis: { port: BASE, replicas: 1, config: { maxmemory: 64mb } }\n";
  const cluster = await LiveCluster.createAndStart(`${redis}security: { auth: acl }\n${moreYaml}`);
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  const master = requireNode(cluster.topology, await cluster.getMaster());
  const app = await connect({
    ...getConnectTarget(master),
    ...cluster.ctx.getAccess("application"),
    timeoutMs: 20_000,
  });
  onTestFinished(() => app.close());
  return { cluster, master, app };
}

it("denies CLIENT TRACKING by default, and reports an oversized tracking table that the recommended restart resolves", async () => {
  const { cluster, master, app } = await startSmallCluster();
  await expect(app.call("CLIENT", "TRACKING", "on")).rejects.toThrow(/NOPERM/);

  await cluster.call(master.id, "ACL", "SETUSER", "app", "+client|tracking");
  await app.call("CLIENT", "TRACKING", "on");
  for (let count = 0; count < 80; count += 1) await app.call("GET", `${count}:${"x".repeat(MB)}`);
  app.close();
  await expect(cluster.call(master.id, "SET", "a", "1")).rejects.toThrow(/OOM/);
  const readStatus = async () => (await runVedetteInProcess(cluster.dir, "status")).out;
  expect(await readStatus()).toMatch(/error +TRACKING_TABLE_LARGE/);

  expect(await runVedetteInProcess(cluster.dir, "switchover", "--yes")).toMatchObject({ code: 0 });
  expect(await runVedetteInProcess(cluster.dir, "restart", master.id, "--yes")).toMatchObject({ code: 0 });
  await cluster.writeReplicated("a", "1");
  expect(await readStatus()).not.toContain("TRACKING_TABLE_LARGE");
});

it("stores 32 MB with maxmemory 64mb after the replication backlog has filled", async () => {
  const { app } = await startSmallCluster("profile: store\n");
  for (let count = 0; count < 256; count += 1) {
    expect(await app.call("SET", `key:${count % 128}`, "x".repeat(MB / 4 - 64))).toBe("OK");
    await app.call("WAIT", 1, 10_000);
  }
});
