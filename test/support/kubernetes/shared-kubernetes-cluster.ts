import { afterAll, beforeEach } from "vitest";
import { KubernetesCluster } from "./kubernetes-cluster.ts";

/**
 * Shares one cluster between the tests of a file. Each test starts when the cluster is healthy.
 *
 * A failed test may leave the cluster broken, so the next test gets a new one. If the deployment fails, all
 * remaining tests fail at once with its error.
 *
 * @param deploy starts the cluster in a namespace that exists, with the default configuration file
 */
export function useKubernetesCluster(
  deploy: (cluster: KubernetesCluster) => Promise<unknown>,
): KubernetesCluster {
  const cluster = new KubernetesCluster();
  let deployment: Promise<unknown> | null = null;
  beforeEach(async ({ onTestFailed }) => {
    deployment ??= cluster.create().then(() => deploy(cluster));
    await deployment;
    onTestFailed(async () => {
      deployment = null;
      await printClusterState(cluster);
      await cluster.reset();
    });
    await cluster.waitUntilHealthy();
  });
  afterAll(() => cluster.destroy());
  return cluster;
}

/** Prints the information that helps to explain a failure, before the namespace is deleted. */
async function printClusterState(cluster: KubernetesCluster): Promise<void> {
  const commands = [
    ["get", "pods", "--output=wide", "--label-columns=vedette.io/role"],
    ["get", "events", "--field-selector=type=Warning"],
    ["logs", "--selector=app.kubernetes.io/name=vedette", "--prefix", "--tail=25", "--ignore-errors"],
  ];
  for (const args of commands)
    console.error(await cluster.kubectl(...args, "--request-timeout=10s").catch(String));
}
