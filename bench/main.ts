import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { availableParallelism, totalmem } from "node:os";
import { join, relative } from "node:path";
import { parseArgs } from "node:util";
import { putSelectedServerOnPath } from "../test/support/servers/current-servers.ts";
import { benchSupervisorRestart } from "./supervisor-restart.ts";
import { benchAgedCluster } from "./aged.ts";
import { benchArchive } from "./archive.ts";
import { benchBackup } from "./backup.ts";
import { benchClients } from "./clients.ts";
import { benchConsole } from "./console.ts";
import { benchDurability } from "./durability.ts";
import { benchClientGuides } from "./client-guides.ts";
import { benchFailover } from "./failover.ts";
import { benchFrameworks } from "./frameworks.ts";
import { meetsTargets, type Measurement } from "./measurement.ts";
import { benchKubernetes } from "./kubernetes.ts";
import { benchHosts } from "./hosts.ts";
import { benchStarvedHosts } from "./hosts-starved.ts";
import {
  benchFalseFailovers,
  benchHostLoss,
  benchHostsCrash,
  benchHostsSwitchover,
} from "./hosts-failover.ts";
import { benchLostWrites } from "./lost-writes.ts";
import { benchConfigDryRun } from "./config-dry-run.ts";
import { renderResultsTable } from "./results-table.ts";
import { benchMonitoring } from "./monitoring.ts";
import { benchRestore } from "./restore.ts";
import { benchRollingOperations } from "./rolling.ts";
import { benchReconnectStorm } from "./reconnect-storm.ts";
import { benchServers } from "./servers.ts";
import { benchScale } from "./scale.ts";
import { renderScaleChart, type SavedResults } from "./scale-chart.ts";
import { getInstalledServer } from "./unmanaged-cluster.ts";
import { CleanupStack, type BenchContext } from "./cleanup-stack.ts";
import { benchCliCpuTime, benchCliStartup } from "./cli-startup.ts";
import { benchSupervisor } from "./supervisor.ts";
import { benchSwitchover } from "./switchover.ts";
import { benchThroughput } from "./throughput.ts";
import { benchTls } from "./tls.ts";
import { benchUndo } from "./undo.ts";
import { benchUndoSize } from "./undo-size.ts";
import { benchUpAndDown } from "./up.ts";
import { benchStandby } from "./standby.ts";
import { benchStall } from "./stall.ts";
import { benchStaleMasterWrites } from "./stale-master-writes.ts";
import { benchHostsIdle, benchIdle } from "./idle.ts";
import { benchKeyCensus } from "./key-census.ts";
import { benchLargeData } from "./large-data.ts";
import { benchWorkload } from "./workload.ts";

const BENCHMARKS: Record<string, (bench: BenchContext) => Promise<Measurement[]>> = {
  throughput: benchThroughput,
  up: benchUpAndDown,
  "config-dry-run": benchConfigDryRun,
  status: benchCliStartup,
  "cli-cpu": benchCliCpuTime,
  aged: benchAgedCluster,
  supervisor: benchSupervisor,
  idle: benchIdle,
  "supervisor-restart": benchSupervisorRestart,
  switchover: benchSwitchover,
  rolling: benchRollingOperations,
  failover: benchFailover,
  servers: benchServers,
  clients: benchClients,
  "client-guides": benchClientGuides,
  frameworks: benchFrameworks,
  durability: benchDurability,
  stall: benchStall,
  "stale-master": benchStaleMasterWrites,
  "lost-writes": benchLostWrites,
  monitoring: benchMonitoring,
  console: benchConsole,
  backup: benchBackup,
  archive: benchArchive,
  tls: benchTls,
  "reconnect-storm": benchReconnectStorm,
  "large-data": benchLargeData,
  workload: benchWorkload,
  "key-census": benchKeyCensus,
  restore: benchRestore,
  undo: benchUndo,
  "undo-size": benchUndoSize,
  standby: benchStandby,
  scale: benchScale,
  kubernetes: benchKubernetes,
  hosts: benchHosts,
  "hosts-idle": benchHostsIdle,
  "hosts-crash": benchHostsCrash,
  "hosts-switchover": benchHostsSwitchover,
  "hosts-loss": benchHostLoss,
  "hosts-starved": benchStarvedHosts,
  "hosts-false-failovers": benchFalseFailovers,
};
/**
 * The benchmarks that run when none is named. Excludes `kubernetes` and `hosts*`, which would create clusters on
 * other machines, `scale`, which needs about 18 GB of memory, and `archive` and `servers`, which need other programs.
 */
const DEFAULT_BENCHMARKS = Object.keys(BENCHMARKS).filter(
  (name) => !["scale", "archive", "servers", "kubernetes"].includes(name) && !name.startsWith("hosts"),
);
const DEFAULT_RUNS = 5;
const QUICK_RUNS = 2;
const BYTES_PER_MB = 1024 * 1024;

interface BenchOptions extends Omit<BenchContext, "cleanup" | "log" | "reportFailure"> {
  names: string[];
  markdown: boolean;
  /** A results file whose chart is rendered again, instead of running any benchmark. */
  chart: string | undefined;
}

/**
 * Runs the requested benchmarks and returns the exit code. A missed target is reported in the results but is
 * not a failure.
 */
export async function runBenchmarks(args: string[], root: string): Promise<number> {
  const options = parseBenchArgs(args);
  if (options === null) return 2;
  if (options.chart !== undefined) {
    if (writeChart(options.chart)) return 0;
    log(`bench: ${options.chart} has no results of the scale benchmark`);
    return 2;
  }
  putSelectedServerOnPath();
  const scratch = new CleanupStack();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(signal, () => void scratch.dispose().then(() => process.exit(1)));
  }
  try {
    const { measurements, failures } = await measureAll(options, scratch);
    writeResults(measurements, options, root);
    process.stdout.write(`${renderResultsTable(measurements, options.markdown)}\n`);
    for (const failure of failures) log(`bench: the results are incomplete: ${failure}`);
    return failures.length === 0 ? 0 : 1;
  } catch (error) {
    if (!scratch.interrupted.aborted) throw error;
    log("interrupted");
    return 1;
  } finally {
    await scratch.dispose();
  }
}

async function measureAll(
  options: BenchOptions,
  scratch: CleanupStack,
): Promise<{ measurements: Measurement[]; failures: string[] }> {
  const measurements: Measurement[] = [];
  const failures: string[] = [];
  for (const name of options.names) {
    log(`${name} ...`);
    const bench = {
      ...options,
      cleanup: scratch,
      log: (line: string) => log(`  ${line}`),
      reportFailure: (message: string) => {
        log(`  ${message}`);
        failures.push(message);
      },
    };
    measurements.push(...((await BENCHMARKS[name]?.(bench)) ?? []));
  }
  return { measurements, failures };
}

function parseBenchArgs(args: string[]): BenchOptions | null {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: {
      only: { type: "string", multiple: true },
      runs: { type: "string" },
      quick: { type: "boolean", default: false },
      "data-mb": { type: "string", multiple: true },
      minutes: { type: "string" },
      "write-mb": { type: "string", default: "4" },
      clients: { type: "string", default: "20" },
      markdown: { type: "boolean", default: false },
      chart: { type: "string" },
    },
  });
  const requested = [...positionals, ...(values.only ?? [])];
  const names = requested.length > 0 ? requested : DEFAULT_BENCHMARKS;
  const unknown = names.filter((name) => !Object.hasOwn(BENCHMARKS, name));
  const runs = Number(values.runs ?? (values.quick ? QUICK_RUNS : DEFAULT_RUNS));
  const { quick, markdown, chart } = values;
  const dataSizesMb = values["data-mb"]?.map(Number) ?? (quick ? [0] : [0, 1024]);
  const durationMs = Number(values.minutes ?? (quick ? 0.25 : 60)) * 60_000;
  const workload = {
    fillBytes: Number(values["data-mb"]?.at(-1) ?? (quick ? 8 : 256)) * BYTES_PER_MB,
    bytesPerSecond: Number(values["write-mb"]) * BYTES_PER_MB,
    clients: Number(values.clients),
    cacheFlushMs: null,
  };
  const workloadMs = Number(values.minutes ?? (quick ? 0.25 : 5)) * 60_000;
  const areNumbersValid =
    [runs, workload.clients].every((count) => Number.isInteger(count) && count > 0) &&
    durationMs > 0 &&
    workload.bytesPerSecond > 0 &&
    dataSizesMb.every((size) => size >= 0);
  if (unknown.length === 0 && areNumbersValid) {
    return { names, runs, quick, dataSizesMb, durationMs, workload, workloadMs, markdown, chart };
  }
  log(
    unknown.length > 0
      ? `bench: unknown benchmark ${unknown.join(", ")}`
      : "bench: --runs and --clients must be positive integers, --minutes and --write-mb positive, and --data-mb at least 0",
  );
  log(`usage: npm run bench -- [${Object.keys(BENCHMARKS).join("|")}]... [--runs N] [--quick] [--markdown]`);
  log("       the benchmarks hosts-* also take [--data-mb N]... [--minutes N]");
  log(
    "       the benchmarks workload, archive, undo and standby also take [--data-mb N] [--minutes N] [--write-mb N] [--clients N]",
  );
  log("       the benchmark restore also takes [--data-mb N] [--write-mb N] [--clients N]");
  log("       npm run bench -- --chart RESULTS.json");
  return null;
}

function writeResults(measurements: readonly Measurement[], options: BenchOptions, root: string): void {
  const timestamp = new Date().toISOString();
  const file = join(root, "bench", "results", `${timestamp.replaceAll(":", "-").slice(0, 19)}.json`);
  const { product, version } = getInstalledServer();
  const host = {
    cores: availableParallelism(),
    memoryBytes: totalmem(),
    platform: `${process.platform} ${process.arch}`,
    node: process.versions.node,
    server: `${product} ${version}`,
  };
  const evaluated = measurements.map((measurement) => ({ ...measurement, met: meetsTargets(measurement) }));
  mkdirSync(join(root, "bench", "results"), { recursive: true });
  writeFileSync(
    file,
    `${JSON.stringify({ schema: 1, at: timestamp, host, ...options, measurements: evaluated }, null, 2)}\n`,
  );
  log(`results written to ${relative(root, file)}`);
  writeChart(file);
}

/** Writes the chart of the `scale` benchmark next to a results file. Returns false if the file has no such results. */
function writeChart(resultsFile: string): boolean {
  const chart = renderScaleChart(JSON.parse(readFileSync(resultsFile, "utf8")) as SavedResults);
  if (chart === null) return false;
  const file = `${resultsFile.replace(/\.json$/, "")}.svg`;
  writeFileSync(file, chart);
  log(`chart written to ${relative(process.cwd(), file)}`);
  return true;
}

function log(line: string): void {
  process.stderr.write(`${line}\n`);
}
