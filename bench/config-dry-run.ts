import { createMeasurement, type Measurement } from "./measurement.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";

/**
 * Measures the time that a config dry run on real servers adds to `up`. The result is cached, so each
 * configuration pays this cost once.
 */
export async function benchConfigDryRun(bench: BenchContext): Promise<Measurement[]> {
  const cluster = await ManagedCluster.create(bench.cleanup);
  const originalCacheHome = process.env["XDG_CACHE_HOME"];
  const samples: number[] = [];
  cluster.timeCommandSync("up", "--dry-run"); // loads the binaries into the page cache
  for (let run = 0; run < bench.runs * 4; run++) {
    process.env["XDG_CACHE_HOME"] = bench.cleanup.createTempDir(); // start with an empty dry run cache
    const uncachedMs = cluster.timeCommandSync("up", "--dry-run");
    samples.push(uncachedMs - cluster.timeCommandSync("up", "--dry-run"));
  }
  if (originalCacheHome === undefined) delete process.env["XDG_CACHE_HOME"];
  else process.env["XDG_CACHE_HOME"] = originalCacheHome;
  await cluster.destroy();
  const targets = [{ field: "value", bound: "most", value: 500 } as const];
  return [
    createMeasurement("config-dry-run", "time added to up by a new configuration", "ms", samples, {
      targets,
    }),
  ];
}
