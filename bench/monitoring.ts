import { systemClock } from "../src/clock.ts";
import { prometheusOf } from "../src/operations/monitoring/prometheus.ts";
import { claimPorts } from "../src/runtimes/local/free-ports.ts";
import { usageOf } from "../src/runtimes/local/usage.ts";
import { companions, companionUrl } from "../src/topology/companions.ts";
import { figure, type Figure } from "./figures.ts";
import { Managed } from "./managed.ts";
import type { Bench } from "./scratch.ts";

const MEGABYTE = 1024 * 1024;
const SCRAPES = 200;
/** The default of a topology: s. */
const INTERVAL = 15;
const NODE = "redis-master";

/**
 * What it costs to be watched. CPU time is told in hundredths of a second, so that one scrape is too short for it: many
 * are made one after the other, and the cost of one is a fifteenth of theirs for each second.
 */
export async function monitoring(bench: Bench): Promise<Figure[]> {
  const ports = await claimPorts(9, Date.now());
  const beside = `exporters: { port: ${ports.first} }, steward: { port: ${ports.first + 7} }, prometheus: { port: ${ports.first + 8} }, grafana: off`;
  const managed = await Managed.create(bench.scratch, {}, `monitoring: { ${beside} }`);
  await managed.timed("up");
  const scrapes = bench.quick ? 20 : SCRAPES;
  const costs: Awaited<ReturnType<typeof scrapeCost>>[] = [];
  for (let turn = 0; turn < bench.runs; turn++) costs.push(await scrapeCost(managed, scrapes));
  const figures = [
    ...(["wallMs", "nodeMs", "exporterMs"] as const).map((part) =>
      figure(
        "monitoring",
        WORDS[part],
        "ms",
        costs.map((cost) => cost[part]),
      ),
    ),
    figure(
      "monitoring",
      `CPU of a node per second, scraped every ${INTERVAL} s`,
      "ms",
      costs.map(({ nodeMs }) => nodeMs / INTERVAL),
      { targets: [{ of: "ours", at: "most", value: 1 }] },
    ),
    ...(await prometheusCost(bench, managed)),
  ];
  await managed.destroy();
  ports.release();
  return figures;
}

const WORDS = {
  wallMs: "one scrape of a node: time",
  nodeMs: "one scrape of a node: CPU of the node",
  exporterMs: "one scrape of a node: CPU of its exporter",
};

async function scrapeCost(managed: Managed, scrapes: number) {
  const exporter = (await managed.companions()).find(({ node }) => node === "redis-exporter-master");
  const node = (await managed.look()).nodes.find((each) => each.node === NODE);
  if (exporter?.pid == null || node?.pid == null) throw new Error("the master or its exporter does not run");
  const target = companions(managed.topology).find(({ id }) => id === exporter.node);
  if (target === undefined) throw new Error("the master has no exporter");
  const url = `${companionUrl(target)}/metrics`;
  const pids = [node.pid, exporter.pid];
  const cpu = () => pids.map((pid) => usageOf(pid)?.cpuMs ?? NaN);
  const before = cpu();
  const begun = performance.now();
  for (let i = 0; i < scrapes; i++) await (await fetch(url)).text();
  const wallMs = (performance.now() - begun) / scrapes;
  const [nodeMs = NaN, exporterMs = NaN] = cpu().map((ms, i) => (ms - (before[i] ?? NaN)) / scrapes);
  return { wallMs, nodeMs, exporterMs };
}

/** Prometheus and all exporters together, at their own pace. */
async function prometheusCost(bench: Bench, managed: Managed): Promise<Figure[]> {
  const watchMs = (bench.quick ? 2 : 8) * INTERVAL * 1000;
  const all = await managed.companions();
  const usage = (kind: "prometheus" | "exporter") =>
    all.flatMap((each) => {
      const found = each.kind === kind && each.pid !== null ? usageOf(each.pid) : null;
      return found === null ? [] : [found];
    });
  const before = usage("prometheus")[0]?.cpuMs ?? NaN;
  await systemClock.sleep(watchMs);
  const [prometheus] = usage("prometheus");
  if (prometheus === undefined) throw new Error("Prometheus does not run");
  const series = await (await prometheusOf(managed.context())).query("prometheus_tsdb_head_series");
  const exporters = usage("exporter").map(({ rssBytes }) => rssBytes / MEGABYTE);
  const name = `Prometheus, ${INTERVAL} s, after ${watchMs / 60_000} min`;
  return [
    figure("monitoring", `${name}: memory`, "MB", [prometheus.rssBytes / MEGABYTE], {
      targets: [{ of: "ours", at: "most", value: 150 }],
    }),
    figure("monitoring", `${name}: CPU`, "% of a core", [(100 * (prometheus.cpuMs - before)) / watchMs]),
    figure("monitoring", `${name}: series`, "series", [series[0]?.value ?? NaN]),
    figure("monitoring", "an exporter: memory", "MB", exporters),
  ];
}
