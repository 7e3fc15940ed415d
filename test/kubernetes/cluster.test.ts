import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import type { Address } from "../../src/cluster/snapshot.ts";
import { runVedetteSync, spawnVedette } from "../support/cli.ts";
import { expectConsolePagesToWork } from "../support/pages/console-tour.ts";
import { retryUntilResolved, execForOutput } from "../support/kubernetes/kubernetes-cluster.ts";
import { reserveTestPorts } from "../support/live-cluster.ts";
import { createClientPods, measureWritesDuring } from "../support/kubernetes/pod-writer.ts";
import { useKubernetesCluster } from "../support/kubernetes/shared-kubernetes-cluster.ts";
import { waitFor } from "../support/wait-timeout.ts";

/**
 * Tests a cluster that `vedette up` has deployed with ACL users, TLS and monitoring. Changes nothing outside
 * the test namespace.
 */

const FIRST_IMAGE = process.env["TEST_KUBERNETES_SERVER_IMAGE"] ?? "redis:7.4.12";
const NEXT_IMAGE = "redis:8.8.6";

const cluster = useKubernetesCluster(async () => {
  cluster.configure(`security: on\nmonitoring: on\nimages: { redis: "${FIRST_IMAGE}" }\n`);
  await cluster.vedette("up");
  await createClientPods(cluster);
});

/**
 * Runs `work` while a client writes. Asserts that no write is lost and that writes resume before the
 * Sentinels could have detected a failure.
 */
async function expectGracefulSwitchover(work: () => Promise<unknown>): Promise<void> {
  const before = cluster.lostWriteCounts.length;
  const { lost, longestGapMs } = await measureWritesDuring(cluster, work);
  expect(cluster.lostWriteCounts.slice(before)).toEqual([]);
  expect(lost).toBe(0);
  expect(longestGapMs).toBeLessThan(cluster.topology.sentinel.downAfterMs);
}

describe("cluster on Kubernetes", () => {
  it("reports no pending changes after `vedette up`", async () => {
    expect(await cluster.vedette("up", "--dry-run")).toMatch(/^no changes/);
  });

  it("loses no writes when the master's pod is deleted, as in a node drain", async () => {
    const oldMaster = await cluster.getMaster();
    const listAnnouncedHosts = async () => {
      const { nodes } = JSON.parse(await cluster.vedette("status", "--json")) as { nodes: Address[] };
      return nodes.map(({ host }) => host);
    };
    const [before, pod] = [await listAnnouncedHosts(), await cluster.getPodIp(oldMaster)];
    await expectGracefulSwitchover(() => cluster.kubectl("delete", "pod", `cache-${oldMaster}`));
    const next = await cluster.getMaster();
    expect(next).not.toBe(oldMaster);
    await retryUntilResolved(
      async () => expect(await cluster.getMasterEndpoint()).toBe(await cluster.getPodIp(next)),
      30_000,
    );
    // The pod has a new IP address, but the node announces the same address as before.
    expect(await cluster.getPodIp(oldMaster)).not.toBe(pod);
    expect(await listAnnouncedHosts()).toEqual(before);
    expect(before).toContain(await cluster.getField(`service/cache-${oldMaster}`, ".spec.clusterIP"));
  });

  it("routes the replicas Service to all replicas and not to the master", async () => {
    const master = await cluster.getMaster();
    const replicas = cluster.topology.redis.nodes.filter(({ id }) => id !== master);
    const pods = await Promise.all(replicas.map(({ id }) => cluster.getPodIp(id)));
    const getEndpointIps = () => cluster.getField("endpoints/cache-replicas", ".subsets[*].addresses[*].ip");
    await retryUntilResolved(
      async () => expect((await getEndpointIps()).split(" ").sort()).toEqual(pods.toSorted()),
      30_000,
    );
  });

  it("blocks the eviction of a second data node until the first is back", async () => {
    const evict = (node: string) => {
      const name = `cache-${node}`;
      const path = `/api/v1/namespaces/${cluster.namespace}/pods/${name}/eviction`;
      const eviction = { apiVersion: "policy/v1", kind: "Eviction", metadata: { name } };
      return execForOutput("kubectl", ["create", "--raw", path, "-f", "-"], JSON.stringify(eviction));
    };
    const master = await cluster.getMaster();
    const [first, second] = cluster.topology.redis.nodes.filter(({ id }) => id !== master);
    await retryUntilResolved(() => evict(first!.id), 30_000);
    await expect(evict(second!.id)).rejects.toThrow("disruption budget");
    await retryUntilResolved(() => evict(second!.id));
  });

  it("fails over without losing confirmed writes when the master returns with an empty volume", async () => {
    const oldMaster = await cluster.getMaster();
    const { confirmedLost, longestGapMs } = await measureWritesDuring(cluster, async (writer) => {
      await cluster.signalServer(oldMaster, "STOP"); // prevents a switchover on shutdown
      await cluster.loseDisk("data", oldMaster);
      await writer.waitForWrites(true);
    });
    expect(confirmedLost).toBe(0);
    expect(longestGapMs).toBeLessThan(cluster.topology.slo.writeGapMs);
    expect(await cluster.getMaster()).not.toBe(oldMaster);
  });

  it("stops the supervisor and all commands in its pod when it loses its Lease", async () => {
    const waiting = cluster.kubectl("exec", "cache-supervisor-0", "--", "sleep", "120").then(
      () => "completed",
      () => "killed",
    );
    const setLeaseHolder = (holderIdentity: string) =>
      cluster.kubectl(
        "patch",
        "lease/cache-supervisor",
        "--type=merge",
        "-p",
        JSON.stringify({ spec: { holderIdentity } }),
      );
    // Follow the log now. Reading it later with `--previous` can fail, because the kubelet may have removed
    // the container.
    const supervisorLog = cluster.kubectl("logs", "--follow", "cache-supervisor-0", "-c", "supervisor");
    await cluster.vedette("history");
    await setLeaseHolder("another pod");
    expect(await waiting).toBe("killed");
    await setLeaseHolder("");
    await cluster.waitUntilHealthy();
    expect(await supervisorLog).toContain("this pod no longer holds the Lease");
  });

  it("routes the master Service to the new master while the supervisor is down", async () => {
    await cluster.kubectl("scale", "statefulset/cache-supervisor", "--replicas=0");
    await cluster.kubectl("wait", "--for=delete", "pod/cache-supervisor-0", "--timeout=60s");
    const before = await cluster.getMasterEndpoint();
    await cluster.kubectl("delete", "pod", "-l", "vedette.io/role=master");
    const hasMasterMoved = async () => !["", before].includes(await cluster.getMasterEndpoint());
    await waitFor("the master Service to select another pod", hasMasterMoved, {
      timeoutMs: 60_000,
      intervalMs: 500,
      describeState: () => cluster.getMasterEndpoint(),
    });
    const next = await cluster.getMasterEndpoint();
    await cluster.kubectl("scale", "statefulset/cache-supervisor", "--replicas=1");
    await cluster.kubectl("rollout", "status", "statefulset/cache-supervisor", "--timeout=3m");
    await cluster.waitUntilHealthy();
    expect(await cluster.getPodIp(await cluster.getMaster())).toBe(next);
  });

  it("exposes metrics, and fails over immediately, also after a password rotation", async () => {
    const fetchMetrics = async (pod: string, port: number) => {
      const script = `fetch("http://${await cluster.getPodIp(pod)}:${port}/metrics").then(async (response) => console.log(await response.text()))`;
      return cluster.kubectl("exec", "daemonset/writer", "--", "node", "-e", script);
    };
    expect(await fetchMetrics("redis-1", 9121)).toMatch(/^redis_up 1$/m);
    expect(await fetchMetrics("sentinel-0", 9121)).toMatch(/^redis_sentinel_masters 1$/m);
    expect(await fetchMetrics("supervisor-0", 9120)).toMatch(/^vedette_/m);
    if ((await cluster.kubectl("api-versions")).includes("monitoring.coreos.com/v1"))
      expect(await cluster.kubectl("get", "podmonitor,prometheusrule", "-o", "name")).toMatch(
        /podmonitor[^]*cache-pods[^]*prometheusrule[^]*cache-rules/,
      );

    const getExporterPassword = () => cluster.getField("secret/cache-users", ".data.exporter");
    const oldPassword = await getExporterPassword();
    await cluster.vedette("rotate", "password", "--yes");
    expect(await getExporterPassword()).not.toBe(oldPassword);
    await cluster.refreshMountedSecrets();

    const countImmediateFailovers = async () =>
      (await cluster.vedette("history")).split("failover started immediately").length;
    const before = await countImmediateFailovers();
    expect(await cluster.vedette("drill", "kill", "--yes")).toContain("1 of 1 drill passed");
    expect(await countImmediateFailovers()).toBeGreaterThan(before);

    // The exporter connects for each scrape, so it needs its new password.
    await retryUntilResolved(async () => {
      for (const node of ["redis-0", "redis-1", "redis-2"])
        expect(await fetchMetrics(node, 9121)).toMatch(/^redis_up 1$/m);
    });
  });

  it("recovers with one master and all confirmed writes when all pods are deleted at once", async () => {
    const startedAt = Date.now();
    const { confirmedLost, longestGapMs } = await measureWritesDuring(cluster, () =>
      cluster.kubectl(
        "delete",
        "pods",
        "-l",
        "app.kubernetes.io/name=vedette",
        "--grace-period=0",
        "--force",
      ),
    );
    expect(confirmedLost).toBe(0);
    expect(longestGapMs).toBeLessThan(
      (await cluster.getLastContainerStart()) - startedAt + cluster.topology.slo.writeGapMs,
    );
    expect(await cluster.vedette("test-replication")).toContain("redis-2");
  });

  it("forwards the console to a local port until the command exits", async () => {
    const port = await reserveTestPorts(1);
    const consoleProcess = spawnVedette(cluster.dir, "console", "--port", String(port));
    const isConsoleReachable = () =>
      fetch(`http://127.0.0.1:${port}/`).then(
        ({ ok }) => ok,
        () => false,
      );
    try {
      await waitFor("the console to respond", isConsoleReachable, { timeoutMs: 60_000, intervalMs: 500 });
      for (const asset of ["style.css", "live.js", "charts.js"])
        expect((await fetch(`http://127.0.0.1:${port}/${asset}`)).status, asset).toBe(200);
    } finally {
      consoleProcess.kill("SIGTERM");
    }
    expect(await once(consoleProcess, "exit")).toEqual([0, null]);
    expect(await isConsoleReachable()).toBe(false);
  });

  it("shows every page of the console in a browser", async () => {
    await expectConsolePagesToWork(cluster.dir);
  });

  it("refuses to turn TLS off while pods run, because they could not communicate", async () => {
    const before = readFileSync(cluster.file);
    cluster.configure("security: { auth: acl }\n");
    const refused = runVedetteSync(cluster.dir, "up");
    writeFileSync(cluster.file, before);
    expect(refused).toMatchObject({
      code: 1,
      err: expect.stringMatching(/TLS cannot be disabled[^]*vedette down/),
    });
    expect(await cluster.vedette("certs", "show")).toContain("the Secret cache-tls");
  });

  it("refuses an update until an invalid deployed configuration is corrected", async () => {
    const configMap = ["configmap", "cache-topology"];
    const { data } = JSON.parse(await cluster.kubectl("get", ...configMap, "-o", "json"));
    const setConfig = (text: string) =>
      cluster.kubectl("patch", ...configMap, "-p", JSON.stringify({ data: { "vedette.yaml": text } }));
    await setConfig(`${data["vedette.yaml"]}\nremovedKey: 1\n`);
    const refusal = runVedetteSync(cluster.dir, "up");
    await setConfig(data["vedette.yaml"]);
    expect(refusal.err).toMatch(/removedKey[^]*kubectl edit configmap cache-topology/);
    expect(refusal.code).toBe(1);
    await cluster.vedette("up");
  });

  it("creates and verifies a backup in the supervisor's pod", async () => {
    expect(await cluster.vedette("backup")).toContain("verified: loaded in");
    expect(await cluster.vedette("backup", "list")).toContain("dump-");
  });

  it("upgrades the master last, and checks RDB compatibility before a rollback", async () => {
    const before = cluster.topology.images.redis;
    if ((await cluster.getMaster()) === "redis-0") await cluster.ensureMaster("redis-1");
    expect(runVedetteSync(cluster.dir, "upgrade", "--target", NEXT_IMAGE).code).toBe(2); // requires confirmation
    expect(cluster.topology.images.redis).toBe(before);
    const first = await cluster.getMaster();
    await expectGracefulSwitchover(() => cluster.vedette("upgrade", "--target", NEXT_IMAGE, "--yes"));
    const moves = (await cluster.vedette("history")).match(
      /(?<=(?:switchover|failover) +)redis-\d → redis-\d/g,
    );
    expect(moves?.slice(-2)).toEqual([`${first} → redis-0`, `redis-0 → ${await cluster.getMaster()}`]);
    expect(await cluster.vedette("connect-master", "--", "INFO", "server")).toContain("redis_version:8.8.");
    const rollback = runVedetteSync(cluster.dir, "upgrade", "--rollback", "--dry-run", "--json");
    expect(rollback.code).toBe(1);
    expect(JSON.parse(rollback.out).preflight).toMatchObject({
      source: { version: "8.8.6" },
      rdbCompatible: false,
    });
  });

  it("starts pods and fails over while DNS is unavailable", async () => {
    // The name server is a documentation address (RFC 5737), so it never replies.
    const spec = { dnsPolicy: "None", dnsConfig: { nameservers: ["192.0.2.1"] } };
    const sets = ["sentinel", "redis", "supervisor"].map((set) => `statefulset/cache-${set}`);
    await expectGracefulSwitchover(async () => {
      await cluster.kubectl("patch", ...sets, "-p", JSON.stringify({ spec: { template: { spec } } }));
      await cluster.waitForRollout();
    });
    expect(await cluster.vedette("drill", "kill", "--yes")).toContain("1 of 1 drill passed");
  });
});
