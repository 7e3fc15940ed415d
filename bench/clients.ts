import { Redis } from "ioredis";
import { createSentinel } from "redis";
import { systemClock } from "../src/base/clock.ts";
import { sentinelConnector } from "../src/client/connector/sentinel-connector.ts";
import { createMeasurement, type Measurement, type MeasurementUnit } from "./measurement.ts";
import { WriteLoad } from "./write-load.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";

const FAULTS = ["kill", "hang", "switchover", "SENTINEL FAILOVER"] as const;
type Fault = (typeof FAULTS)[number];

/**
 * A client with no acknowledged write for this long (ms) counts as not recovered. Longer than the slowest
 * recovery ever measured.
 */
const RECOVERY_TIMEOUT_MS = 20_000;
const WARM_UP_MS = 1_500;

/** The result of one benchmark run for one client. */
interface ClientOutcome {
  gapMs: number;
  lost: number;
  errors: number;
  /** True if the client never resumed writing. */
  neverRecovered: boolean;
}

const CLIENT_NAMES = ["vedette", "ioredis", "node-redis"] as const;
type ClientName = (typeof CLIENT_NAMES)[number];

/**
 * Compares three clients that write to one cluster concurrently, so that in each run all of them go through
 * the same failover.
 */
export async function benchClients(bench: BenchContext): Promise<Measurement[]> {
  const measurements: Measurement[] = [];
  for (const fault of FAULTS) {
    const runs: Record<ClientName, ClientOutcome>[] = [];
    for (let run = 0; run < bench.runs; run++) {
      const outcomes = await measureFault(bench, fault);
      runs.push(outcomes);
      bench.log(
        `${fault} ${run + 1}: ${CLIENT_NAMES.map((name) => formatOutcome(name, outcomes[name])).join(" | ")}`,
      );
    }
    measurements.push(...summarizeRuns(fault, runs));
  }
  return measurements;
}

function summarizeRuns(fault: Fault, runs: Record<ClientName, ClientOutcome>[]): Measurement[] {
  const getSamples = (name: ClientName, field: keyof ClientOutcome) =>
    runs.map((run) => Number(run[name][field]));
  const countNeverRecovered = (name: ClientName) => [
    getSamples(name, "neverRecovered").reduce((sum, count) => sum + count, 0),
  ];
  return (["ioredis", "node-redis"] as const).flatMap((name) => {
    const compareClients = (label: string, unit: MeasurementUnit, samples: (name: ClientName) => number[]) =>
      createMeasurement("clients", `${fault}: ${label}`, unit, samples("vedette"), {
        baseline: { label: `${name} with default settings`, samples: samples(name) },
      });
    return [
      compareClients("longest write gap", "ms", (client) => getSamples(client, "gapMs")),
      compareClients("acknowledged writes lost", "writes", (client) => getSamples(client, "lost")),
      compareClients("failed writes", "writes", (client) => getSamples(client, "errors")),
      compareClients(`runs without recovery, out of ${runs.length}`, "runs", countNeverRecovered),
    ];
  });
}

async function measureFault(bench: BenchContext, fault: Fault): Promise<Record<ClientName, ClientOutcome>> {
  const cluster = await ManagedCluster.create(bench.cleanup);
  await cluster.timeCommand("up");
  const connections = [
    openVedetteClient(cluster),
    openDefaultIoredis(cluster),
    await openNodeRedis(cluster),
  ] as const;
  const loads = connections.map(({ load }) => load);
  try {
    // allow-sleep: the warm-up before the fault is a fixed period, not a condition
    await systemClock.sleep(WARM_UP_MS);
    const oldMasterPort = cluster.masterPort;
    for (const load of loads) load.resetGap();
    await injectFault(cluster, fault);
    await cluster.waitForNewMaster(oldMasterPort, RECOVERY_TIMEOUT_MS);
    await cluster.waitForRecovery(loads, fault === "hang" ? "writing" : "settled", RECOVERY_TIMEOUT_MS);
    for (const load of loads) await load.stop();
    const [vedette, ioredis, node] = await Promise.all(
      loads.map(async (load): Promise<ClientOutcome> => {
        const neverRecovered = load.getMsSinceLastAck() > RECOVERY_TIMEOUT_MS / 4;
        return {
          gapMs: load.getLongestGapMs(),
          lost: await load.countLostWrites(await cluster.queryMasterPort()),
          errors: load.errors,
          neverRecovered,
        };
      }),
    );
    if (vedette === undefined || ioredis === undefined || node === undefined)
      throw new Error("expected results from three clients");
    return { vedette, ioredis, "node-redis": node };
  } finally {
    for (const { close } of connections) close();
    await cluster.destroy();
  }
}

async function injectFault(cluster: ManagedCluster, fault: Fault): Promise<void> {
  const [master] = cluster.topology.redis.nodes;
  if (fault === "switchover") await cluster.timeCommand("switchover", "--yes");
  else if (fault === "SENTINEL FAILOVER")
    await cluster.callSentinel("SENTINEL", "FAILOVER", cluster.topology.name);
  else await cluster.injectFault(master.id, fault);
}

interface OpenClient {
  load: WriteLoad;
  close: () => void;
}

function listSentinelAddresses({ topology }: ManagedCluster): { host: string; port: number }[] {
  return topology.sentinel.nodes.map(({ host, port }) => ({ host, port }));
}

function openVedetteClient(cluster: ManagedCluster): OpenClient {
  return startIoredisLoad(
    "vedette",
    new Redis(sentinelConnector({ sentinels: listSentinelAddresses(cluster), name: cluster.topology.name })),
  );
}

function openDefaultIoredis(cluster: ManagedCluster): OpenClient {
  return startIoredisLoad(
    "ioredis",
    new Redis({ sentinels: listSentinelAddresses(cluster), name: cluster.topology.name }),
  );
}

function startIoredisLoad(name: ClientName, redis: Redis): OpenClient {
  redis.on("error", () => {}); // errors are counted when a write fails
  const load = new WriteLoad(name, async (key, value) => (await redis.set(key, value)) === "OK");
  return { load, close: () => redis.disconnect() };
}

async function openNodeRedis(cluster: ManagedCluster): Promise<OpenClient> {
  const client = createSentinel({
    name: cluster.topology.name,
    sentinelRootNodes: listSentinelAddresses(cluster),
  });
  client.on("error", () => {});
  await client.connect();
  const load = new WriteLoad("node-redis", async (key, value) => (await client.set(key, value)) === "OK");
  return { load, close: () => void client.destroy() };
}

function formatOutcome(name: ClientName, { gapMs, lost, errors, neverRecovered }: ClientOutcome): string {
  return `${name} gap ${neverRecovered ? "unbounded (never recovered)" : `${Math.round(gapMs)} ms`}, lost ${lost}, errors ${errors}`;
}
