/** @module-tag extended */
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { readUntil, until } from "../../src/clock.ts";
import { clusterAlerts, prometheusOf } from "../../src/operations/monitoring/prometheus.ts";
import { connect } from "../../src/redis/client.ts";
import { findProgram } from "../../src/runtimes/local/companion-programs.ts";
import { allNodes } from "../../src/topology/model.ts";
import { PROXY } from "../../src/topology/proxy.ts";
import { importCompanionImages } from "../kit/docker-image.ts";
import { dockerCluster, dockerPlace, hindrance, SMALL } from "../kit/docker-place.ts";
import { freePorts, type LiveCluster } from "../kit/live-cluster.ts";

const kinds = ["exporter", "prometheus", "alertmanager", "proxy"] as const;
const missing = kinds.some((kind) => "missing" in findProgram(kind, process.env));
const skipped = hindrance !== null || (missing && process.env["CI"] === undefined);

describe.skipIf(skipped)("a cluster in containers that is watched", () => {
  const place = dockerPlace();
  let cluster: LiveCluster;

  beforeAll(async () => {
    await importCompanionImages(place.engine());
    const port = await freePorts(13);
    const settings = `exporters: { port: ${port} }, steward: { port: ${port + 8} }, prometheus: { port: ${port + 9}, scrapeInterval: 500ms }, grafana: off, pace: 0.03, alertmanager: { port: ${port + 12}, webhook: "http://127.0.0.1:9/" }`;
    // With a password and certificates, which exporters and the proxy have to find in their containers.
    const secret = join(mkdtempSync(join(tmpdir(), "vedette-secret-")), "secret");
    writeFileSync(secret, "s3cret-$HOME-#1\n", { mode: 0o600 });
    cluster = await dockerCluster(
      `${SMALL}monitoring: { ${settings} }
proxy: { writePort: ${port + 10}, readPort: ${port + 11} }
security: { passwordFile: ${secret}, tls: on }
`,
    );
  });
  afterAll(async () => cluster?.destroy());

  it("has all of it in containers, and Prometheus reaches everything, the steward too", async () => {
    const seen = await cluster.runtime.companions.inspect();
    expect(seen.map(({ node, state, reason }) => `${node} ${state} ${reason ?? ""}`.trim())).toEqual(
      seen.map(({ node }) => `${node} running`),
    );
    const api = await prometheusOf(cluster.ctx);
    // Every node and Sentinel, Prometheus itself, and the steward.
    const expected = allNodes(cluster.topology).length + 2;
    let unreached: string[] = [];
    const all = await until(
      async () => {
        const targets = await api.query("up").catch(() => []);
        const down = targets.filter(({ value }) => value !== 1);
        unreached = down.map(({ labels }) => `${labels["job"]} ${labels["instance"]}`);
        return targets.length === expected && down.length === 0 ? true : null;
      },
      { deadlineMs: 30_000, everyMs: 250 },
    );
    expect([all, unreached]).toEqual([true, []]);
  });

  it("is not taken for strange, and starts nothing twice", async () => {
    expect(await cluster.runtime.droppedNodes()).toEqual([]);
    expect(await cluster.runtime.companions.pending()).toEqual([]);
  });

  it("tells of a failover, and then who is master", async () => {
    await cluster.kill(await cluster.master());
    const fired = await until(
      async () => {
        const alerts = await clusterAlerts(cluster.ctx);
        return (
          alerts.some(({ name, state }) => name === "RedisFailoverHappened" && state === "firing") || null
        );
      },
      { deadlineMs: 40_000, everyMs: 250 },
    );
    expect(fired).toBe(true);
    // Alertmanager takes it from Prometheus, and from nobody else on this machine.
    const api = await prometheusOf(cluster.ctx);
    const isSent = async () =>
      (await api.query("prometheus_notifications_sent_total > 0")).length > 0 || null;
    expect(await until(isSent, { deadlineMs: 20_000, everyMs: 250 })).toBe(true);
    expect(await api.query("prometheus_notifications_errors_total > 0")).toEqual([]);
    const { port = 0 } = cluster.topology.monitoring?.alertmanager ?? {};
    expect((await fetch(`http://127.0.0.1:${port}/api/v2/status`)).status).toBe(401);
    const named = await cluster.master();
    // The alert can fire before Prometheus has scraped the promoted node.
    const seen = await readUntil(
      () => api.query("redis:is_master == 1"),
      (series) => series.length > 0,
      { deadlineMs: 30_000, everyMs: 250 },
    );
    expect(seen.map(({ labels }) => labels["instance"])).toEqual([named]);
  });

  it("has a proxy that leads clients of this machine to whoever is master", async () => {
    await cluster.settled();
    const { topology, ctx } = cluster;
    const roleAt = async (port = 0) => {
      const redis = await connect({ host: "127.0.0.1", port, ...ctx.access, deadlineMs: 2_000 });
      try {
        return ((await redis.call("ROLE")) as unknown[])[0];
      } finally {
        redis.close();
      }
    };
    const leads = async (port: number | null | undefined, role: string) =>
      (await roleAt(port ?? 0).catch(() => null)) === role;
    const deadline = { deadlineMs: 30_000, everyMs: 100 };
    expect(await until(() => leads(topology.proxy?.writePort, "master"), deadline)).toBe(true);
    expect(await until(() => leads(topology.proxy?.readPort, "slave"), deadline)).toBe(true);
  });

  it("has the log of its proxy", async () => {
    const [file = ""] = await cluster.runtime.logFiles(PROXY);
    expect(readFileSync(file, "utf8")).toContain("DOWN"); // each replica is, for who asks for the master
  });

  it("goes with the cluster when that is deleted", async () => {
    await cluster.destroy();
    expect(await cluster.runtime.ownedResources()).toEqual([]);
  });
});
