import { systemClock } from "../src/base/clock.ts";
import { requirePrometheus } from "../src/features/monitoring/prometheus-api.ts";
import { reservePorts } from "../src/runtimes/local/port-reservation.ts";
import { getProcessUsage } from "../src/runtimes/local/process-usage.ts";
import { listAuxServices, getMonitoringUrl } from "../src/config/aux-services.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";

const MEGABYTE = 1024 * 1024;
const SCRAPE_COUNT = 200;
/** The default scrape interval, in seconds. */
const SCRAPE_INTERVAL_SECONDS = 15;
const NODE = "redis-master";

/**
 * Measures the overhead of monitoring. CPU time has a resolution of 10 ms, too coarse for one scrape, so the
 * benchmark averages many consecutive scrapes. The cost per second is that average divided by the 15 s scrape
 * interval.
 */
export async function benchMonitoring(bench: BenchContext): Promise<Measurement[]> {
  const ports = await reservePorts(9, Date.now());
  const monitoringYaml = `exporters: { port: ${ports.first} }, supervisor: { port: ${ports.first + 7} }, prometheus: { port: ${ports.first + 8} }, grafana: off`;
  const cluster = await ManagedCluster.create(bench.cleanup, {}, `monitoring: { ${monitoringYaml} }`);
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
  return measurements;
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
  const windowMs = (bench.quick ? 2 : 8) * SCRAPE_INTERVAL_SECONDS * 1000;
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
