import { setTimeout as sleep } from "node:timers/promises";
import { getBackupStoreLocation } from "../src/config/topology.ts";
import { reservePorts } from "../src/runtimes/local/port-reservation.ts";
import { getStatePaths } from "../src/state/state-paths.ts";
import { addArchiveDays, addRetainedBackups, prependYearOfHistory } from "./aged-state.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { measureCpuTime } from "./cli-startup.ts";
import { CLI_PATH, ManagedCluster } from "./managed-cluster.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";

const ARCHIVE_DAYS = 35;
/** Every command that only reads and ends by itself. */
const COMMANDS = [
  "status",
  "health",
  "doctor",
  "doctor --production",
  "top",
  "sentinel-status",
  "info",
  "logs",
  "history",
  "report",
  "support-bundle",
  "connect-info",
  "backup list",
  "backup show latest",
  "backup verify latest",
  "backup prune",
  "lost-writes",

  "validate",
  "config show",
  "version",
  "up --dry-run",
];
const PAGES = [
  "/",
  "/nodes",
  "/nodes/redis-master",
  "/metrics",
  "/memory",
  "/events",
  "/incidents",
  "/backups",
  "/alerts",
  "/wall",
  "/report",
  "/jobs",
  "/api/status",
  "/api/history",
];
const PAGE_TIMEOUT_MS = 120_000;

/** The samples of each measurement, in ms. */
type Samples = Map<string, number[]>;

/** Times the reading commands and the console's pages on a new cluster, and again with a year of history and a full archive. */
export async function benchAgedCluster(bench: BenchContext): Promise<Measurement[]> {
  const port = await reservePorts(1, Date.now());
  bench.cleanup.defer(async () => port.release());
  const yaml = `console: { port: ${port.first} }\nbackup: { pointInTime: true, archiveRetention: ${ARCHIVE_DAYS + 1}d }\n`;
  const cluster = await ManagedCluster.create(bench.cleanup, {}, yaml);
  await cluster.timeCommand("up");
  await cluster.call(cluster.masterPort, "SET", "key", "value");
  await cluster.timeCommand("backup");
  await cluster.timeCommand("backup", "archive");
  const measureAll = async (): Promise<Samples> =>
    new Map([...(await timePages(`http://127.0.0.1:${port.first}`)), ...timeCommands(bench, cluster)]);
  const whenNew = await measureAll();

  await cluster.timeCommand("down");
  const store = getBackupStoreLocation(cluster.topology);
  prependYearOfHistory(getStatePaths(cluster.topology).history, Date.now());
  addRetainedBackups(store, Date.now());
  addArchiveDays(store, ARCHIVE_DAYS);
  await cluster.timeCommand("up");
  const { archiveDamage } = JSON.parse(await cluster.runCommand("backup", "list", "--json")) as {
    archiveDamage: unknown[];
  };
  if (archiveDamage.length > 0)
    bench.reportFailure(`the generated archive is damaged: ${JSON.stringify(archiveDamage)}`);
  const whenAged = await measureAll();
  await cluster.destroy();
  return [...whenAged].map(([label, samples]) =>
    createMeasurement("aged", label, "ms", samples, {
      baseline: { label: "new", samples: whenNew.get(label) ?? [] },
    }),
  );
}

function timeCommands(bench: BenchContext, cluster: ManagedCluster): Samples {
  const samples: Samples = new Map();
  for (const command of COMMANDS) {
    const runs = Array.from({ length: bench.runs }, () => {
      const startedAt = performance.now();
      // Exit code 1 is a verdict, such as that of the production checklist.
      const cpuMs = measureCpuTime([CLI_PATH, ...command.split(" ")], cluster.dir, [0, 1]);
      return { cpuMs, elapsedMs: performance.now() - startedAt };
    });
    samples.set(
      `${command}: elapsed`,
      runs.map(({ elapsedMs }) => elapsedMs),
    );
    samples.set(
      `${command}: CPU`,
      runs.map(({ cpuMs }) => cpuMs),
    );
  }
  return samples;
}

/** Times the first visit of each page, until the console has loaded all of its sections. */
async function timePages(origin: string): Promise<Samples> {
  const samples: Samples = new Map();
  for (const path of PAGES) {
    const startedAt = performance.now();
    const signal = AbortSignal.timeout(PAGE_TIMEOUT_MS);
    for (;;) {
      const response = await fetch(origin + path, { signal });
      if (!response.ok) throw new Error(`loading ${path} from the console: HTTP ${response.status}`);
      if (!/>Loading [^<]*\.</.test(await response.text())) break;
      await sleep(50, undefined, { signal });
    }
    samples.set(`${path}: first visit`, [performance.now() - startedAt]);
  }
  return samples;
}
