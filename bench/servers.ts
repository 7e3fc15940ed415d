import { spawn } from "node:child_process";
import { join } from "node:path";
import { issueCertificateChain, writeCertificateFiles } from "../test/support/tls/certificate-chain.ts";
import {
  CURRENT_SERVERS,
  INSTALLED_SERVERS,
  type CurrentServer,
} from "../test/support/servers/current-servers.ts";
import { reserveTestPorts } from "../test/support/live-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { killMaster } from "./failover.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { createProductionYaml, PRODUCTION_YAML } from "./production-settings.ts";
import { measureStorm } from "./reconnect-storm.ts";
import { measureSwitchover, runSwitchover, waitUntilStable, type SwitchoverRun } from "./switchover.ts";

const STORM_CLIENT_COUNT = 2_000;

interface Runs {
  crashGapsMs: number[];
  switchovers: SwitchoverRun[];
}

/** Compares the servers of `TEST_REDIS_8` and `TEST_VALKEY_9` with those from conda-forge, with production settings. */
export async function benchServers(bench: BenchContext): Promise<Measurement[]> {
  const measurements: Measurement[] = [];
  for (const [index, server] of CURRENT_SERVERS.entries())
    measurements.push(...(await compareServers(bench, server, INSTALLED_SERVERS[index] ?? server)));
  return measurements;
}

async function compareServers(
  bench: BenchContext,
  server: CurrentServer,
  installed: CurrentServer,
): Promise<Measurement[]> {
  const adoptions = await measureTlsAdoptions(bench, server);
  const [baseline, runs] = [await measureFailovers(bench, installed), await measureFailovers(bench, server)];
  const cleanup = bench.cleanup.createChild();
  const storm = await measureStorm(
    cleanup,
    { clientCount: STORM_CLIENT_COUNT },
    PRODUCTION_YAML + server.yaml,
    bench.log,
  );
  await cleanup.dispose();
  const compare = (
    label: string,
    samples: number[],
    baselineLabel: string,
    others: number[],
    maxRatio: number,
  ): Measurement =>
    createMeasurement("servers", `${server.name}, ${label}`, "ms", samples, {
      baseline: { label: baselineLabel, samples: others },
      targets: [{ field: "ratio", bound: "most", value: maxRatio }],
    });
  const count = (label: string, value: number, max: number): Measurement =>
    createMeasurement("servers", `${server.name}, ${label}`, "total", [value], {
      targets: [{ field: "value", bound: "most", value: max }],
    });
  const getGaps = (each: readonly SwitchoverRun[]): number[] => each.map(({ gapMs }) => gapMs);
  const getPauses = (each: readonly SwitchoverRun[]): number[] => each.map(({ pausedMs }) => pausedMs);
  return [
    compare("crash: write gap", runs.crashGapsMs, "conda-forge", baseline.crashGapsMs, 1.2),
    compare(
      "switchover: write gap",
      getGaps(runs.switchovers),
      "conda-forge",
      getGaps(baseline.switchovers),
      1.2,
    ),
    count(`crash with ${STORM_CLIENT_COUNT} TLS clients: failovers`, storm.failovers, 1),
    compare("adoption: writes paused", getPauses(adoptions), "a switchover", getPauses(runs.switchovers), 1),
    compare("adoption: write gap", getGaps(adoptions), "a switchover", getGaps(runs.switchovers), 1),
    count("adoption: writes lost", Math.max(...adoptions.map(({ lost }) => lost)), 0),
  ];
}

async function measureFailovers(bench: BenchContext, server: CurrentServer): Promise<Runs> {
  const cluster = await ManagedCluster.create(bench.cleanup, {}, PRODUCTION_YAML + server.yaml);
  await cluster.timeCommand("up");
  const runs: Runs = { crashGapsMs: [], switchovers: [] };
  for (let run = 0; run < bench.runs; run++)
    runs.switchovers.push(await measureSwitchover(bench, cluster, server.name, runSwitchover));
  for (let run = 0; run < bench.runs; run++) {
    const gapMs = (await killMaster(cluster, []))["first acknowledged write"];
    bench.log(`${server.name}, crash: gap ${Math.round(gapMs)} ms`);
    runs.crashGapsMs.push(gapMs);
  }
  await cluster.destroy();
  return runs;
}

/** Measures switchovers from an adopted server that accepts only TLS. */
async function measureTlsAdoptions(bench: BenchContext, server: CurrentServer): Promise<SwitchoverRun[]> {
  const cleanup = bench.cleanup.createChild();
  const dir = cleanup.createTempDir();
  writeCertificateFiles(dir, await issueCertificateChain());
  const [ca, cert, key] = [join(dir, "ca.crt"), join(dir, "redis.crt"), join(dir, "redis.key")];
  const port = await reserveTestPorts(1);
  const flags = `--port 0 --bind 127.0.0.1 --tls-port ${port} --tls-replication yes --tls-auth-clients no --appendonly yes`;
  const files = ["--tls-ca-cert-file", ca, "--tls-cert-file", cert, "--tls-key-file", key];
  const old = spawn(join(server.binDir, "redis-server"), [...flags.split(" "), ...files], {
    cwd: dir,
    stdio: "ignore",
  });
  cleanup.defer(() => void old.kill("SIGKILL"));
  const cluster = await ManagedCluster.create(
    cleanup,
    { maxmemory: "0" },
    createProductionYaml({ ca, cert, key }) + server.yaml,
  );
  await cluster.timeCommand("up");
  const runs: SwitchoverRun[] = [];
  for (let run = 0; run < bench.runs; run++) {
    await waitUntilStable(cluster);
    await cluster.timeCommand("adopt", run === 0 ? `127.0.0.1:${port}` : "--rollback", "--yes");
    runs.push(await measureSwitchover(bench, cluster, `${server.name}, adoption`, runSwitchover));
  }
  await cleanup.dispose();
  return runs;
}
