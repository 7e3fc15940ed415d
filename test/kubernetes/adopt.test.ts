import { expect, it } from "vitest";
import { runVedetteWithEnv } from "../support/cli.ts";
import { retryUntilResolved } from "../support/kubernetes/kubernetes-cluster.ts";
import {
  createClientPods,
  PodWriter,
  POD_RESOURCES,
  POD_SECURITY_CONTEXT,
} from "../support/kubernetes/pod-writer.ts";
import { useKubernetesCluster } from "../support/kubernetes/shared-kubernetes-cluster.ts";

/**
 * Tests the migration from Bitnami's chart that `docs/guides/migration.md` describes. Bitnami's images are
 * unavailable, so the test creates equivalent pods.
 */

const cluster = useKubernetesCluster(async () => {
  await cluster.apply(JSON.stringify(createBitnamiManifests()));
  await cluster.vedette("up");
  await createClientPods(cluster);
  await retryUntilResolved(async () =>
    expect(await runOnOldPod(0, 26379, "INFO", "sentinel")).toContain("slaves=2,sentinels=3"),
  );
});
const PASSWORD = "ancient";
const getPodHostname = (pod: string) => `${pod}.shop-headless.${cluster.namespace}.svc.cluster.local`;

const SERVER_SCRIPT = `exec redis-server --dir /tmp --requirepass ${PASSWORD} --masterauth ${PASSWORD} --replica-announce-ip ${getPodHostname("$POD")} \\
  $([ "$POD" = shop-node-0 ] || echo --replicaof ${getPodHostname("shop-node-0")} 6379)`;

const SENTINEL_SCRIPT = `until redis-cli --no-auth-warning -a ${PASSWORD} -h ${getPodHostname("shop-node-0")} PING; do sleep 1; done
cat >/tmp/sentinel.conf <<END
dir /tmp
requirepass ${PASSWORD}
sentinel resolve-hostnames yes
sentinel announce-hostnames yes
sentinel announce-ip ${getPodHostname("$POD")}
sentinel monitor cache ${getPodHostname("shop-node-0")} 6379 2
sentinel auth-pass cache ${PASSWORD}
sentinel down-after-milliseconds cache 60000
END
exec redis-server /tmp/sentinel.conf --sentinel`;

/**
 * Returns the manifests of the existing deployment: three pods that each run a server and a Sentinel and
 * address each other by hostname.
 */
function createBitnamiManifests(): object {
  const [labels, { redis: image }] = [{ app: "shop" }, cluster.topology.images];
  const containers = Object.entries({ redis: SERVER_SCRIPT, sentinel: SENTINEL_SCRIPT }).map(
    ([name, script]) => ({
      name,
      image,
      command: ["sh", "-c", script],
      env: [{ name: "POD", valueFrom: { fieldRef: { fieldPath: "metadata.name" } } }],
      resources: POD_RESOURCES,
      securityContext: { ...POD_SECURITY_CONTEXT, readOnlyRootFilesystem: false },
    }),
  );
  const service = { clusterIP: "None", publishNotReadyAddresses: true, selector: labels };
  const statefulSet = {
    serviceName: "shop-headless",
    replicas: 3,
    podManagementPolicy: "Parallel",
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers, terminationGracePeriodSeconds: 5 } },
  };
  const items = [
    { apiVersion: "v1", kind: "Service", metadata: { name: "shop-headless" }, spec: service },
    { apiVersion: "apps/v1", kind: "StatefulSet", metadata: { name: "shop-node" }, spec: statefulSet },
  ];
  return { apiVersion: "v1", kind: "List", items };
}

function runOnOldPod(pod: number, port: number, ...command: string[]): Promise<string> {
  const cli = ["redis-cli", "--no-auth-warning", "-a", PASSWORD, "-p", String(port)];
  return cluster.kubectl("exec", `shop-node-${pod}`, "-c", "redis", "--", ...cli, ...command);
}

const queryOldSentinelMaster = async (pod: number) =>
  (await runOnOldPod(pod, 26379, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "cache")).split("\n")[0];

it("adopts a Bitnami chart release, and the old Sentinels direct clients to the new master", async () => {
  await runOnOldPod(0, 6379, "SET", "from", "before");
  const env = { REDISCLI_AUTH: PASSWORD };
  const formatAddresses = (pods: number[], port: number) =>
    pods.map((pod) => `${getPodHostname(`shop-node-${pod}`)}:${port}`).join();
  const peers = [
    "--sentinels",
    formatAddresses([0, 1, 2], 26379),
    "--replicas",
    formatAddresses([1, 2], 6379),
  ];
  const accept = ["--accept", "maxmemory,maxmemory-policy,user:default"];
  const adopted = runVedetteWithEnv(
    env,
    cluster.dir,
    "adopt",
    `${await queryOldSentinelMaster(0)}:6379`,
    ...peers,
    ...accept,
    "--yes",
  );
  expect(adopted, adopted.err).toMatchObject({ code: 0 });
  // Pods that are replaced during the adoption must resume it.
  await cluster.kubectl(
    "delete",
    "pod",
    "cache-redis-1",
    ...[0, 1, 2].map((index) => `cache-sentinel-${index}`),
  );
  await retryUntilResolved(() =>
    cluster.kubectl("wait", "--for=condition=Ready", "pods", "--all", "--timeout=10s"),
  );
  expect(await cluster.kubectl("logs", "cache-sentinel-0", "-c", "sentinel")).not.toContain(
    `+monitor master cache ${await cluster.getField("service/cache-redis-0", ".spec.clusterIP")} `,
  );
  await retryUntilResolved(
    async () =>
      expect(await cluster.kubectl("logs", "cache-redis-1", "-c", "redis")).toContain(
        "in sync with the master",
      ),
    60_000,
  );
  await runOnOldPod(0, 6379, "SET", "until", "the end");
  const writer = await PodWriter.start(cluster);
  await retryUntilResolved(() => cluster.vedette("switchover", "--yes"), 60_000);
  await writer.waitForWrites(true);
  const { lost, longestGapMs } = await writer.stopAndVerify();
  expect(lost).toBe(0);
  expect(longestGapMs).toBeLessThan(cluster.topology.sentinel.downAfterMs);

  const address = await cluster.getField(`service/cache-${await cluster.getMaster()}`, ".spec.clusterIP");
  for (const pod of [0, 1, 2])
    await expect.poll(() => queryOldSentinelMaster(pod), { timeout: 30_000 }).toBe(address);
  await cluster.kubectl("scale", "statefulset/shop-node", "--replicas=0");
  await retryUntilResolved(async () =>
    expect(await cluster.kubectl("get", "pods", "-l", "app=shop", "-o", "name")).toBe(""),
  );
  await cluster.vedette("adopt", "--commit", "--accept", "unreachable", "--yes");
  await cluster.waitUntilHealthy();
  expect(await cluster.vedette("connect-master", "--", "MGET", "from", "until")).toBe("before\nthe end");
  expect(await cluster.vedette("drill", "kill", "--yes")).toContain("1 of 1 drill passed");
});
