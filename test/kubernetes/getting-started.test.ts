import { expect, it, onTestFinished } from "vitest";
import { spawnVedette } from "../support/cli.ts";
import { KubernetesCluster } from "../support/kubernetes/kubernetes-cluster.ts";

/** Tests the first commands of `docs/guides/kubernetes.md` in an empty namespace, without retries. */

async function createNamespace(): Promise<KubernetesCluster> {
  const cluster = new KubernetesCluster();
  onTestFinished(() => cluster.destroy());
  await cluster.create();
  return cluster;
}

it("goes from `helm install` to a passing drill without the CLI on the workstation", async () => {
  const cluster = await createNamespace();
  await cluster.deployChart("install", {}, "--wait");
  expect(await cluster.helm("test", "cache")).toMatch(/Phase:\s+Succeeded/);
  expect(await cluster.vedetteInPod("status")).toContain("writes OK");
  await cluster.vedetteInPod("switchover", "--yes");
  expect(await cluster.vedetteInPod("drill", "kill", "--yes")).toContain("1 of 1 drill passed");
});

it("reports the exceeded quota while `vedette up` waits for the pods", async () => {
  const cluster = await createNamespace();
  await cluster.kubectl("create", "quota", "small", "--hard=limits.memory=64Mi");
  expect(await cluster.vedette("up", "--dry-run")).toContain("statefulset/cache-redis created");
  const up = spawnVedette(cluster.dir, "up");
  onTestFinished(() => void up.kill());
  let stderr = "";
  up.stderr?.on("data", (chunk: Buffer) => (stderr += chunk.toString()));
  await expect
    .poll(() => stderr, { timeout: 120_000 })
    .toMatch(
      /cache-redis: Kubernetes refuses to create a pod or claim: exceeded quota: small.*limits\.memory/,
    );
});
