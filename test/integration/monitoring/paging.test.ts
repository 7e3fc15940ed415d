import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it, type TestContext } from "vitest";
import { systemClock } from "../../../src/base/clock.ts";
import { fetchClusterAlerts, requirePrometheus } from "../../../src/features/monitoring/prometheus-api.ts";
import { MEDIUM_DOWN_AFTER_YAML, reserveTestPorts, type LiveCluster } from "../../support/live-cluster.ts";
import { createMonitoredCluster, listFiringAlerts } from "../../support/clusters/monitored-cluster.ts";
import { startWebhookSink } from "../../support/fakes/notification-sinks.ts";
import { waitFor } from "../../support/wait-timeout.ts";

/** Covers the alerts with a `for` of 2 minutes, the time to detect a fault, and `group_wait`. */
const WATCH_MS = 150_000;

interface Notification {
  status: string;
  alerts: { labels: { alertname: string }; annotations: { summary: string; runbook_url: string } }[];
}

/** Starts a cluster with the default alert timing and a webhook receiver, and waits for a few scrapes. */
async function startPagingCluster({ onTestFinished }: TestContext, security: string, yaml = "") {
  const hook = await startWebhookSink();
  // The memory of a shared test host is not the cluster's fault.
  const settings = `alertmanager: { port: PORT, webhook: "http://127.0.0.1:${hook.port}/" }, alerts: { VedetteMemoryLow: off }`;
  const cluster = await createMonitoredCluster(
    1,
    settings,
    `${MEDIUM_DOWN_AFTER_YAML}security: ${security}\n${yaml}`,
  );
  onTestFinished(async () => {
    await cluster.destroy();
    hook.close();
  });
  await cluster.up({ supervisor: true });
  await cluster.waitForConvergence();
  // Every start causes a few errors: a replica sends PING before AUTH, and a fenced master rejects the write probe.
  for (const node of cluster.listDataNodeIds()) await cluster.call(node, "CONFIG", "RESETSTAT");
  const api = await requirePrometheus(cluster.ctx);
  const isScraped = async () => (await api.query("count(sum_over_time(up[5m]) >= 4) == 8")).length > 0;
  await waitFor("every target was scraped four times", isScraped, { timeoutMs: 90_000, intervalMs: 500 });
  const listNotifications = () => hook.received.map((text) => JSON.parse(text) as Notification);
  const waitForPage = (status: string, name: string) => {
    const seenCount = hook.received.length;
    const findPage = async () =>
      listNotifications()
        .slice(seenCount)
        .find((each) => each.status === status && each.alerts[0]?.labels.alertname === name);
    return waitFor(`${name} is sent as ${status}`, findPage, { timeoutMs: 120_000, intervalMs: 200 });
  };
  return { cluster, listNotifications, waitForPage };
}

async function freeze(cluster: LiveCluster, ...nodes: string[]): Promise<void> {
  for (const node of nodes) await cluster.runtime.control.injectFault(node, "hang");
}

// The tests run concurrently because they mostly wait.
describe("notifications with the default timing", { concurrent: true, timeout: 360_000 }, () => {
  const TLS = "{ auth: acl, tls: on }";
  const faults: {
    fault: string;
    security: string;
    inject: (cluster: LiveCluster) => Promise<unknown>;
    page: RegExp;
  }[] = [
    {
      fault: "full memory",
      security: "{ auth: acl }",
      inject: async (cluster) => {
        await cluster.call("redis-master", "SETRANGE", "bulk", "3000000", "x"); // allocates 3 MB without sending them
        await cluster.call(
          "redis-master",
          "CONFIG",
          "SET",
          "maxmemory-policy",
          "noeviction",
          "maxmemory",
          "2mb",
        );
      },
      page: /^firing RedisWritesFailing: Writes to live\d+ are failing: redis-master has reached maxmemory \(2MiB\)(; .+)?$/,
    },
    {
      fault: "a master at maxclients",
      security: TLS,
      inject: (cluster) => cluster.call("redis-master", "CONFIG", "SET", "maxclients", "1"),
      page: /^firing RedisEndpointFailing: Some clients of live\d+ cannot write: master \S+ has reached maxclients(; the largest client is .+)?$/,
    },
    {
      fault: "a frozen replica",
      security: TLS,
      inject: (cluster) => freeze(cluster, "redis-slave-1"),
      page: /^firing RedisNodeDown: redis-slave-1 of live\d+ is not responding$/,
    },
    {
      fault: "a frozen master",
      security: TLS,
      inject: (cluster) => freeze(cluster, "redis-master"),
      page: /^firing RedisNodeDown: redis-master of live\d+ is not responding$/,
    },
    {
      fault: "two frozen Sentinels",
      security: "off",
      inject: (cluster) => freeze(cluster, "redis-sentinel-1", "redis-sentinel-2"),
      page: /^firing RedisSentinelQuorumLost: failover of live\d+ is unavailable: /,
    },
    {
      fault: "the loss of the supervisor and all nodes",
      security: "off",
      inject: async (cluster) => {
        await cluster.runtime.supervisor.stop(10_000);
        await cluster.kill(...cluster.listSentinelIds(), ...cluster.listDataNodeIds());
      },
      page: /^firing RedisWritesFailing: Writes to live\d+ are failing: no node is master$/,
    },
  ];

  it.for(faults)(
    "pages once for $fault, with a link to the runbook",
    async ({ security, inject, page }, context) => {
      const { expect } = context;
      const { cluster, listNotifications } = await startPagingCluster(context, security);
      await inject(cluster);
      await systemClock.sleep(WATCH_MS); // allow-sleep: the test expects that no further notification arrives
      const alerts = listNotifications().flatMap(({ status, alerts }) =>
        alerts.map((alert) => ({ status, ...alert })),
      );
      expect(
        alerts.map(
          ({ status, labels, annotations }) => `${status} ${labels.alertname}: ${annotations.summary}`,
        ),
      ).toEqual([expect.stringMatching(page)]);
      const [{ labels, annotations }] = alerts as [(typeof alerts)[number]];
      expect(await (await fetch(annotations.runbook_url)).text()).toContain(`\`${labels.alertname}\``);
    },
  );

  it("pages if the proxy stops routing because two Sentinels are frozen", async (context) => {
    const port = await reserveTestPorts(2);
    const yaml = `proxy: { writePort: ${port}, readPort: ${port + 1} }\n`;
    const { cluster, waitForPage } = await startPagingCluster(context, TLS, yaml);
    await freeze(cluster, "redis-sentinel-1", "redis-sentinel-2");
    const { alerts } = await waitForPage("firing", "RedisEndpointFailing");
    context.expect(alerts[0]?.annotations.summary).toContain(`proxy 127.0.0.1:${port} does not serve`);
  });

  it("announces the end of an outage and the next one, even if that starts at once", async (context) => {
    const { cluster, waitForPage } = await startPagingCluster(context, "off");
    const requireReplicas = (count: string) =>
      cluster.call("redis-master", "CONFIG", "SET", "min-replicas-to-write", count);
    await requireReplicas("9");
    await waitForPage("firing", "RedisWritesFailing");
    // Alertmanager sends neither if both happen within one `group_interval`.
    const pages = Promise.all(["resolved", "firing"].map((each) => waitForPage(each, "RedisWritesFailing")));
    await requireReplicas("0");
    const hasEnded = async () => !(await listFiringAlerts(cluster)).includes("RedisWritesFailing");
    await waitFor("the alert ends", hasEnded, { timeoutMs: 60_000, intervalMs: 200 });
    await requireReplicas("9");
    context.expect((await pages).map(({ status }) => status)).toEqual(["resolved", "firing"]);
  });
});

/** Exporters before 1.60 cannot skip `LATENCY LATEST`, which Sentinels lack. They log this once at startup. */
const SENTINEL_EXPORTER_NOTICE = /^redis-exporter-sentinel-.*LOGGED ONCE ONLY: cmd LATENCY/;

function listErrorLogLines(cluster: LiveCluster): string[] {
  const dir = dirname(cluster.runtime.paths.log("redis-prometheus"));
  return readdirSync(dir)
    .filter((file) => /exporter|prometheus|alertmanager|supervisor/.test(file))
    .flatMap((file) =>
      readFileSync(join(dir, file), "utf8")
        .split("\n")
        .map((line) => `${file}: ${line}`),
    )
    .filter((line) => /\b(error|fatal)\b/i.test(line) && !SENTINEL_EXPORTER_NOTICE.test(line));
}

describe("a healthy cluster", { timeout: 180_000 }, () => {
  it.for([
    "off",
    "{ auth: password }",
    "{ auth: acl }",
    "{ auth: acl, tls: on }",
    "{ auth: acl, tls: on, clientCertificates: required }",
  ])("raises no alert and causes no errors with security: %s", async (security, context) => {
    const { expect } = context;
    const { cluster, listNotifications } = await startPagingCluster(context, security);
    // This includes pending alerts, so the test need not wait for their `for` durations.
    expect.soft(await fetchClusterAlerts(cluster.ctx)).toEqual([]);
    expect.soft(listNotifications()).toEqual([]);
    expect.soft(listErrorLogLines(cluster)).toEqual([]);
    // No version of the exporter can skip SLOWLOG GET, which the ACL denies because it reveals keys and values.
    const hasAcl = cluster.topology.security.auth === "acl";
    for (const node of cluster.listDataNodeIds()) {
      const info = String(await cluster.call(node, "INFO", "errorstats", "commandstats"));
      const denied = /^cmdstat_slowlog\|get:.*rejected_calls=(\d+)/m.exec(info)?.[1];
      expect
        .soft(info.match(/^errorstat_\S+/gm) ?? [], node)
        .toEqual(hasAcl ? [`errorstat_NOPERM:count=${denied}`] : []);
    }
    for (const node of [...cluster.listDataNodeIds(), ...cluster.listSentinelIds()]) {
      const entries = (await cluster.call(node, "ACL", "LOG")) as string[][];
      const denials = entries.map((entry) =>
        ["username", "object"].map((field) => entry[entry.indexOf(field) + 1]).join(" "),
      );
      expect
        .soft(
          denials.filter((denial) => denial !== "exporter slowlog|get"),
          node,
        )
        .toEqual([]);
    }
  });
});
