import { systemClock } from "../src/base/clock.ts";
import { requirePrometheus } from "../src/features/monitoring/prometheus-api.ts";
import { reservePorts } from "../src/runtimes/local/port-reservation.ts";
import { getProcessUsage } from "./process-usage.ts";
import { listAuxServices, getMonitoringUrl } from "../src/config/aux-services.ts";
import { DEFAULT_SCRAPE_INTERVAL_MS } from "../src/config/settings/monitoring-settings.ts";
import { startWebhookSink } from "../test/support/fakes/notification-sinks.ts";
import { measureTimeUntil } from "./unmanaged-cluster.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";

const MEGABYTE = 1024 * 1024;
const SCRAPE_COUNT = 200;
/** The default scrape interval, in seconds. */
const SCRAPE_INTERVAL_SECONDS = DEFAULT_SCRAPE_INTERVAL_MS / 1000;
const NODE = "redis-master";

/**
 * Measures the overhead of monitoring. CPU time has a resolution of 10 ms, too coarse for one scrape, so the
 * benchmark averages many consecutive scrapes. The cost per second is that average divided by the scrape
 * interval.
 */
export async function benchMonitoring(bench: BenchContext): Promise<Measurement[]> {
  const ports = await reservePorts(9, Date.now());
  const cluster = await ManagedCluster.create(
    bench.cleanup,
    {},
    `monitoring: { ${formatMonitoringPorts(ports.first)} }`,
  );
  await cluster.timeCommand("up");
  const scrapes = bench.quick ? 20 : SCRAPE_COUNT;
  const costs: Awaited<ReturnType<typeof measureScrapeCost>>[] = [];
  for (let run = 0; run < bench.runs; run++) costs.push(await measureScrapeCost(cluster, scrapes));
  const measurements = [
    ...(["wallMs", "nodeMs", "exporterMs"] as const).map((part) =>
      createMeasurement(
        "monitoring",
        SCRAPE_COST_LABELS[part],
        "ms",
        costs.map((cost) => cost[part]),
      ),
    ),
    createMeasurement(
      "monitoring",
      `node CPU time per second, scraped every ${SCRAPE_INTERVAL_SECONDS} s`,
      "ms",
      costs.map(({ nodeMs }) => nodeMs / SCRAPE_INTERVAL_SECONDS),
      { targets: [{ field: "value", bound: "most", value: 1 }] },
    ),
    ...(await measurePrometheusCost(bench, cluster)),
  ];
  await cluster.destroy();
  ports.release();
  return [...measurements, await measureTimeToPage(bench, true), await measureTimeToPage(bench, false)];
}

const PAGE_TARGET_MS = 30_000;

/**
 * Measures the time from a master reaching `maxmemory` until a webhook receives `RedisWritesFailing`, with the
 * default intervals. Each run needs a new cluster, because Alertmanager delays a repeated notification.
 */
async function measureTimeToPage(bench: BenchContext, hasSupervisor: boolean): Promise<Measurement> {
  const samples: number[] = [];
  for (let run = 0; run < (bench.quick ? 1 : 3); run++) {
    const hook = await startWebhookSink();
    bench.cleanup.defer(async () => hook.close());
    const ports = await reservePorts(10, Date.now());
    const alertmanager = `alertmanager: { port: ${ports.first + 9}, webhook: "http://127.0.0.1:${hook.port}/" }`;
    const yaml = `monitoring: { ${formatMonitoringPorts(ports.first)}, ${alertmanager} }`;
    const cluster = await ManagedCluster.create(bench.cleanup, { "maxmemory-policy": "noeviction" }, yaml);
    await cluster.timeCommand("up");
    // Prometheus starts scraping after 5 s. The random part varies the fault's position between two scrapes.
    await systemClock.sleep((3 + Math.random()) * DEFAULT_SCRAPE_INTERVAL_MS);
    if (!hasSupervisor) process.kill(await cluster.getSupervisorPid(), "SIGKILL");
    await cluster.call(cluster.masterPort, "CONFIG", "SET", "maxmemory", "1");
    const hasPaged = async () => hook.received.some((text) => text.includes("has reached maxmemory"));
    const elapsedMs = await measureTimeUntil(4 * PAGE_TARGET_MS, hasPaged);
    if (elapsedMs === null) throw new Error("the webhook received no notification of the write outage");
    samples.push(elapsedMs);
    await cluster.destroy();
    ports.release();
  }
  const label = `time to page for a write outage, ${hasSupervisor ? "with" : "without"} the supervisor`;
  return createMeasurement("monitoring", label, "ms", samples, {
    targets: [{ field: "value", bound: "most", value: PAGE_TARGET_MS }],
  });
}

/** Returns the `monitoring` keys that place the exporters, the supervisor and Prometheus on nine ports. */
function formatMonitoringPorts(first: number): string {
  return `exporters: { port: ${first} }, supervisor: { port: ${first + 7} }, prometheus: { port: ${first + 8} }, grafana: off`;
}

const SCRAPE_COST_LABELS = {
  wallMs: "one scrape of a node: duration",
  nodeMs: "one scrape of a node: node CPU time",
  exporterMs: "one scrape of a node: exporter CPU time",
};

async function measureScrapeCost(cluster: ManagedCluster, scrapes: number) {
  const exporter = (await cluster.inspectAuxServices()).find(({ node }) => node === "redis-exporter-master");
  const node = (await cluster.observe()).nodes.find((each) => each.node === NODE);
  if (exporter?.pid == null || node?.pid == null)
    throw new Error("the master or its exporter is not running");
  const target = listAuxServices(cluster.topology).find(({ id }) => id === exporter.node);
  if (target === undefined) throw new Error("the master has no exporter");
  const url = `${getMonitoringUrl(target)}/metrics`;
  const pids = [node.pid, exporter.pid];
  const readCpuTimes = () => pids.map((pid) => getProcessUsage(pid)?.cpuMs ?? NaN);
  const before = readCpuTimes();
  const startedAt = performance.now();
  for (let i = 0; i < scrapes; i++) await (await fetch(url)).text();
  const wallMs = (performance.now() - startedAt) / scrapes;
  const [nodeMs = NaN, exporterMs = NaN] = readCpuTimes().map((ms, i) => (ms - (before[i] ?? NaN)) / scrapes);
  return { wallMs, nodeMs, exporterMs };
}

/** Measures the resource usage of Prometheus and the exporters at the normal scrape interval. */
async function measurePrometheusCost(bench: BenchContext, cluster: ManagedCluster): Promise<Measurement[]> {
  const windowMs = bench.quick ? 30_000 : 120_000;
  const services = await cluster.inspectAuxServices();
  const readUsage = (kind: "prometheus" | "exporter") =>
    services.flatMap((service) => {
      const processUsage =
        service.kind === kind && service.pid !== null ? getProcessUsage(service.pid) : null;
      return processUsage === null ? [] : [processUsage];
    });
  const before = readUsage("prometheus")[0]?.cpuMs ?? NaN;
  await systemClock.sleep(windowMs);
  const [prometheus] = readUsage("prometheus");
  if (prometheus === undefined) throw new Error("Prometheus is not running");
  const series = await (
    await requirePrometheus(cluster.createContext())
  ).query("prometheus_tsdb_head_series");
  const exporters = readUsage("exporter").map(({ rssBytes }) => rssBytes / MEGABYTE);
  const name = `Prometheus, ${SCRAPE_INTERVAL_SECONDS} s scrape interval, after ${windowMs / 60_000} min`;
  return [
    createMeasurement("monitoring", `${name}: memory`, "MB", [prometheus.rssBytes / MEGABYTE], {
      targets: [{ field: "value", bound: "most", value: 150 }],
    }),
    createMeasurement("monitoring", `${name}: CPU`, "% of a core", [
      (100 * (prometheus.cpuMs - before)) / windowMs,
    ]),
    createMeasurement("monitoring", `${name}: series`, "series", [series[0]?.value ?? NaN]),
    createMeasurement("monitoring", "memory per exporter", "MB", exporters),
  ];
}
