import { buildRedisCliTlsArgs } from "../src/render/node-start-env.ts";
import { getTlsFiles } from "../src/config/settings/security-settings.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { THROUGHPUT_CASES, sampleThroughput, type BenchServer } from "./throughput.ts";

/**
 * Compares the throughput of two identical clusters, one with TLS on all connections (clients, replicas and
 * Sentinels) and one without.
 */
export async function benchTls(bench: BenchContext): Promise<Measurement[]> {
  const [secured, plain] = [
    await startBenchServer(bench, "security: { auth: off, tls: on }"),
    await startBenchServer(bench, ""),
  ];
  const measurements: Measurement[] = [];
  for (const testCase of THROUGHPUT_CASES) {
    const [tlsRates = [], plainRates = []] = await sampleThroughput(bench, testCase, [secured, plain]);
    const label = `${testCase.test.toUpperCase()}, ${testCase.pipeline === 1 ? "not pipelined" : `pipeline depth ${testCase.pipeline}`}`;
    measurements.push(
      createMeasurement("tls", label, "requests/s", tlsRates, {
        baseline: { label: "plaintext", samples: plainRates },
      }),
    );
    bench.log(`${label}: ${(measurements.at(-1)?.ratio ?? NaN).toFixed(3)} times the plaintext throughput`);
  }
  return measurements;
}

async function startBenchServer({ cleanup }: BenchContext, extraConfig: string): Promise<BenchServer> {
  const cluster = await ManagedCluster.create(cleanup, {}, extraConfig);
  await cluster.timeCommand("up");
  const { security } = cluster.topology;
  const args = security.tls === null ? [] : buildRedisCliTlsArgs(getTlsFiles(security.tls, "client"));
  return { port: cluster.masterPort, access: cluster.createContext().access, args };
}
