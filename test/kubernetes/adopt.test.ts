import { afterAll, beforeAll, expect, it } from "vitest";
import { vedetteWith } from "../kit/cli.ts";
import { inTheEnd, KubernetesCluster } from "../kit/kubernetes-cluster.ts";
import { makeClientPods, PodWriter, RESTRICTED } from "../kit/pod-writer.ts";

/** The way from Bitnami's chart that docs/kubernetes.md tells. Its images are not to be had, so pods are made as it makes them. */

const cluster = new KubernetesCluster();
const PASSWORD = "ancient";
const hostOf = (pod: string) => `${pod}.shop-headless.${cluster.namespace}.svc.cluster.local`;

const SERVER = `exec redis-server --dir /tmp --requirepass ${PASSWORD} --masterauth ${PASSWORD} --replica-announce-ip ${hostOf("$POD")} \\
  $([ "$POD" = shop-node-0 ] || echo --replicaof ${hostOf("shop-node-0")} 6379)`;

const SENTINEL = `until getent hosts ${hostOf("shop-node-0")}; do sleep 1; done
cat >/tmp/sentinel.conf <<END
dir /tmp
requirepass ${PASSWORD}
sentinel resolve-hostnames yes
sentinel announce-hostnames yes
sentinel announce-ip ${hostOf("$POD")}
sentinel monitor cache ${hostOf("shop-node-0")} 6379 2
sentinel auth-pass cache ${PASSWORD}
sentinel down-after-milliseconds cache 60000
END
exec redis-server /tmp/sentinel.conf --sentinel`;

/** A server and a Sentinel in each of three pods, which know one another by name. */
function shop(): object {
  const [labels, { redis: image }] = [{ app: "shop" }, cluster.topology.docker.images];
  const containers = Object.entries({ redis: SERVER, sentinel: SENTINEL }).map(([name, script]) => ({
    name,
    image,
    command: ["sh", "-c", script],
    env: [{ name: "POD", valueFrom: { fieldRef: { fieldPath: "metadata.name" } } }],
    securityContext: { ...RESTRICTED, readOnlyRootFilesystem: false },
  }));
  const service = { clusterIP: "None", publishNotReadyAddresses: true, selector: labels };
  const set = {
    serviceName: "shop-headless",
    replicas: 3,
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers } },
  };
  const items = [
    { apiVersion: "v1", kind: "Service", metadata: { name: "shop-headless" }, spec: service },
    { apiVersion: "apps/v1", kind: "StatefulSet", metadata: { name: "shop-node" }, spec: set },
  ];
  return { apiVersion: "v1", kind: "List", items };
}

function atOld(pod: number, port: number, ...command: string[]): Promise<string> {
  const cli = ["redis-cli", "--no-auth-warning", "-a", PASSWORD, "-p", String(port)];
  return cluster.kubectl("exec", `shop-node-${pod}`, "-c", "redis", "--", ...cli, ...command);
}

const toldByOld = async (pod: number) =>
  (await atOld(pod, 26379, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "cache")).split("\n")[0];

beforeAll(async () => {
  await cluster.create("redis: { replicas: 2 }\n");
  await cluster.apply(JSON.stringify(shop()));
  await cluster.vedette("up");
  await makeClientPods(cluster);
  await inTheEnd(async () =>
    expect(await atOld(0, 26379, "INFO", "sentinel")).toContain("slaves=2,sentinels=3"),
  );
});
afterAll(() => cluster.destroy());

it("takes the place of a release of Bitnami's chart, whose Sentinels lead its clients to the new master", async () => {
  await atOld(0, 6379, "SET", "from", "before");
  const env = { REDISCLI_AUTH: PASSWORD };
  const list = (pods: number[], port: number) =>
    pods.map((pod) => `${hostOf(`shop-node-${pod}`)}:${port}`).join();
  const peers = ["--sentinels", list([0, 1, 2], 26379), "--replicas", list([1, 2], 6379)];
  const accept = ["--accept", "maxmemory,maxmemory-policy,user:default"];
  const adopted = vedetteWith(
    env,
    cluster.dir,
    "adopt",
    `${await toldByOld(0)}:6379`,
    ...peers,
    ...accept,
    "--yes",
  );
  expect(adopted, adopted.err).toMatchObject({ code: 0 });
  // Pods that are replaced meanwhile go on with it.
  await cluster.kubectl("delete", "pod", "cache-redis-1", ...[0, 1, 2].map((at) => `cache-sentinel-${at}`));
  await inTheEnd(() => cluster.kubectl("wait", "--for=condition=Ready", "pods", "--all", "--timeout=10s"));
  expect(await cluster.kubectl("logs", "cache-sentinel-0", "-c", "sentinel")).not.toContain(
    `+monitor master cache ${await cluster.field("service/cache-redis-0", ".spec.clusterIP")} `,
  );
  await inTheEnd(
    async () => expect(await cluster.kubectl("logs", "cache-redis-1", "-c", "redis")).toContain("is in sync"),
    60_000,
  );
  await atOld(0, 6379, "SET", "until", "the end");
  const writer = await PodWriter.start(cluster);
  await inTheEnd(() => cluster.vedette("switchover", "--yes"), 60_000);
  await writer.writesAgain(true);
  const { lost, longestGapMs } = await writer.end();
  expect(lost).toBe(0);
  expect(longestGapMs).toBeLessThan(cluster.topology.sentinel.downAfterMs);

  const address = await cluster.field(`service/cache-${await cluster.master()}`, ".spec.clusterIP");
  for (const pod of [0, 1, 2]) await expect.poll(() => toldByOld(pod), { timeout: 30_000 }).toBe(address);
  await cluster.kubectl("scale", "statefulset/shop-node", "--replicas=0");
  await inTheEnd(async () =>
    expect(await cluster.kubectl("get", "pods", "-l", "app=shop", "-o", "name")).toBe(""),
  );
  await cluster.vedette("adopt", "--finish", "--yes");
  await cluster.whole();
  expect(await cluster.vedette("connect-master", "--", "MGET", "from", "until")).toBe("before\nthe end");
  expect(await cluster.vedette("drill", "kill", "--yes")).toContain("1 of 1 drill passed");
});
