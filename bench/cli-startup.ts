import { createMeasurement, type Measurement } from "./measurement.ts";
import { ManagedCluster, timeNodeProcess } from "./managed-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";

/**
 * Measures the wall-clock time of `vedette status` and `vedette --version` against an empty Node.js process.
 * Interactive commands must respond quickly.
 */
export async function benchCliStartup(bench: BenchContext): Promise<Measurement[]> {
  const cluster = await ManagedCluster.create(bench.cleanup);
  await cluster.timeCommand("up");
  const samples = { status: [] as number[], version: [] as number[], emptyNode: [] as number[] };
  const runCount = bench.runs * 4;
  for (let run = -1; run < runCount; run++) {
    const measured = {
      status: cluster.timeCommandSync("status"),
      emptyNode: timeNodeProcess(["-e", "0"], cluster.dir),
      version: cluster.timeCommandSync("--version"),
    };
    if (run < 0) continue; // the warm-up run fills the page cache
    samples.status.push(measured.status);
    samples.emptyNode.push(measured.emptyNode);
    samples.version.push(measured.version);
  }
  await cluster.destroy();
  const baseline = { label: "node -e 0", samples: samples.emptyNode };
  const timeTarget = { field: "value", bound: "most", value: 200 } as const;
  return [
    createMeasurement("status", "vedette status", "ms", samples.status, {
      baseline,
      targets: [{ field: "ratio", bound: "most", value: 5 }, timeTarget],
    }),
    createMeasurement("status", "vedette --version", "ms", samples.version, {
      baseline,
      targets: [timeTarget],
    }),
  ];
}
