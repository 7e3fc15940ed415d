import { expect, it } from "vitest";
import { useKubernetesCluster } from "../support/kubernetes/shared-kubernetes-cluster.ts";

const withServer = (tag: string) => ({ image: { repository: "redis", tag }, replica: { replicas: 1 } });

const cluster = useKubernetesCluster((each) => each.deployChart("install", withServer("7.4.12")));

it("takes backups and names the chart value after a rollback to an older RDB version", async () => {
  await cluster.vedetteInPod("connect-master", "--", "SET", "outlives", "a rollback");
  await cluster.deployChart("upgrade", withServer("8.8.6"));
  await cluster.waitForRollout();
  await cluster.ensureMaster("redis-0");
  await cluster.vedetteInPod("connect", "redis-1", "--", "BGREWRITEAOF");
  await cluster.helm("rollback", "cache", "1");
  for (const set of ["supervisor", "sentinel"])
    await cluster.kubectl("rollout", "status", `statefulset/cache-${set}`, "--timeout=3m");
  await expect
    .poll(() => cluster.vedetteInPod("status").catch(String), { timeout: 60_000, interval: 2_000 })
    .toMatch(/set `?image\.tag`? to the newer[^]*helm upgrade cache/);
  const backup = await cluster.kubectl("exec", "cache-supervisor-0", "--", "sh", "-c", "vedette backup 2>&1");
  expect(backup).toMatch(/not verified: Redis 7\.4\S+ cannot load the data of redis-0/);

  await cluster.deployChart("upgrade", withServer("8.8.6"));
  await cluster.waitForRollout();
  await cluster.vedetteInPod("backup", "verify", /dump-\d+-\d+/.exec(backup)![0]);
  expect(await cluster.vedetteInPod("connect-master", "--", "GET", "outlives")).toBe("a rollback");
});
