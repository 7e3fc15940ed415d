import { spawn } from "node:child_process";
import { join } from "node:path";
import { issueCertificateChain, writeCertificateFiles } from "../test/support/certificate-chain.ts";
import { CURRENT_SERVERS, INSTALLED_SERVERS, type CurrentServer } from "../test/support/current-servers.ts";
import { reserveTestPorts } from "../test/support/live-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { killMaster } from "./failover.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { createProductionYaml, PRODUCTION_YAML } from "./production-settings.ts";
import { measureStorm } from "./reconnect-storm.ts";
import { measureSwitchover, runSwitchover, waitUntilStable, type SwitchoverRun } from "./switchover.ts";

const STORM_CLIENT_COUNT = 2_000;

interface Gaps {
  crash: number[];
  switchover: number[];
}

/** Compares the servers of `TEST_REDIS_8` and `TEST_VALKEY_9` with those from conda-forge, with production settings. */
export async function benchServers(bench: BenchContext): Promise<Measurement[]> {
  const measurements: Measurement[] = [];
  for (const [index, server] of CURRENT_SERVERS.entries()) {
    const baseline = await measureGaps(bench, INSTALLED_SERVERS[index] ?? server);
    const gaps = await measureGaps(bench, server);
    const cleanup = bench.cleanup.createChild();
    const storm = await measureStorm(
      cleanup,
      { clientCount: STORM_CLIENT_COUNT },
      PRODUCTION_YAML + server.yaml,
      bench.log,
    );
    await cleanup.dispose();
    measurements.push(
      ...(["crash", "switchover"] as const).map((event) =>
        createMeasurement("servers", `${server.name}, ${event}: write gap`, "ms", gaps[event], {
          baseline: { label: "conda-forge's release", samples: baseline[event] },
          targets: [{ field: "ratio", bound: "most", value: 1.2 }],
        }),
      ),
      createMeasurement(
        "servers",
        `${server.name}: failovers with ${STORM_CLIENT_COUNT} TLS clients`,
        "total",
        [storm.failovers],
        {
          targets: [{ field: "value", bound: "most", value: 1 }],
        },
      ),
      ...(await measureTlsAdoption(bench, server)),
    );
  }
  return measurements;
}

async function measureGaps(bench: BenchContext, server: CurrentServer): Promise<Gaps> {
  const cluster = await ManagedCluster.create(bench.cleanup, {}, PRODUCTION_YAML + server.yaml);
  await cluster.timeCommand("up");
  const gaps: Gaps = { crash: [], switchover: [] };
  for (let run = 0; run < bench.runs; run++)
    gaps.switchover.push((await measureSwitchover(bench, cluster, server.name, runSwitchover)).gapMs);
  for (let run = 0; run < bench.runs; run++)
    gaps.crash.push((await killMaster(cluster, []))["first acknowledged write"]);
  await cluster.destroy();
  return gaps;
}

/** Compares the switchover from an adopted server with one in the same cluster before the adoption. */
async function measureTlsAdoption(bench: BenchContext, server: CurrentServer): Promise<Measurement[]> {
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
  const measure = (name: string) =>
    measureSwitchover(bench, cluster, `${server.name}, ${name}`, runSwitchover);
  const ordinary: SwitchoverRun[] = [];
  const adopting: SwitchoverRun[] = [];
  for (let run = 0; run < bench.runs; run++) ordinary.push(await measure("supplied certificate"));
  for (let run = 0; run < bench.runs; run++) {
    await waitUntilStable(cluster);
    await cluster.timeCommand("adopt", run === 0 ? `127.0.0.1:${port}` : "--rollback", "--yes");
    adopting.push(await measure("adoption"));
  }
  await cleanup.dispose();
  const label = `${server.name}, adoption over TLS`;
  return [
    ...(["pausedMs", "gapMs"] as const).map((field) =>
      createMeasurement(
        "servers",
        `${label}: ${field === "gapMs" ? "write gap" : "writes paused"}`,
        "ms",
        adopting.map((run) => run[field]),
        {
          baseline: { label: "a switchover", samples: ordinary.map((run) => run[field]) },
          targets: [{ field: "ratio", bound: "most", value: 1 }],
        },
      ),
    ),
    createMeasurement(
      "servers",
      `${label}: writes lost`,
      "writes",
      [Math.max(...adopting.map(({ lost }) => lost))],
      {
        targets: [{ field: "value", bound: "most", value: 0 }],
      },
    ),
  ];
}
