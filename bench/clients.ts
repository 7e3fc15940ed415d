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
  /** The writes that the library rejected. */
  errors: number;
  /** The `error` events that the library emitted. Node.js exits on one if the application has no listener. */
  errorEvents: number;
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
      compareClients("error events", "total", (client) => getSamples(client, "errorEvents")),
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
    const injected = injectFault(cluster, fault);
    for (const load of loads) load.resetGap(); // after the spawn of a command, which blocks the clients
    await injected;
    await cluster.waitForNewMaster(oldMasterPort, RECOVERY_TIMEOUT_MS);
    if (fault !== "hang") await cluster.waitForRecovery(loads, "settled", RECOVERY_TIMEOUT_MS);
    // The cluster can settle before a client has reconnected, or while a client stays on the demoted node.
    await cluster.waitForRecovery(loads, "writing", RECOVERY_TIMEOUT_MS);
    for (const load of loads) await load.stop();
    const [vedette, ioredis, node] = await Promise.all(
      connections.map(async ({ load, errorEvents }): Promise<ClientOutcome> => {
        const neverRecovered = load.getMsSinceLastAck() > RECOVERY_TIMEOUT_MS / 4;
        return {
          gapMs: load.getLongestGapMs(),
          lost: await load.countLostWrites(await cluster.queryMasterPort()),
          errors: load.errors,
          errorEvents: errorEvents.length,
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
  errorEvents: unknown[];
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
  const errorEvents: unknown[] = [];
  redis.on("error", (error) => errorEvents.push(error));
  const load = new WriteLoad(name, async (key, value) => (await redis.set(key, value)) === "OK");
  return { load, errorEvents, close: () => redis.disconnect() };
}

async function openNodeRedis(cluster: ManagedCluster): Promise<OpenClient> {
  const client = createSentinel({
    name: cluster.topology.name,
    sentinelRootNodes: listSentinelAddresses(cluster),
  });
  const errorEvents: unknown[] = [];
  client.on("error", (error) => errorEvents.push(error));
  await client.connect();
  const load = new WriteLoad("node-redis", async (key, value) => (await client.set(key, value)) === "OK");
  return { load, errorEvents, close: () => void client.destroy() };
}

function formatOutcome(
  name: ClientName,
  { gapMs, lost, errors, errorEvents, neverRecovered }: ClientOutcome,
): string {
  return `${name} gap ${neverRecovered ? "unbounded (never recovered)" : `${Math.round(gapMs)} ms`}, lost ${lost}, failed ${errors}, error events ${errorEvents}`;
}
