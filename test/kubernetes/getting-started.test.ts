import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { runVedetteSync } from "../support/cli.ts";
import { retryUntilResolved, KubernetesCluster } from "../support/kubernetes-cluster.ts";

/**
 * Tests the first commands of `docs/guides/kubernetes.md`, without retries, and the configuration changes that
 * typically follow.
 */

const cluster = new KubernetesCluster();
const NO_AUTH_CONFIG = "redis: { replicas: 2 }\nsecurity: { auth: off }\n";

beforeAll(async () => {
  await cluster.create();
  cluster.configure(NO_AUTH_CONFIG, ", networkPolicy: on");
  await cluster.kubectl("create", "quota", "shared", "--hard=requests.cpu=8,requests.memory=16Gi");
});
afterAll(() => cluster.destroy());

const listPendingChanges = async () =>
  (JSON.parse(await cluster.vedette("up", "--dry-run", "--json")) as { changes: string[] }).changes;

const matchRefusal = (message: string) => ({ code: 1, err: expect.stringContaining(message) });

const isBootstrapping = async () =>
  (await cluster.getField("configmap/cache-topology", ".data.bootstrap")) !== "";

/** Starts the cluster with this configuration unless it has been started, and writes the key `kept`. */
async function ensureStarted(yaml: string, kubernetesYaml = ""): Promise<void> {
  if ((await cluster.kubectl("get", "statefulsets", "-o", "name")) === "") {
    cluster.configure(yaml, kubernetesYaml);
    await cluster.vedette("up");
  }
  await cluster.waitUntilHealthy();
  await cluster.vedette("connect-master", "--", "SET", "kept", "1");
}

it("goes from an empty namespace to a passing drill with the introductory commands", async () => {
  const defaultCluster = new KubernetesCluster();
  onTestFinished(() => defaultCluster.destroy());
  await defaultCluster.create();
  await defaultCluster.vedette("up");
  expect(await defaultCluster.vedette("status")).toContain("writes OK");
  await defaultCluster.vedette("switchover", "--yes");
  expect(await defaultCluster.vedette("drill", "kill", "--yes")).toContain("1 of 1 drill passed");
});

it("starts in a namespace with a resource quota, with the first master in bootstrap mode", async () => {
  expect(await listPendingChanges()).toContain("statefulset/cache-redis created");
  await cluster.vedette("up");
  expect(await cluster.vedette("status")).toContain("writes OK");
  expect(await isBootstrapping()).toBe(true);
});

it("enables ACL users and removes the network policy of a stopped cluster, but refuses to remove nodes or resize volumes", async () => {
  await ensureStarted(NO_AUTH_CONFIG, ", networkPolicy: on");
  await cluster.vedette("down");
  cluster.configure("redis: { replicas: 1 }\n");
  expect(runVedetteSync(cluster.dir, "up")).toMatchObject(matchRefusal("redis.replicas: 2 first"));
  cluster.configure(NO_AUTH_CONFIG, ", supervisorStorage: 2Gi");
  expect(runVedetteSync(cluster.dir, "up")).toMatchObject(matchRefusal("--cascade=orphan"));

  cluster.configure("redis: { replicas: 2 }\n");
  expect(await listPendingChanges()).toEqual(
    expect.arrayContaining([
      "statefulset/cache-redis changed",
      expect.stringMatching(/^networkpolicy.* deleted$/),
    ]),
  );
  await cluster.vedette("up");
  expect(await listPendingChanges()).toEqual([]);
  expect(await isBootstrapping()).toBe(false);
  expect(await cluster.vedette("connect-master", "--", "GET", "kept")).toBe("1");
  expect(await cluster.kubectl("exec", "cache-redis-0", "--", "redis-cli", "PING")).toContain("NOAUTH");
});

it("keeps the master and the data after the Services are recreated with new addresses", async () => {
  await ensureStarted("redis: { replicas: 2 }\n");
  const master = (await cluster.getMaster()) === "redis-1" ? "redis-2" : "redis-1";
  await retryUntilResolved(() => cluster.vedette("switchover", "--to", master, "--yes"), 60_000);
  const getServiceAddress = () => cluster.getField(`service/cache-${master}`, ".spec.clusterIP");
  const before = await getServiceAddress();
  await cluster.kubectl("delete", "services", "--all");
  await cluster.vedette("down");
  await cluster.vedette("up");
  await cluster.waitUntilHealthy();
  expect(await getServiceAddress()).not.toBe(before);
  expect(await cluster.getMaster()).toBe(master);
  expect(await cluster.vedette("connect-master", "--", "GET", "kept")).toBe("1");
  expect(cluster.lostWriteCounts).toEqual([]);
});

it("applies a new volume size after the StatefulSets are deleted with --cascade=orphan", async () => {
  await ensureStarted("redis: { replicas: 2 }\n");
  cluster.configure("redis: { replicas: 2 }\n", ", supervisorStorage: 2Gi");
  await cluster.kubectl(
    "delete",
    "statefulset",
    "--cascade=orphan",
    "-l",
    "app.kubernetes.io/instance=cache",
  );
  await cluster.vedette("up");
  expect(
    await cluster.getField("statefulset/cache-supervisor", ".spec.volumeClaimTemplates[0]..storage"),
  ).toBe("2Gi");
  expect(await cluster.vedette("connect-master", "--", "GET", "kept")).toBe("1");
});
