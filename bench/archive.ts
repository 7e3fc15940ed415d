import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { DAY_MS } from "../src/base/units.ts";
import { getLastArchivedCommandTime } from "../src/data/archive/format/archive-chain.ts";
import { readAofChainManifest } from "../src/data/archive/format/chain-store.ts";
import { openS3Store } from "../src/data/store/open-store.ts";
import { AOF_ARCHIVE_POSITION_RECORD } from "../src/state/state-records.ts";
import { S3Proxy } from "../test/support/recovery/s3-proxy.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { BUCKET, startMinio } from "./minio.ts";
import { getProcessUsage } from "./process-usage.ts";
import { PRODUCTION_YAML } from "./production-settings.ts";
import { startWorkload, stopWorkload, type WorkloadSetup } from "./workload.ts";

const MINUTE_MS = 60_000;

/**
 * Archives the realistic workload to MinIO at the default interval. Measures the age of the archive's last write, which the loss
 * of all hosts would cost, and what the runs cost. The baseline for the CPU time is one `vedette backup archive` per minute.
 */
export async function benchArchive(bench: BenchContext): Promise<Measurement[]> {
  const endpoint = await startMinio(bench);
  if (endpoint === null) return [];
  const proxy = await S3Proxy.open(endpoint);
  bench.cleanup.defer(async () => proxy.close());
  const s3 = `{ url: "s3://${BUCKET}/shop", endpoint: "${proxy.endpoint}" }`;
  const setup = await startWorkload(
    bench,
    bench.workload,
    `${PRODUCTION_YAML}backup: { pointInTime: true, s3: ${s3} }\n`,
  );
  const { runtime } = setup.cluster.createContext();
  const store = await openS3Store({
    bucket: BUCKET,
    prefix: "shop",
    endpoint,
    region: null,
    pathStyle: true,
  });
  await setup.cluster.runCommand("backup", "archive");

  const getWorkerCpuMs = await watchWorker(setup);
  const [startedAt, cpuBefore] = [Date.now(), getWorkerCpuMs()];
  proxy.requests = [];
  let lostMs = 0;
  const runEnds = new Set<number | undefined>();
  while (Date.now() - startedAt < bench.workloadMs) {
    const record = await runtime.store.read(AOF_ARCHIVE_POSITION_RECORD);
    runEnds.add(record?.at);
    const chain = await readAofChainManifest(store, record?.chain ?? "");
    if (chain !== null) lostMs = Math.max(lostMs, Date.now() - getLastArchivedCommandTime(chain));
    await delay(200); // allow-sleep: the sampling interval
  }
  const elapsedMs = Date.now() - startedAt;
  const cpuMs = ((getWorkerCpuMs() - cpuBefore) * MINUTE_MS) / elapsedMs;
  const requests = proxy.requests.filter(({ url }) => url.includes("/chain-"));
  const indexWrites = requests.filter(({ method, url }) => method === "PUT" && /\.(json|index-)/.test(url));
  const runs = runEnds.size - 1;
  const indexMb = (indexWrites.reduce((sum, { bytes }) => sum + bytes, 0) * DAY_MS) / elapsedMs / 1e6;
  const baseline = { label: "one command per minute", samples: [await measureSingleRun(setup)] };
  const kinds = Map.groupBy(
    requests,
    ({ method, url }) => `${method} ${/\.(json|index|base|aof)/.exec(url)?.[1]}`,
  );
  bench.log(`${runs} runs: ${[...kinds].map(([kind, { length }]) => `${length} ${kind}`).join(", ")}`);
  await stopWorkload(setup);

  const most = (value: number, field: "value" | "ratio" = "value") => ({
    targets: [{ field, bound: "most" as const, value }],
  });
  return [
    createMeasurement("archive", "writes lost with all hosts, at worst", "ms", [lostMs], most(15_000)),
    createMeasurement("archive", "requests per run", "total", [requests.length / runs], most(3)),
    createMeasurement("archive", "index uploaded per day", "MB", [indexMb], most(50)),
    createMeasurement("archive", "CPU time per minute", "ms", [cpuMs], { baseline, ...most(2, "ratio") }),
  ];
}

/** Returns a function that reads the CPU time of the supervisor's archiver, in ms. */
async function watchWorker({ cluster }: WorkloadSetup): Promise<() => number> {
  const { pid } = (await cluster.observe()).supervisor;
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ");
  const worker = children.find((child) =>
    readFileSync(`/proc/${child}/cmdline`, "utf8").includes("--worker"),
  );
  return () => getProcessUsage(Number(worker))?.cpuMs ?? NaN;
}

/** Returns the CPU time of a command that archives one minute of writes, in ms. */
async function measureSingleRun({ cluster }: WorkloadSetup): Promise<number> {
  // Field 16 and 17 of /proc/PID/stat are the CPU time of the children that have exited, in ticks of 10 ms.
  const getChildrenMs = (): number => {
    const fields = readFileSync("/proc/self/stat", "utf8")
      .replace(/^.*\) /, "")
      .split(" ");
    return (Number(fields[13]) + Number(fields[14])) * 10;
  };
  await cluster.createContext().runtime.supervisor?.stop(5_000);
  await cluster.runCommand("backup", "archive");
  await delay(MINUTE_MS);
  const before = getChildrenMs();
  await cluster.runCommand("backup", "archive");
  return getChildrenMs() - before;
}
