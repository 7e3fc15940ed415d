import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { pollLastValue } from "../../src/base/clock.ts";
import { fetchClusterAlerts, requirePrometheus } from "../../src/features/monitoring/prometheus-api.ts";
import { connect } from "../../src/redis/connection.ts";
import { getRunbookUrl } from "../../src/render/monitoring/prometheus-config.ts";
import { listAllNodes } from "../../src/config/topology.ts";
import { PROXY_ID } from "../../src/config/settings/proxy-settings.ts";
import { importAuxServiceImages } from "../support/docker/docker-image.ts";
import { startDockerCluster, setUpDockerEngine, SMALL_CLUSTER_YAML } from "../support/docker/docker-setup.ts";
import { reserveTestPorts, type LiveCluster } from "../support/live-cluster.ts";
import { inspectAuxServices } from "../../src/runtimes/interface/aux-service-host.ts";
import { waitFor } from "../support/wait-timeout.ts";

describe("monitoring and proxy in Docker", () => {
  const dockerEnv = setUpDockerEngine();
  let cluster: LiveCluster;

  beforeAll(async () => {
    await importAuxServiceImages(dockerEnv.engine());
    const port = await reserveTestPorts(13);
    const settings = `exporters: { port: ${port} }, supervisor: { port: ${port + 8} }, prometheus: { port: ${port + 9}, scrapeInterval: 500ms }, grafana: off, timeScale: 0.03, alertmanager: { port: ${port + 12}, webhook: "http://127.0.0.1:9/" }`;
    // Enable a password and TLS: the exporters and the proxy must find the secrets inside their containers.
    const passwordFile = join(mkdtempSync(join(tmpdir(), "vedette-secret-")), "secret");
    writeFileSync(passwordFile, "s3cret-$HOME-#1\n", { mode: 0o600 });
    cluster = await startDockerCluster(
      `${SMALL_CLUSTER_YAML}monitoring: { ${settings} }
proxy: { writePort: ${port + 10}, readPort: ${port + 11} }
security: { auth: password, passwordFile: ${passwordFile}, tls: on }
`,
    );
  });
  afterAll(async () => cluster?.destroy());

  it("runs all auxiliary services in containers, and Prometheus scrapes every target including the supervisor", async () => {
    const services = await inspectAuxServices(cluster.runtime.auxServices);
    expect(services.map(({ node, state, reason }) => `${node} ${state} ${reason ?? ""}`.trim())).toEqual(
      services.map(({ node }) => `${node} running`),
    );
    const api = await requirePrometheus(cluster.ctx);
    // The targets are every data node and Sentinel, Prometheus itself, and the supervisor.
    const expected = listAllNodes(cluster.topology).length + 2;
    let downTargets: string[] = [];
    await waitFor(
      `${expected} Prometheus targets that are up`,
      async () => {
        const targets = await api.query("up").catch(() => []);
        const down = targets.filter(({ value }) => value !== 1);
        downTargets = down.map(({ labels }) => `${labels["job"]} ${labels["instance"]}`);
        return targets.length === expected && down.length === 0 ? true : null;
      },
      { timeoutMs: 30_000, intervalMs: 250, describeState: () => ({ downTargets }) },
    );
  });

  it("reports no auxiliary service as a dropped node or as having pending changes", async () => {
    expect(await cluster.runtime.control.listOrphanedNodes()).toEqual([]);
    expect(await cluster.runtime.auxServices!.getPendingChanges()).toEqual([]);
  });

  it("serves the runbooks at the URL to which the alerts link", async () => {
    const url = getRunbookUrl(cluster.topology.monitoring!, "RedisWritesFailing");
    expect(await (await fetch(url)).text()).toMatch(/^# Master down\n.*`RedisWritesFailing`/s);
    expect((await fetch(new URL("../guides/recovery.md", url))).status).toBe(200);
  });

  it("fires the failover alert and then reports the new master", async () => {
    await cluster.waitForConvergence();
    await cluster.kill(await cluster.getMaster());
    await waitFor(
      "RedisFailoverHappened to fire",
      async () => {
        const alerts = await fetchClusterAlerts(cluster.ctx);
        return (
          alerts.some(({ name, state }) => name === "RedisFailoverHappened" && state === "firing") || null
        );
      },
      { timeoutMs: 40_000, intervalMs: 250, describeState: () => fetchClusterAlerts(cluster.ctx) },
    );
    // Alertmanager accepts notifications from Prometheus and rejects unauthenticated local requests.
    const api = await requirePrometheus(cluster.ctx);
    const isSent = async () =>
      (await api.query("prometheus_notifications_sent_total > 0")).length > 0 || null;
    await waitFor("Prometheus to send a notification", isSent, { timeoutMs: 20_000, intervalMs: 250 });
    expect(await api.query("prometheus_notifications_errors_total > 0")).toEqual([]);
    const { port = 0 } = cluster.topology.monitoring?.alertmanager ?? {};
    expect((await fetch(`http://127.0.0.1:${port}/api/v2/status`)).status).toBe(401);
    const newMaster = await cluster.getMaster();
    // The alert can fire before Prometheus has scraped the promoted node.
    const masterSeries = await pollLastValue(
      () => api.query("redis:is_master == 1"),
      (series) => series.length > 0,
      { timeoutMs: 30_000, intervalMs: 250 },
    );
    expect(masterSeries.map(({ labels }) => labels["instance"])).toEqual([newMaster]);
  });

  it("routes clients on the host to the master on the write port and to a replica on the read port", async () => {
    await cluster.waitForConvergence();
    const { topology, ctx } = cluster;
    const queryRole = async (port = 0) => {
      const redis = await connect({ host: "127.0.0.1", port, ...ctx.access, timeoutMs: 2_000 });
      try {
        return ((await redis.call("ROLE")) as unknown[])[0];
      } finally {
        redis.close();
      }
    };
    const isRoutedToRole = async (port: number | null | undefined, role: string) =>
      (await queryRole(port ?? 0).catch(() => null)) === role;
    const pollOptions = { timeoutMs: 30_000, intervalMs: 100 };
    await waitFor(
      "the proxy's write port to reach the master",
      () => isRoutedToRole(topology.proxy?.writePort, "master"),
      pollOptions,
    );
    await waitFor(
      "the proxy's read port to reach a replica",
      () => isRoutedToRole(topology.proxy?.readPort, "slave"),
      pollOptions,
    );
  });

  it("provides the proxy's log file", async () => {
    const [file = ""] = await cluster.runtime.logs.listFiles(PROXY_ID);
    // Every replica is DOWN in the master backend after the first health check.
    await expect.poll(() => readFileSync(file, "utf8"), { timeout: 30_000 }).toContain("DOWN");
  });

  it("deletes the auxiliary services' resources together with the cluster", async () => {
    await cluster.destroy();
    expect(await cluster.runtime.resources?.list()).toEqual([]);
  });
});
