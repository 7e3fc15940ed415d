import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import {
  getTestChartValues,
  retryUntilResolved,
  type KubernetesCluster,
} from "../support/kubernetes/kubernetes-cluster.ts";
import { createClientPods, measureWritesDuring } from "../support/kubernetes/pod-writer.ts";
import { useKubernetesCluster } from "../support/kubernetes/shared-kubernetes-cluster.ts";

/**
 * Tests the protections in the pods. The chart is applied as a GitOps tool would apply it, so the checks that
 * need Helm's `lookup` do not run.
 */

const NODE_PODS = "--selector=app.kubernetes.io/component in (redis,sentinel)";
const DATA_PODS = "--selector=app.kubernetes.io/component=redis";
const ALL_PODS = "--selector=app.kubernetes.io/name=vedette";

/** Renders the chart with `--set` arguments and applies it. */
async function applyChart(cluster: KubernetesCluster, ...settings: string[]): Promise<void> {
  const file = join(cluster.dir, "values.json");
  writeFileSync(
    file,
    JSON.stringify({
      ...getTestChartValues(),
      supervisor: { persistence: { size: "4Gi" } },
      auth: { existingSecret: "cache-users" },
    }),
  );
  const args = [`--values=${file}`, "--no-hooks", ...settings.map((setting) => `--set=${setting}`)];
  await cluster.apply(await cluster.helm("template", "cache", "./chart", ...args));
}

async function deploy(cluster: KubernetesCluster, ...settings: string[]): Promise<void> {
  const users = ["app", "operator", "replication", "sentinel", "exporter", "backup", "password"];
  const passwords = users.map((user) => `--from-literal=${user}=${user}-0123456789abcdef0123456789`);
  await cluster.kubectl("create", "secret", "generic", "cache-users", ...passwords);
  await applyChart(cluster, ...settings);
}

/** Terminates all pods at once, as `helm uninstall` does, and waits until they are gone. */
async function uninstall(cluster: KubernetesCluster): Promise<void> {
  await cluster.kubectl("delete", "statefulsets,deployments", ALL_PODS);
  await retryUntilResolved(async () => expect(await cluster.kubectl("get", "pods", ALL_PODS)).toBe(""));
}

/** Waits until the output of `vedette status` matches, whether or not the cluster is healthy. */
function waitForStatus(cluster: KubernetesCluster, pattern: RegExp): Promise<void> {
  const readStatus = () => cluster.vedetteInPod("status", "--json").catch(String);
  return retryUntilResolved(async () => expect(await readStatus()).toMatch(pattern), 90_000);
}

const callMaster = (cluster: KubernetesCluster, ...command: string[]) =>
  cluster.vedetteInPod("connect-master", "--", ...command);

describe("with persistent volumes", () => {
  const cluster = useKubernetesCluster(deploy);
  const runInNode = (node: string, script: string) =>
    cluster.kubectl("exec", `cache-${node}`, "-c", "redis", "--", "sh", "-c", script);

  it.each([
    ["reinit", ["reinit", "redis-1", "--yes"]],
    ["restore", ["restore", "latest", "--yes"]],
  ])("keeps the container of a node with a corrupt AOF running, so that %s repairs it", async (_, repair) => {
    await cluster.ensureMaster("redis-0");
    await cluster.vedetteInPod("backup");
    await runInNode("redis-1", 'for file in /data/appendonlydir/*.incr.aof; do echo garbage >>"$file"; done');
    await cluster.signalServer("redis-1", "KILL");
    await waitForStatus(cluster, /Bad file format[^]*vedette.* reinit redis-1/);
    const getRestarts = () =>
      cluster.getField("pod/cache-redis-1", ".status.containerStatuses[0].restartCount");
    const restarts = await getRestarts();
    await cluster.vedetteInPod(...repair);
    if (repair[0] === "restore") await cluster.vedetteInPod("restore", "--commit", "--yes");
    await cluster.waitUntilHealthy();
    expect(await getRestarts()).toBe(restarts);
    expect(await runInNode("redis-1", "grep -ls '^State:.Z' /proc/[0-9]*/status || true")).toBe("");
  });

  it.each([
    ["config.redis.config.hz=many", /'hz many'/],
    ["auth.enabled=false", /requires authentication/],
  ])("halts the rollout of %s at the first pod, and recovers when it is reverted", async (setting, cause) => {
    await cluster.ensureMaster("redis-0");
    const getUids = () =>
      Promise.all(["redis-0", "redis-1"].map((id) => cluster.getField(`pod/cache-${id}`, ".metadata.uid")));
    const uids = await getUids();
    await applyChart(cluster, setting);
    const readLog = () => cluster.kubectl("logs", "cache-redis-2", "--all-containers", "--ignore-errors");
    await retryUntilResolved(async () => expect(await readLog()).toMatch(cause), 90_000);
    expect(await getUids()).toEqual(uids);
    await applyChart(cluster);
    await cluster.waitForRollout();
  });

  it("loses no write when a scale-down removes the master", async () => {
    await cluster.ensureMaster("redis-2");
    await createClientPods(cluster);
    const { lost } = await measureWritesDuring(cluster, async () => {
      await applyChart(cluster, "replica.replicas=0");
      const labeler = `--as=system:serviceaccount:${cluster.namespace}:cache-role-labeler`;
      expect(await cluster.kubectl("auth", "can-i", "patch", "pod/cache-redis-2", labeler)).toBe("yes");
      await cluster.waitForUpdatedPods();
      await cluster.kubectl("wait", "--for=delete", "pod/cache-redis-1", "pod/cache-redis-2", "--timeout=3m");
      // A Sentinel that restarts before it learns of the switchover keeps the old master as a stale replica.
      // `--all` exercises the documented repair in every run. It is refused until the Sentinels have reconnected.
      await retryUntilResolved(() => cluster.vedetteInPod("sentinel", "reset", "--all", "--yes"), 30_000);
      await cluster.waitUntilHealthy();
      expect(await cluster.getMaster()).toBe("redis-0");
      await applyChart(cluster);
      await cluster.waitForRollout();
    });
    expect(lost).toBe(0);
  });

  it("waits for a master that a reinstall omits, and then accepts another authentication mode", async () => {
    await cluster.ensureMaster("redis-2");
    await callMaster(cluster, "SET", "outlives", "its release");
    // Without Sentinels, the master cannot switch over to a node that remains.
    await cluster.kubectl("delete", "statefulset", "cache-sentinel", "--cascade=foreground");
    await uninstall(cluster);
    await applyChart(cluster, "replica.replicas=1");
    await waitForStatus(cluster, /no longer a node of this cluster/);
    await uninstall(cluster);
    await applyChart(cluster, "auth.mode=password");
    await cluster.waitUntilHealthy();
    await uninstall(cluster);
    await applyChart(cluster);
    await cluster.waitUntilHealthy();
    expect(await callMaster(cluster, "GET", "outlives")).toBe("its release");
  });
});

describe("with ephemeral storage", () => {
  const EPHEMERAL = "persistence.enabled=false";
  const cluster = useKubernetesCluster((created) => deploy(created, EPHEMERAL));

  it("keeps the data through a rolling update and the loss of all Sentinels", async () => {
    await callMaster(cluster, "SET", "cached", "value");
    await applyChart(cluster, EPHEMERAL, "config.redis.config.hz=11");
    await cluster.waitForRollout();
    await cluster.ensureMaster("redis-1");
    await cluster.kubectl("delete", "pods", "--selector=app.kubernetes.io/component=sentinel");
    await cluster.waitUntilHealthy();
    expect(await callMaster(cluster, "GET", "cached")).toBe("value");
  });

  it.each([
    ["all data pods", DATA_PODS],
    ["all data pods and Sentinels", NODE_PODS],
  ])("starts again by itself after %s are deleted", async (_, selector) => {
    await cluster.ensureMaster("redis-1");
    await callMaster(cluster, "SET", "cached", "value");
    await cluster.kubectl("delete", "pods", selector, "--grace-period=1");
    await cluster.waitUntilHealthy();
    expect(await callMaster(cluster, "EXISTS", "cached")).toMatch(/0$/);
  });
});
