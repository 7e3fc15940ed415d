import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { vedette } from "../kit/cli.ts";
import { inTheEnd, KubernetesCluster } from "../kit/kubernetes-cluster.ts";

/** The commands with which docs/kubernetes.md begins, none of them typed twice, and what people change next. */

const cluster = new KubernetesCluster();
const OPEN = "redis: { replicas: 2 }\nsecurity: { auth: off }\n";

beforeAll(async () => {
  await cluster.create();
  cluster.configure(OPEN, ", networkPolicy: on");
  await cluster.kubectl("create", "quota", "shared", "--hard=requests.cpu=8,requests.memory=16Gi");
});
afterAll(() => cluster.destroy());

const changes = async () =>
  (JSON.parse(await cluster.vedette("up", "--dry-run", "--json")) as { changes: string[] }).changes;

const refused = (words: string) => ({ code: 1, err: expect.stringContaining(words) });

const isNewborn = async () => (await cluster.field("configmap/cache-topology", ".data.newborn")) !== "";

it("five commands lead from nothing to a drill that passes", async () => {
  const plain = new KubernetesCluster();
  onTestFinished(() => plain.destroy());
  await plain.create();
  await plain.vedette("up");
  expect(await plain.vedette("status")).toContain("writes OK");
  await plain.vedette("switchover", "--yes");
  expect(await plain.vedette("drill", "kill", "--yes")).toContain("1 of 1 drill passed");
});

it("comes up in a namespace with a quota, where its first master waits for no one", async () => {
  expect(await changes()).toContain("statefulset/cache-redis created");
  await cluster.vedette("up");
  expect(await cluster.vedette("status")).toContain("writes OK");
  expect(await isNewborn()).toBe(true);
});

it("what is down gets users and loses its network policy, but neither nodes nor other disks", async () => {
  await cluster.whole();
  await cluster.vedette("connect-master", "--", "SET", "kept", "1");
  await cluster.vedette("down");
  cluster.configure("redis: { replicas: 1 }\n");
  expect(vedette(cluster.dir, "up")).toMatchObject(refused("redis.replicas: 2 first"));
  cluster.configure(OPEN, ", stewardStorage: 2Gi");
  expect(vedette(cluster.dir, "up")).toMatchObject(refused("--cascade=orphan"));

  cluster.configure("redis: { replicas: 2 }\n");
  expect(await changes()).toEqual(
    expect.arrayContaining([
      "statefulset/cache-redis changed",
      expect.stringMatching(/^networkpolicy.* deleted$/),
    ]),
  );
  await cluster.vedette("up");
  expect(await changes()).toEqual([]);
  expect(await isNewborn()).toBe(false);
  expect(await cluster.vedette("connect-master", "--", "GET", "kept")).toBe("1");
  expect(await cluster.kubectl("exec", "cache-redis-0", "--", "redis-cli", "PING")).toContain("NOAUTH");
});

it("disks find one another behind Services that were made anew, under the master that they had", async () => {
  const master = (await cluster.master()) === "redis-1" ? "redis-2" : "redis-1";
  await inTheEnd(() => cluster.vedette("switchover", "--to", master, "--yes"), 60_000);
  const address = () => cluster.field(`service/cache-${master}`, ".spec.clusterIP");
  const before = await address();
  await cluster.kubectl("delete", "services", "--all");
  await cluster.vedette("down");
  await cluster.vedette("up");
  await cluster.whole();
  expect(await address()).not.toBe(before);
  expect(await cluster.master()).toBe(master);
  expect(await cluster.vedette("connect-master", "--", "GET", "kept")).toBe("1");
  expect(cluster.dropped).toEqual([]);
});

it("disks to come are others once the StatefulSets are made anew, as that refusal says", async () => {
  cluster.configure("redis: { replicas: 2 }\n", ", stewardStorage: 2Gi");
  await cluster.kubectl(
    "delete",
    "statefulset",
    "--cascade=orphan",
    "-l",
    "app.kubernetes.io/instance=cache",
  );
  await cluster.vedette("up");
  expect(await cluster.field("statefulset/cache-steward", ".spec.volumeClaimTemplates[0]..storage")).toBe(
    "2Gi",
  );
  expect(await cluster.vedette("connect-master", "--", "GET", "kept")).toBe("1");
});
