import { spawnSync } from "node:child_process";
import { mkdirSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { runVedetteSync, runVedetteWithEnv } from "../support/cli.ts";
import { retryUntilResolved, KubernetesCluster, execForOutput } from "../support/kubernetes-cluster.ts";
import { createClientPods, POD_SECURITY_CONTEXT, measureWritesDuring } from "../support/pod-writer.ts";

/** Tests the Helm chart in the current kubectl context, using the `helm` on PATH. */

const cluster = new KubernetesCluster();
const { dir } = cluster;
const HELM_ARGS = ["--set", "replica.replicas=2,replica.persistence.size=1Gi", "--wait", "--timeout=8m"];

beforeAll(() => cluster.create("redis: { replicas: 2 }\n"));
afterAll(() => cluster.destroy());

it("upgrades a release of the previous chart version without losing writes", async () => {
  const previousVersionDir = await buildPreviousVersion();
  await cluster.apply(
    await execForOutput(process.execPath, [
      join(previousVersionDir, "dist/vedette.js"),
      "-f",
      cluster.file,
      "render",
      "--bundle",
    ]),
  );
  await cluster.helm("install", "cache", join(previousVersionDir, "chart"), ...HELM_ARGS);
  await cluster.waitUntilHealthy();
  await createClientPods(cluster);
  const { lost, longestGapMs } = await measureWritesDuring(cluster, async () => {
    await cluster.apply(await cluster.vedette("render", "--bundle"));
    await cluster.helm(
      "upgrade",
      "cache",
      "./chart",
      ...HELM_ARGS,
      "--set",
      "config.redis.config.maxmemory-policy=noeviction",
    );
    await cluster.waitForRollout();
  });
  expect(lost).toBe(0);
  expect(longestGapMs).toBeLessThan(cluster.topology.slo.writeGapMs);
  expect(await cluster.vedette("connect-master", "--", "CONFIG", "GET", "maxmemory-policy")).toContain(
    "noeviction",
  );
});

it("keeps the data when a release is reinstalled after a switchover, with or without authentication", async () => {
  await ensureInstalled();
  if ((await cluster.getMaster()) === "redis-0")
    await retryUntilResolved(() => cluster.vedette("switchover", "--yes"), 60_000);
  await cluster.vedette("connect-master", "--", "SET", "outlives", "its release");
  for (const auth of [false, true]) {
    await cluster.helm("uninstall", "cache");
    const listPodsArgs = ["get", "pods", "-o", "name", "-l", "app.kubernetes.io/name=vedette"];
    await retryUntilResolved(async () => expect(await cluster.kubectl(...listPodsArgs)).toBe(""));
    const installWithFewerReplicas = cluster.helm(
      "install",
      "cache",
      "./chart",
      "--set",
      "replica.replicas=1",
    );
    await expect(installWithFewerReplicas).rejects.toThrow("with 2 replicas first");
    await cluster.helm("install", "cache", "./chart", ...HELM_ARGS, "--set", `auth.enabled=${auth}`);
    await cluster.waitUntilHealthy();
    expect(await cluster.vedette("connect-master", "--", "GET", "outlives")).toBe("its release");
  }
});

it("supports the usual commands on a Helm release, but refuses up and down", async () => {
  await ensureInstalled();
  await retryUntilResolved(() => cluster.vedette("switchover", "--yes"), 60_000);
  expect(runVedetteSync(dir, "up")).toMatchObject({
    code: 1,
    err: expect.stringMatching(/managed by a Helm release[^]*helm upgrade/),
  });
  expect(runVedetteSync(dir, "down")).toMatchObject({
    code: 1,
    err: expect.stringContaining("helm uninstall"),
  });
  await cluster.vedette("flush-all", "--yes");
  await adoptStandalonePod();
  await cluster.helm("uninstall", "cache");
  const { deleted } = JSON.parse(await cluster.vedette("clean", "--yes", "--json")) as {
    deleted: { kind: string }[];
  };
  expect(deleted.map(({ kind }) => kind)).toContain("persistentvolumeclaim");
  expect(await cluster.kubectl("get", "pvc,lease,service", "-o", "name")).toBe("");
});

/** Installs the current chart, unless a release exists. */
async function ensureInstalled(): Promise<void> {
  if ((await cluster.helm("list", "--short")) !== "") return;
  await cluster.apply(await cluster.vedette("render", "--bundle"));
  await cluster.helm("install", "cache", "./chart", ...HELM_ARGS);
  await cluster.waitUntilHealthy();
}

/** Builds Vedette from the commit before the chart's last change, and returns the directory. */
async function buildPreviousVersion(): Promise<string> {
  const root = join(dir, "before");
  mkdirSync(root);
  await execForOutput("sh", ["-c", 'git archive "$(git rev-list -1 HEAD -- chart)~" | tar -x -C "$0"', root]);
  symlinkSync(resolve("node_modules"), join(root, "node_modules"));
  await execForOutput(process.execPath, [join(root, "scripts/build.mjs")]);
  return root;
}

/**
 * Adopts a standalone Redis that runs in an unmanaged pod, and switches over to the cluster with the kubectl
 * plugin.
 */
async function adoptStandalonePod(): Promise<void> {
  const container = {
    name: "old",
    image: cluster.topology.images.redis,
    command: ["redis-server", "--requirepass", "ancient", "--dir", "/tmp"],
    securityContext: { ...POD_SECURITY_CONTEXT, readOnlyRootFilesystem: false },
  };
  await cluster.apply(
    JSON.stringify({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: "old" },
      spec: { containers: [container] },
    }),
  );
  await cluster.kubectl("wait", "--for=condition=Ready", "pod/old", "--timeout=2m");
  const runOnOldPod = (...command: string[]) =>
    cluster.kubectl("exec", "old", "--", "redis-cli", "--no-auth-warning", "-a", "ancient", ...command);
  await expect.poll(() => runOnOldPod("SET", "from", "before").catch(String), { timeout: 20_000 }).toBe("OK");
  const address = await cluster.kubectl("get", "pod", "old", "-o", "jsonpath={.status.podIP}");
  const adopted = runVedetteWithEnv(
    { REDISCLI_AUTH: "ancient" },
    dir,
    "adopt",
    `${address}:6379`,
    "--accept",
    "maxmemory,maxmemory-policy",
    "--yes",
  );
  expect(adopted, adopted.err).toMatchObject({
    code: 0,
    out: expect.stringContaining("1 key on that server, 1 in the cluster"),
  });

  const pluginResult = spawnSync(
    process.execPath,
    [resolve("dist/kubectl-vedette.js"), "-n", cluster.namespace, "switchover", "--yes"],
    {
      encoding: "utf8",
    },
  );
  expect(pluginResult.status, pluginResult.stderr).toBe(0);
  expect(runVedetteSync(dir, "connect-master", "--", "GET", "from").out).toBe("before\n");
}
