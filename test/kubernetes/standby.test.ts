import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import type { StatusJson } from "../../src/cluster/status/status-json.ts";
import { CONTAINER_PID_FILE } from "../../src/render/node-start-env.ts";
import { generateIdentity, identityToRecipient } from "../support/recovery/age-keys.ts";
import { KubernetesCluster, retryUntilResolved } from "../support/kubernetes/kubernetes-cluster.ts";

/** See gitops.test.ts. This machine must reach the bucket too. */
const BUCKET = URL.parse(process.env["TEST_KUBERNETES_BUCKET"] ?? "");
const { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY } = process.env;
process.env["AWS_EC2_METADATA_DISABLED"] = "true";

const STANDBY = { standby: { of: "cache" } };

/** Creates two sites with one folder of the bucket. The tests of a suite build on each other, so a failure skips the rest. */
function useTwoSites() {
  const sites = [new KubernetesCluster(), new KubernetesCluster()] as const;
  const s3 = { url: `s3:/${BUCKET?.pathname}/${sites[0].namespace}`, endpoint: BUCKET?.origin };
  let hasFailed = false;
  beforeAll(async () => {
    for (const site of sites) {
      await site.create();
      await applySecret(site, "bucket", { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY });
    }
  });
  beforeEach(({ skip, onTestFailed }) => {
    skip(hasFailed);
    onTestFailed(() => void (hasFailed = true));
  });
  afterAll(() => Promise.all(sites.map((site) => site.destroy())));
  return { sites, backup: { s3, pointInTime: true, archiveInterval: "2s" } };
}

function applySecret(site: KubernetesCluster, name: string, stringData: object): Promise<void> {
  return site.apply(JSON.stringify({ apiVersion: "v1", kind: "Secret", metadata: { name }, stringData }));
}

/** Builds the arguments of kubectl that run redis-cli as the operator in a Sentinel's pod, against a Service. */
function buildCliArgs(service: string, isTls: boolean, ...args: string[]): string[] {
  const cli = `redis-cli -e -t 5 --user operator ${isTls ? "--tls --cacert /tmp/ca.crt" : ""} -h cache-${service}`;
  const script = `REDISCLI_AUTH=$(cat /data/vedette/secret) exec ${cli} "$@"`;
  return ["exec", "cache-sentinel-0", "-c", "sentinel", "--", "sh", "-c", script, "sh", ...args];
}

const waitForReads = (site: KubernetesCluster, isTls: boolean, count: number) =>
  retryUntilResolved(async () =>
    expect(await site.kubectl(...buildCliArgs("replicas", isTls, "GET", "count"))).toBe(String(count)),
  );

const readMarker = (site: KubernetesCluster, node: string) =>
  site.kubectl("exec", `cache-${node}`, "--", "cat", "/data/vedette/standby");

const waitForPods = (site: KubernetesCluster) =>
  retryUntilResolved(async () => {
    await site.vedetteInPod("health", "--wait", "10s");
    await site.kubectl("wait", "--for=condition=Ready", "pods", "--all", "--timeout=10s");
  });

describe.runIf(BUCKET !== null)("a standby from vedette up, with TLS and an encrypted archive", () => {
  const { sites, backup } = useTwoSites();
  const [first, second] = sites;
  const identityFile = join(first.dir, "identity");
  let [identity, recipient, count] = ["", "", 1];

  function configure(site: KubernetesCluster, extra: object = {}): void {
    const settings = {
      // The links of an idle standby time out within the test.
      redis: { replicas: 1, config: { "repl-timeout": 15 } },
      security: { auth: "acl", tls: "on" },
      backup: { ...backup, recipients: [recipient] },
      ...extra,
    };
    const yaml = Object.entries(settings).map(([key, value]) => `${key}: ${JSON.stringify(value)}\n`);
    site.configure(yaml.join(""), ", environmentSecret: bucket, identitySecret: identity");
  }

  /** Stops a site under writes, promotes the other one, and expects it to have each acknowledged write. */
  async function move(from: KubernetesCluster, to: KubernetesCluster): Promise<void> {
    const writing = from
      .kubectl(...buildCliArgs("master", true, "-r", "-1", "-i", "0.01", "INCR", "count"))
      .catch((error: Error) => (error.cause as { stdout: string }).stdout);
    await expect
      .poll(() => from.vedette("connect-master", "--", "GET", "count"), { timeout: 30_000 })
      .not.toBe(String(count));
    expect(await from.vedette("down")).toContain("The archive has every acknowledged write");
    const acknowledged = Number((await writing).match(/^\d+$/gm)?.at(-1));
    expect(acknowledged).toBeGreaterThan(count);
    await to.vedette("promote", "--yes");
    count = Number(await to.vedette("connect-master", "--", "INCR", "count"));
    expect(count).toBeGreaterThan(acknowledged);
    await waitForPods(to);
  }

  it("says what a wrong key needs, and serves reads once its Secret is corrected", async () => {
    identity = await generateIdentity();
    recipient = await identityToRecipient(identity);
    writeFileSync(identityFile, identity);
    await applySecret(first, "identity", { identity });
    await applySecret(second, "identity", { identity: await generateIdentity() });
    configure(first);
    await first.vedette("up");
    await first.vedette("connect-master", "--", "SET", "count", "1");
    await first.vedette("backup", "archive");
    configure(second, STANDBY);
    await expect(
      second.vedette("up", "--credentials-from", "cache", "--identity", identityFile),
    ).rejects.toThrow("kubernetes.identitySecret");
    await applySecret(second, "identity", { identity });
    await second.refreshMountedSecrets();
    await waitForReads(second, true, 1);
    await second.vedette("up");
    const [expected, actual] = await Promise.all(
      sites.map((site) => site.getField("secret/cache-users", ".data")),
    );
    expect(actual).toBe(expected);
    await expect(second.kubectl(...buildCliArgs("replicas", true, "SET", "count", "0"))).rejects.toThrow(
      "READONLY",
    );
    await expect(second.vedette("restart", "--yes")).rejects.toThrow("is a standby of");
  });

  it("keeps following after its supervisor's pod and a data pod are deleted, and after down and up", async () => {
    await second.kubectl("delete", "pod", "cache-supervisor-0", "cache-redis-0");
    await first.vedette("connect-master", "--", "SET", "count", String(++count));
    await waitForReads(second, true, count);
    await waitForPods(second);
    expect(await second.vedette("down")).not.toContain("archive");
    await first.vedette("connect-master", "--", "SET", "count", String(++count));
    await second.vedette("up");
    await waitForReads(second, true, count);
  });

  it("refuses to add standby to running pods, or to remove it before a promotion", async () => {
    configure(first, STANDBY);
    await expect(first.vedette("up", "--yes")).rejects.toThrow("its pods are running");
    configure(second);
    await expect(second.vedette("up", "--yes")).rejects.toThrow("has no standby section");
    configure(first);
    configure(second, STANDBY);
  });

  it("loses no write in a planned move", () => move(first, second));

  it("refuses to start the nodes of the old site", async () => {
    await expect(first.vedette("up")).rejects.toThrow("took over this cluster's data");
    expect(await first.kubectl("get", "pods", "-o", "name")).not.toContain("cache-redis");
    await first.vedette("down");
  });

  it("stays promoted after up with the unchanged file, and on new volumes", async () => {
    await second.vedette("up");
    const replica = (await second.getMaster()) === "redis-0" ? "redis-1" : "redis-0";
    await Promise.all([replica, "sentinel-1"].map((node) => second.loseDisk("data", node)));
    await waitForPods(second);
    for (const node of [replica, "sentinel-1"]) expect(await readMarker(second, node)).toBe("promoted cache");
  });

  it("keeps its data once the standby section is removed", async () => {
    configure(second);
    await second.vedette("up");
    await waitForPods(second);
    expect(await second.vedette("connect-master", "--", "GET", "count")).toBe(String(count));
  });

  it("moves back after a confirmation, and keeps the old data as a safety copy", async () => {
    configure(first, STANDBY);
    await expect(first.vedette("up", "--yes")).rejects.toThrow("its data will be replaced");
    await first.vedette("up", "--replace-data", "--yes");
    await waitForReads(first, true, count);
    expect(await first.kubectl("exec", "cache-redis-0", "--", "ls", "/data/held/copies")).not.toBe("");
    await move(second, first);
  });

  it("starts its nodes after a stop, and lets the operator override a takeover", async () => {
    await first.vedette("down");
    await first.vedette("up");
    await expect(second.vedette("up")).rejects.toThrow("promote --force");
    await second.vedette("promote", "--force", "--yes");
    await second.vedette("up");
    expect(await second.vedette("connect-master", "--", "SET", "override", "1")).toBe("OK");
    await second.vedette("down");
  });

  it("follows its first source again", async () => {
    await first.vedette("backup", "archive");
    configure(second, STANDBY);
    await second.vedette("up", "--replace-data", "--yes");
    await waitForReads(second, true, count);
  });
});

describe.runIf(BUCKET !== null)("a standby from Helm", () => {
  const { sites, backup } = useTwoSites();
  const [first, second] = sites;
  const createValues = (extra: object = {}) => ({
    replica: { replicas: 1 },
    supervisor: { environmentSecret: "bucket" },
    config: { backup, ...extra },
  });
  const waitForFinding = (site: KubernetesCluster, text: string) =>
    retryUntilResolved(() => expect(site.vedetteInPod("status")).rejects.toThrow(text));

  it("says that its source is missing, and follows it once it archives", async () => {
    await second.deployChart("install", createValues(STANDBY));
    await waitForFinding(second, "has no archive of another cluster");
    await first.deployChart("install", createValues(), "--wait");
    await retryUntilResolved(() => first.vedetteInPod("connect-master", "--", "SET", "count", "1"));
    await waitForReads(second, false, 1);
    await second.helm("test", "cache");
    await expect(second.deployChart("upgrade", createValues())).rejects.toThrow("the cluster is a standby");
  });

  it("never makes a running cluster read-only", async () => {
    await expect(first.deployChart("upgrade", createValues(STANDBY))).rejects.toThrow(
      "cannot become a standby",
    );
  });

  it("is promoted without a data pod and a Sentinel's pod, which join later", async () => {
    const scale = (set: string, count: number) =>
      second.kubectl("scale", `statefulset/cache-${set}`, `--replicas=${count}`);
    await Promise.all([scale("redis", 1), scale("sentinel", 2)]);
    await first.helm("uninstall", "cache", "--wait", "--cascade=foreground");
    await second.kubectl("wait", "--for=delete", "pod/cache-redis-1", "pod/cache-sentinel-2", "--timeout=2m");
    // The uninstall hook has marked the archive as final.
    await retryUntilResolved(() => second.vedetteInPod("promote", "--dry-run"));
    await second.vedetteInPod("promote", "--yes");
    await second.vedetteInPod("connect-master", "--", "SET", "count", "2");
    await Promise.all([scale("redis", 2), scale("sentinel", 3)]);
    await waitForPods(second);
    await second.helm("test", "cache");
  });

  it("replaces a pod that has run through the promotion without noticing it", async () => {
    const script = `echo following cache >/data/vedette/standby; read -r pid _ <${CONTAINER_PID_FILE}; kill "$pid"`;
    await second.kubectl("exec", "cache-sentinel-1", "--", "sh", "-c", script).catch(() => {}); // the container exits
    await retryUntilResolved(async () => {
      expect(await second.readLogs("supervisor")).toContain("which has missed the promotion");
      expect(await readMarker(second, "sentinel-1")).toBe("promoted cache");
    });
    await waitForPods(second);
  });

  it("rejects writes in the old release once it is installed again", async () => {
    await first.deployChart("install", createValues());
    await waitForFinding(first, "CLUSTER_REPLACED");
    await retryUntilResolved(() =>
      expect(first.kubectl(...buildCliArgs("master", false, "SET", "late", "1"))).rejects.toThrow(
        "NOREPLICAS",
      ),
    );
    await first.helm("uninstall", "cache", "--wait", "--cascade=foreground");
  });

  it("replaces existing data only after the command that the finding names", async () => {
    await first.deployChart("install", createValues(STANDBY));
    await waitForFinding(first, "up --replace-data");
    await expect(first.vedetteInPod("up", "--replace-data")).rejects.toThrow("its data will be replaced");
    await first.vedetteInPod("up", "--replace-data", "--yes");
    await waitForReads(first, false, 2);
    await waitForPods(first);
    const { standby } = JSON.parse(await first.vedetteInPod("status", "--json")) as StatusJson;
    expect(standby?.sourceArchiving).toBe(true);
  });
});
