import { spawnSync } from "node:child_process";
import { cpSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, it } from "vitest";
import { formatPasswordHashRule } from "../../src/runtimes/shared/node-config/auth-config.ts";
import { runVedetteSync, runVedetteWithEnv } from "../support/cli.ts";
import { getTestChartValues, retryUntilResolved } from "../support/kubernetes/kubernetes-cluster.ts";
import {
  createClientPods,
  measureWritesDuring,
  POD_RESOURCES,
  POD_SECURITY_CONTEXT,
} from "../support/kubernetes/pod-writer.ts";
import { useKubernetesCluster } from "../support/kubernetes/shared-kubernetes-cluster.ts";

/**
 * Tests the Helm chart as the subchart `redis` of an application's release, with a user ID that no image
 * knows. getting-started.test.ts installs the chart by itself.
 */

const RELEASE = "shop";
/** An ID from the range that OpenShift assigns. */
const USER_ID = 1_000_680_000;

const cluster = useKubernetesCluster(async () => {
  writeParentChart();
  await deployRelease("install");
  await createClientPods(cluster);
});
const { dir } = cluster;
const PARENT_CHART = join(dir, "parent");

const runOnMaster = (...command: string[]) => cluster.vedette("connect-master", "--", ...command);

function writeParentChart(): void {
  cpSync("chart", join(PARENT_CHART, "charts/vedette"), { recursive: true });
  const dependencies = [{ name: "vedette", alias: "redis", version: "*", condition: "redis.enabled" }];
  const podSecurityContext = { runAsUser: USER_ID, runAsGroup: 0, fsGroup: USER_ID };
  const files = {
    "Chart.yaml": { apiVersion: "v2", name: "shop", version: "1.0.0", dependencies },
    "values.yaml": {
      redis: { ...getTestChartValues(), enabled: true, fullnameOverride: "cache", podSecurityContext },
    },
  };
  for (const [name, content] of Object.entries(files))
    writeFileSync(join(PARENT_CHART, name), JSON.stringify(content));
}

/** @param settings values of the subchart, each as `PATH=VALUE` */
function deployRelease(command: "install" | "upgrade", ...settings: string[]): Promise<string> {
  return cluster.helm(command, RELEASE, PARENT_CHART, ...settings.map((each) => `--set=redis.${each}`));
}

async function uninstallRelease(): Promise<void> {
  await cluster.helm("uninstall", RELEASE);
  const listPodsArgs = ["get", "pods", "-o", "name", "-l", "app.kubernetes.io/name=vedette"];
  await retryUntilResolved(async () => expect(await cluster.kubectl(...listPodsArgs)).toBe(""));
}

it("passes `helm test` and verifies a backup with an arbitrary user ID", async () => {
  for (const pod of ["redis-0", "sentinel-0", "supervisor-0"])
    expect(await cluster.kubectl("exec", `cache-${pod}`, "--", "id", "-u")).toBe(String(USER_ID));
  expect(await cluster.helm("test", RELEASE)).toMatch(/Phase:\s+Succeeded/);
  expect(await cluster.vedetteInPod("backup")).toContain("verified: loaded in");
});

it("spreads the data nodes and the Sentinels over the Kubernetes nodes", async () => {
  for (const kind of ["redis", "sentinel"]) {
    const machines = await Promise.all(
      [0, 1, 2].map((index) => cluster.getKubernetesNode(`${kind}-${index}`)),
    );
    expect(new Set(machines).size).toBe(3);
  }
});

it("loses no writes during `helm upgrade` and `helm rollback`", async () => {
  const readSamples = async () => (await runOnMaster("CONFIG", "GET", "maxmemory-samples")).split("\n")[1];
  const originalSamples = await readSamples();
  const reportsBefore = cluster.lostWriteCounts.length;
  const { lost, longestGapMs } = await measureWritesDuring(cluster, async () => {
    await deployRelease("upgrade", "config.redis.config.maxmemory-samples=7");
    await cluster.waitForRollout();
    expect(await readSamples()).toBe("7");
    await cluster.helm("rollback", RELEASE);
    await cluster.waitForRollout();
    expect(await readSamples()).toBe(originalSamples);
  });
  expect(lost).toBe(0);
  expect(cluster.lostWriteCounts.slice(reportsBefore)).toEqual([]);
  expect(longestGapMs).toBeLessThan(cluster.topology.sentinel.downAfterMs);
});

it("adds a user to the Sentinels in an upgrade, and removes it in a rollback", async () => {
  const login = ["env", "REDISCLI_AUTH=secret", "redis-cli", "--user", "billing", "-p", "26379"];
  const askSentinel = (...command: string[]) =>
    cluster.kubectl("exec", "cache-sentinel-0", "--", ...login, ...command).catch(String);
  await deployRelease(
    "upgrade",
    `config.redis.config.user=billing on ${formatPasswordHashRule("secret")} ~billing:* +@default`,
  );
  await cluster.waitForRollout();
  expect(await askSentinel("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "cache")).toContain("6379");
  expect(await askSentinel("SENTINEL", "FAILOVER", "cache")).toContain("NOPERM");
  expect(await cluster.vedetteInPod("connect-info", "--user", "billing")).toMatch(/user +billing/);
  await cluster.helm("rollback", RELEASE);
  await cluster.waitForRollout();
  expect(await askSentinel("PING")).toContain("NOAUTH");
});

it("refuses a user whose Secret is missing, adds it from the Secret, and removes it as the guide says", async () => {
  const settings = ["rules=~mail:* +@default", "passwordSecret=mail-redis"].map(
    (each) => `config.security.users.mail.${each}`,
  );
  const ask = (pod: string, port: string, ...command: string[]) =>
    cluster
      .kubectl(
        "exec",
        `cache-${pod}`,
        "--",
        "env",
        "REDISCLI_AUTH=from-the-secret",
        "redis-cli",
        "--user",
        "mail",
        "-p",
        port,
        ...command,
      )
      .catch(String);
  await expect(deployRelease("upgrade", ...settings)).rejects.toThrow("the Secret mail-redis or its key");
  await cluster.kubectl(
    "create",
    "secret",
    "generic",
    "mail-redis",
    "--from-literal=password=from-the-secret",
  );
  await deployRelease("upgrade", ...settings);
  await cluster.waitForRollout();
  expect(await ask("redis-0", "6379", "EXISTS", "mail:1")).toBe("0");
  expect(await ask("redis-0", "6379", "EXISTS", "shop:1")).toContain("NOPERM");
  expect(await ask("sentinel-0", "26379", "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "cache")).toContain("6379");
  expect(await cluster.vedetteInPod("acl")).toContain("user mail on ~mail:*");
  expect(await cluster.vedetteInPod("connect-info", "--user", "mail")).toContain("the Secret mail-redis");
  expect(await cluster.kubectl("get", "configmaps", "-o", "yaml")).not.toContain("from-the-secret");
  const setPassword = (password: string): Promise<string> =>
    cluster.kubectl("patch", "secret", "mail-redis", "-p", JSON.stringify({ stringData: { password } }));
  const readStatus = (): Promise<string> => cluster.vedetteInPod("status").catch(String);
  const polling = { timeout: 180_000, interval: 5_000 };
  await setPassword("changed-in-place");
  await expect.poll(readStatus, polling).toContain("mail-redis was changed");
  await cluster.vedetteInPod("restart", "--yes"); // as the finding advises
  await expect.poll(readStatus, polling).not.toContain("mail-redis");
  const removal = ["--reset-then-reuse-values", "--set=redis.config.security.users.mail=null"];
  await cluster.helm("upgrade", RELEASE, PARENT_CHART, ...removal);
  await cluster.waitForRollout();
  expect(await ask("redis-0", "6379", "PING")).toContain("NOAUTH");
  expect(await ask("sentinel-0", "26379", "PING")).toContain("NOAUTH");
});

it("refuses an upgrade that changes the cluster name or the user ID", async () => {
  await expect(deployRelease("upgrade", "fullnameOverride=store")).rejects.toThrow("from cache to store");
  await expect(deployRelease("upgrade", "podSecurityContext.runAsUser=999")).rejects.toThrow(
    `Set this value to ${USER_ID}`,
  );
});

it("refuses `vedette up` and `vedette down`, and advises Helm instead", async () => {
  expect(runVedetteSync(dir, "up")).toMatchObject({
    code: 1,
    err: expect.stringMatching(/managed by a Helm release[^]*helm upgrade shop/),
  });
  expect(runVedetteSync(dir, "down")).toMatchObject({
    code: 1,
    err: expect.stringContaining("helm uninstall shop"),
  });
  await expect(cluster.vedetteInPod("down")).rejects.toThrow("cannot run inside a pod");
  const checklist = runVedetteSync(dir, "doctor", "--production", "--json").out;
  expect(checklist).toContain("set metrics.enabled: true in the Helm values, then run helm upgrade shop");
  expect(checklist).not.toMatch(/vedette up|vedette\.yaml/);
});

it("adopts a standalone Redis", async () => {
  await cluster.vedette("flush-all", "--yes");
  await adoptStandalonePod();
  await cluster.kubectl("delete", "pod", "old");
  // The address of a deleted pod does not refuse connections, so Vedette cannot detect that the server has stopped.
  await cluster.vedette("adopt", "--commit", "--accept", "unreachable", "--yes");
});

// This test deletes the shared cluster, so it must stay the last one.
it("keeps the data and the passwords for the next release until `vedette clean`", async () => {
  await cluster.ensureMaster("redis-2");
  await runOnMaster("SET", "outlives", "its release");
  const passwords = await cluster.getField("secret/cache-users", ".data");
  await uninstallRelease();
  await expect(deployRelease("install", "replica.replicas=1")).rejects.toThrow("with 2 replicas first");
  await deployRelease("install", "auth.enabled=false");
  await cluster.waitUntilHealthy();
  const readWithoutPassword = ["exec", "cache-redis-0", "--", "redis-cli", "GET", "outlives"];
  expect(await cluster.kubectl(...readWithoutPassword)).toBe("its release");
  expect(await cluster.getField("secret/cache-users", ".data")).toBe(passwords);

  await uninstallRelease();
  const { deleted } = JSON.parse(await cluster.vedette("clean", "--yes", "--json")) as {
    deleted: { kind: string }[];
  };
  expect(deleted.map(({ kind }) => kind)).toContain("persistentvolumeclaim");
  expect(await cluster.kubectl("get", "pvc,lease,service", "-o", "name")).toBe("");
});

/**
 * Adopts a standalone Redis that runs in an unmanaged pod, and switches over to the cluster with the kubectl
 * plugin.
 */
async function adoptStandalonePod(): Promise<void> {
  const container = {
    name: "old",
    image: cluster.topology.images.redis,
    command: ["redis-server", "--requirepass", "ancient", "--dir", "/tmp"],
    resources: POD_RESOURCES,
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
