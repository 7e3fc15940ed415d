import { setTimeout as delay } from "node:timers/promises";
import { formatArchiveTime } from "../src/data/archive/format/archive-chain.ts";
import { withConnection, type RedisCommand } from "../src/redis/connection.ts";
import { runWithPeakMemory } from "./backup.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";

const BATCH_SIZE = 5_000;
/** Separates the bad writes from the others by whole seconds. */
const MARGIN_MS = 2_000;

interface UndoRun {
  ms: number;
  peakMb: number;
  childPeakMb: number;
}

/** Measures how an undo grows with its selection: deleted carts, each of which has a later item. */
export async function benchUndoSize(bench: BenchContext): Promise<Measurement[]> {
  const count = bench.quick ? 100_000 : 1_000_000;
  const [small, large]: [UndoRun[], UndoRun[]] = [[], []];
  for (let run = 0; run < bench.runs; run++) {
    small.push(await measureUndo(bench, count / 10));
    large.push(await measureUndo(bench, count));
  }
  const compare = (label: string, unit: "ms" | "MB", field: keyof UndoRun): Measurement =>
    createMeasurement(
      "undo-size",
      label,
      unit,
      large.map((run) => run[field]),
      {
        baseline: { label: "a tenth of the writes", samples: small.map((run) => run[field]) },
        targets: [{ field: "ratio", bound: "most", value: 10 }],
      },
    );
  return [
    compare(`undo of ${count} deletions`, "ms", "ms"),
    compare("its peak memory", "MB", "peakMb"),
    compare("peak memory of its temporary server", "MB", "childPeakMb"),
  ];
}

async function measureUndo(bench: BenchContext, count: number): Promise<UndoRun> {
  const cluster = await ManagedCluster.create(
    bench.cleanup,
    { maxmemory: "3gb" },
    "backup: { pointInTime: true }\n",
  );
  await cluster.timeCommand("up");
  await cluster.timeCommand("backup", "archive");
  const writeCarts = async (create: (key: string) => RedisCommand): Promise<void> => {
    await withConnection(
      { host: "127.0.0.1", port: cluster.masterPort, timeoutMs: 60_000 },
      async (redis) => {
        for (let first = 0; first < count; first += BATCH_SIZE)
          await redis.callPipelined(
            Array.from({ length: BATCH_SIZE }, (_, i) => create(`cart:${first + i}`)),
          );
      },
    );
    await cluster.waitForRecovery([], "settled", 300_000);
    await delay(MARGIN_MS);
  };
  await writeCarts((key) => ["HSET", key, "book", 1, "pen", 2]);
  const from = formatArchiveTime(Date.now());
  await writeCarts((key) => ["DEL", key]);
  const period = `${from}..${formatArchiveTime(Date.now() - 1_000)}`;
  await writeCarts((key) => ["HSET", key, "mug", 3]);
  const startedAt = performance.now();
  const { out, ...memory } = await runWithPeakMemory(cluster.dir, [
    "restore",
    "--undo",
    period,
    "--keys",
    "cart:*",
    "--yes",
    "--json",
  ]);
  const ms = performance.now() - startedAt;
  if (!out.includes(`"replaced": ${count},`))
    throw new Error(`the undo did not repair ${count} carts: ${out}`);
  await cluster.destroy();
  return { ms, ...memory };
}
