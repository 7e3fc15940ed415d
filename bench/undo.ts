import { createReadStream } from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { setTimeout as delay } from "node:timers/promises";
import { createGunzip } from "node:zlib";
import {
  formatArchiveTime,
  type RecoveryWindow,
  selectSegmentsUpTo,
} from "../src/data/archive/format/archive-chain.ts";
import { listChainFiles, readChainIndex } from "../src/data/archive/format/chain-store.ts";
import { loadBackupOwnerIdentity } from "../src/data/catalog/backup-ownership.ts";
import { DirectoryBackupStore } from "../src/data/store/directory-store.ts";
import { readOwnChains } from "../src/data/archive/read/own-chains.ts";
import { dividePeriod } from "../src/data/archive/read/plan-reading.ts";
import { findPeriodStart, selectRemainingSegments } from "../src/data/archive/read/plan-position.ts";
import { requireMaster, withServer } from "../test/workload/cluster-access.ts";
import { runWithPeakMemory } from "./backup.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { measureWriteGap, startWorkload, stopWorkload, type WorkloadSetup } from "./workload.ts";

const BAD_WRITES = 100_000;
const BATCH_SIZE = 1_000;
/** Longer than the archived replica is behind the master. */
const MARGIN_MS = 5_000;

/** Measures `vedette backup writes` and `vedette restore --undo` under the realistic workload. */
export async function benchUndo(bench: BenchContext): Promise<Measurement[]> {
  const setup = await startWorkload(bench, bench.workload);
  await setPrices(setup, "right");
  await setup.cluster.waitForRecovery([], "settled", Infinity);
  await setup.cluster.runCommand("backup", "archive");
  const measurements = [...(await measureCounting(bench, setup)), ...(await measureUndo(bench, setup))];
  await stopWorkload(setup);
  return measurements;
}

async function measureCounting(bench: BenchContext, setup: WorkloadSetup): Promise<Measurement[]> {
  const from = Math.ceil(Date.now() / 1000) * 1000;
  await delay(bench.workloadMs + MARGIN_MS, undefined, { signal: bench.cleanup.interrupted });
  await setup.clients.stop();
  await setup.cluster.runCommand("backup", "archive");
  const period = { from, until: from + bench.workloadMs };
  const tenth = { from, until: from + bench.workloadMs / 10 };
  const runs = [];
  for (let run = 0; run < bench.runs; run++)
    runs.push({
      plainMs: await timeDecompression(bench, setup, period),
      whole: await countWrites(setup, period),
      tenth: await countWrites(setup, tenth),
    });
  setup.clients.start();
  return [
    createMeasurement(
      "undo",
      `backup writes for ${bench.workloadMs / 1000} s`,
      "ms",
      runs.map(({ whole }) => whole.ms),
      {
        baseline: {
          label: "reading and decompressing those segments",
          samples: runs.map(({ plainMs }) => plainMs),
        },
        targets: [{ field: "ratio", bound: "most", value: 3 }],
      },
    ),
    createMeasurement(
      "undo",
      "peak memory of backup writes",
      "MB",
      runs.map(({ whole }) => whole.peakMb),
      {
        baseline: { label: "a tenth of that period", samples: runs.map((run) => run.tenth.peakMb) },
      },
    ),
  ];
}

async function measureUndo(bench: BenchContext, setup: WorkloadSetup): Promise<Measurement[]> {
  const [undos, keyRestores, gaps, idleGaps]: [number[], number[], number[], number[]] = [[], [], [], []];
  const repair = async (times: number[], ...args: string[]): Promise<void> => {
    times.push(await setup.cluster.timeCommand("restore", ...args, "--keys", "price:*", "--yes"));
    const price = await withServer(setup.access, await requireMaster(setup.access), (redis) =>
      redis.get("price:0"),
    );
    if (price !== "right") throw new Error(`vedette restore ${args.join(" ")} did not repair the prices`);
  };
  for (let run = 0; run < bench.runs; run++) {
    const { from, until } = await damagePrices(setup);
    const period = `${formatArchiveTime(from)}..${formatArchiveTime(until)}`;
    gaps.push(await measureWriteGap(setup, () => repair(undos, "--undo", period)));
    idleGaps.push(await measureWriteGap(setup, () => delay(undos.at(-1))));
    const before = formatArchiveTime((await damagePrices(setup)).from - 1_000);
    await repair(keyRestores, "--to-time", before, "--overwrite");
  }
  return [
    createMeasurement("undo", `undo of ${BAD_WRITES} writes`, "ms", undos, {
      baseline: { label: "a key restore from the archive", samples: keyRestores },
      targets: [{ field: "ratio", bound: "most", value: 2.5 }],
    }),
    createMeasurement("undo", "longest write gap during the undo", "ms", gaps, {
      baseline: { label: "the same time without an undo", samples: idleGaps },
      targets: [{ field: "value", bound: "most", value: 100 }],
    }),
  ];
}

async function setPrices({ access }: WorkloadSetup, value: string): Promise<void> {
  await withServer(access, await requireMaster(access), async (redis) => {
    for (let first = 0; first < BAD_WRITES; first += BATCH_SIZE)
      await redis
        .pipeline(Array.from({ length: BATCH_SIZE }, (_, i) => ["set", `price:${first + i}`, value]))
        .exec();
  });
}

/** Overwrites all prices, and returns a period that has only those writes to them. */
async function damagePrices(setup: WorkloadSetup): Promise<RecoveryWindow> {
  await delay(MARGIN_MS);
  const from = Date.now();
  await setPrices(setup, "wrong");
  await delay(MARGIN_MS);
  await setup.cluster.runCommand("backup", "archive");
  return { from, until: Date.now() - 1_000 };
}

async function timeDecompression(
  { log }: BenchContext,
  { cluster }: WorkloadSetup,
  period: RecoveryWindow,
): Promise<number> {
  const { dir } = cluster.topology.backup;
  const store = new DirectoryBackupStore(dir);
  const chains = await readOwnChains({
    store,
    owner: await loadBackupOwnerIdentity(cluster.createContext()),
  });
  const startedAt = performance.now();
  let bytes = 0;
  for (const { chain, ...part } of dividePeriod(chains, period)) {
    const index = await readChainIndex(store, chain, await listChainFiles(store, chain.id));
    const start = findPeriodStart({ ...index, chain }, part);
    for (const { file } of selectRemainingSegments(
      selectSegmentsUpTo(index.segments, part.until),
      start.bytes,
    ).segments)
      await pipeline(
        createReadStream(join(dir, file)),
        createGunzip({ chunkSize: 2 ** 20 }),
        async (chunks: AsyncIterable<Buffer>) => {
          for await (const chunk of chunks) bytes += chunk.length;
        },
      );
  }
  log(`the period has ${Math.round(bytes / 2 ** 20)} MB of commands`);
  return performance.now() - startedAt;
}

async function countWrites(
  { cluster }: WorkloadSetup,
  { from, until }: RecoveryWindow,
): Promise<{ ms: number; peakMb: number }> {
  const args = ["backup", "writes", "--since", formatArchiveTime(from), "--until", formatArchiveTime(until)];
  const startedAt = performance.now();
  const { peakMb } = await runWithPeakMemory(cluster.dir, args);
  return { ms: performance.now() - startedAt, peakMb };
}
