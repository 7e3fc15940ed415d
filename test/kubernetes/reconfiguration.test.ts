import { readFileSync, writeFileSync } from "node:fs";
import { expect, it } from "vitest";
import { runVedetteSync } from "../support/cli.ts";
import { useKubernetesCluster } from "../support/kubernetes/shared-kubernetes-cluster.ts";

/** Tests the changes that `vedette up` cannot apply with a rolling update. */

const NO_AUTH_CONFIG = "security: { auth: off }\n";
const ACL_CONFIG = "security: { auth: acl }\n";

const cluster = useKubernetesCluster(async () => {
  // If the network plugin enforces policies, this also tests that the egress rules allow all that the pods need.
  cluster.configure(
    NO_AUTH_CONFIG,
    ", networkPolicy: on, values: { networkPolicy: { allowExternalEgress: false } }",
  );
  await cluster.vedette("up");
  await cluster.vedette("connect-master", "--", "SET", "kept", "1");
});

const listPendingChanges = async () =>
  (JSON.parse(await cluster.vedette("up", "--dry-run", "--json")) as { changes: string[] }).changes;

const isBootstrapping = async () =>
  (await cluster.getField("configmap/cache-topology", ".data.bootstrap")) !== "";

function expectUpToRefuse(message: string): void {
  expect(runVedetteSync(cluster.dir, "up")).toMatchObject({ code: 1, err: expect.stringContaining(message) });
}

it("keeps the master and the data across a down and up that enables ACL users and recreates the Services", async () => {
  expect(await isBootstrapping()).toBe(true);
  await cluster.ensureMaster("redis-1");
  // With restricted egress, this needs DNS, and the Kubernetes API to have moved the master's label.
  const readRole = () =>
    cluster.kubectl("exec", "cache-redis-0", "--", "redis-cli", "-h", "cache-master", "ROLE");
  await expect.poll(readRole, { timeout: 60_000, interval: 1_000 }).toMatch(/^master/);
  await cluster.vedette("backup");
  expect(await cluster.vedette("backup", "list")).not.toContain("OTHER CLUSTER");
  cluster.configure(ACL_CONFIG);
  expectUpToRefuse("vedette down");

  const getServiceAddress = () => cluster.getField("service/cache-redis-1", ".spec.clusterIP");
  const oldAddress = await getServiceAddress();
  await cluster.kubectl("delete", "services", "--all");
  expect(JSON.parse(await cluster.vedette("down", "--json"))).toMatchObject({ state: "down" });
  cluster.configure("durability: fenced\nredis: { replicas: 1 }\n");
  expectUpToRefuse("redis.replicas: 2 first");

  cluster.configure(ACL_CONFIG);
  expect(await listPendingChanges()).toEqual(
    expect.arrayContaining([
      "statefulset/cache-redis changed",
      ...["ingress", "egress", "api-egress"].map((suffix) =>
        expect.stringMatching(new RegExp(`^networkpolicy.*/cache-${suffix} deleted$`)),
      ),
    ]),
  );
  await cluster.vedette("up");
  await cluster.waitUntilHealthy();
  expect(await listPendingChanges()).toEqual([]);
  expect(await isBootstrapping()).toBe(false);
  expect(await getServiceAddress()).not.toBe(oldAddress);
  expect(await cluster.getMaster()).toBe("redis-1");
  expect(await cluster.vedette("connect-master", "--", "GET", "kept")).toBe("1");
  expect(cluster.lostWriteCounts).toEqual([]);
  expect(await cluster.kubectl("exec", "cache-redis-0", "--", "redis-cli", "PING")).toContain("NOAUTH");
  // New Services may mean a copied namespace, whose backups belong to the original.
  expect(await cluster.vedette("backup", "list")).toContain("OTHER CLUSTER");
});

it("applies a new volume size only after the StatefulSets are deleted with --cascade=orphan", async () => {
  // Edit the deployed file, so that the size is the only change whether or not the previous test has run.
  const deployed = readFileSync(cluster.file, "utf8");
  writeFileSync(cluster.file, deployed.replace("kubernetes: {", "kubernetes: { supervisorStorage: 2Gi,"));
  expectUpToRefuse("--cascade=orphan");
  await cluster.kubectl(
    "delete",
    "statefulset",
    "--cascade=orphan",
    "-l",
    "app.kubernetes.io/instance=cache",
  );
  const resized = readFileSync(cluster.file, "utf8");
  writeFileSync(cluster.file, `${resized.replace(/^images:.*\n/m, "")}\nimages: { redis: "redis:99.0.0" }\n`);
  expectUpToRefuse("while their StatefulSet is missing");
  writeFileSync(cluster.file, resized);
  await cluster.vedette("up");
  expect(
    await cluster.getField("statefulset/cache-supervisor", ".spec.volumeClaimTemplates[0]..storage"),
  ).toBe("2Gi");
  expect(await cluster.vedette("connect-master", "--", "GET", "kept")).toBe("1");
});

it("keeps the server release of volumes that have neither a StatefulSet nor a pod", async () => {
  const image = await cluster.getField("statefulset/cache-redis", ".spec.template.spec.containers[0].image");
  const annotation = ".metadata.annotations.vedette\\.io/server-image";
  expect(await cluster.getField("configmap/cache-topology", annotation)).toBe(image);
  await cluster.vedette("down");
  await cluster.kubectl("delete", "statefulset", "--all");
  const annotate = (...args: string[]) => cluster.kubectl("annotate", "configmap", "cache-topology", ...args);
  await annotate("--overwrite", "vedette.io/server-image=redis:6.2.0"); // an earlier default
  expectUpToRefuse("its nodes use redis:6.2.0");
  expectUpToRefuse("kubectl annotate configmap cache-topology vedette.io/server-image-");
  await annotate("vedette.io/server-image-");
  await cluster.vedette("up");
  expect(await cluster.getField("configmap/cache-topology", annotation)).toBe(image);
  expect(await cluster.vedette("connect-master", "--", "GET", "kept")).toBe("1");
});
