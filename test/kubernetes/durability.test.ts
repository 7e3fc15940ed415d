import { expect, it, onTestFinished } from "vitest";
import { runVedetteSync } from "../support/cli.ts";
import { KubernetesCluster } from "../support/kubernetes/kubernetes-cluster.ts";

async function createNamespace(): Promise<KubernetesCluster> {
  const cluster = new KubernetesCluster();
  onTestFinished(() => cluster.destroy());
  await cluster.create();
  return cluster;
}

const readDeployedConfig = (cluster: KubernetesCluster) =>
  cluster.kubectl("get", "configmap", "cache-topology", "-o", "jsonpath={.data}");

it("leaves noeviction and lowers the durability only if `vedette up` accepts both", async () => {
  const cluster = await createNamespace();
  cluster.configure("profile: store\n");
  await cluster.vedette("up");
  const before = await readDeployedConfig(cluster);
  cluster.configure("profile: cache\n");
  for (const command of [["up"], ["up", "--accept", "eviction"]])
    expect(runVedetteSync(cluster.dir, ...command)).toMatchObject({
      code: 2,
      err: expect.stringMatching(/fenced to async[^]*up --accept eviction,durability/),
    });
  expect(await readDeployedConfig(cluster)).toBe(before);
  await cluster.vedette("up", "--accept", "eviction,durability");
  expect(await cluster.vedette("connect-master", "--", "CONFIG", "GET", "maxmemory-policy")).toContain(
    "allkeys-lru",
  );
});

it("lowers the durability with Helm only after the annotation has been removed", async () => {
  const cluster = await createNamespace();
  await cluster.deployChart("install", { config: { durability: "confirmed" } });
  const before = await readDeployedConfig(cluster);
  const lower = () => cluster.deployChart("upgrade", { config: { durability: "fenced" } });
  await expect(lower()).rejects.toThrow(/confirmed to fenced[^]*vedette\.io\/durability-/);
  expect(await readDeployedConfig(cluster)).toBe(before);
  await cluster.kubectl("annotate", "configmap", "cache-topology", "vedette.io/durability-");
  await lower();
  expect(await readDeployedConfig(cluster)).not.toBe(before);
});

it("turns a store into a cache with Helm after the commands of the first refusal", async () => {
  const cluster = await createNamespace();
  await cluster.deployChart("install", { config: { profile: "store" } });
  await cluster.waitForRollout();
  const cache = { config: { profile: "cache" } };
  await cluster.ensureMaster("redis-2"); // replaced first, so the master changes during the rollout
  const refusal = await cluster.deployChart("upgrade", cache).then(() => "accepted", String);
  expect(refusal).toContain("vedette.io/durability-");
  await cluster.kubectl("annotate", "configmap", "cache-topology", "vedette.io/durability-");
  const commands = refusal.match(/connect redis-\d -- CONFIG SET .*/g) ?? [];
  expect(commands).toHaveLength(3);
  for (const command of commands) await cluster.vedetteInPod(...command.split(" "));
  await cluster.deployChart("upgrade", cache);
  await cluster.waitForRollout();
});
