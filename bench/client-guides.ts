import { systemClock } from "../src/base/clock.ts";
import { connect } from "../src/redis/connection.ts";
import { ExampleClient, getRedisPyVersion } from "../test/support/example-client.ts";
import {
  adaptExampleToCluster,
  renderGuideDriver,
  readGuideExamples as codes,
  RUNNABLE_GUIDES,
  type RunnableGuide,
} from "../test/support/client-guides.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";

const FAULTS = ["kill", "hang", "switchover"] as const;
type Fault = (typeof FAULTS)[number];

/**
 * The write interval of each client, in ms. redis-cli starts a process per write, so a shorter interval would
 * only measure process startup.
 */
const WRITE_INTERVAL_MS: Record<RunnableGuide, number> = {
  ioredis: 5,
  "node-redis": 5,
  "redis-py": 5,
  cli: 100,
};
const RECOVERY_TIMEOUT_MS = 30_000;
const WARM_UP_MS = 1_500;
const AUDIT_BATCH_SIZE = 500;

interface ClientOutcome {
  gapMs: number;
  errors: number;
  lost: number;
}

/**
 * Runs the client examples from docs/guides/clients.md concurrently through the same failover, and measures write
 * gaps, errors and lost writes.
 */
export async function benchClientGuides(bench: BenchContext): Promise<Measurement[]> {
  const names = RUNNABLE_GUIDES.filter((guide) => guide !== "redis-py" || getRedisPyVersion() !== null);
  const measurements: Measurement[] = [];
  for (const fault of FAULTS) {
    const runs: ClientOutcome[][] = [];
    for (let run = 0; run < bench.runs; run++) {
      const outcomes = await measureFault(bench, names, fault);
      runs.push(outcomes);
      bench.log(
        `${fault} ${run + 1}: ${names.map((name, index) => formatOutcome(name, outcomes[index])).join(" | ")}`,
      );
    }
    for (const [index, name] of names.entries()) {
      const getSamples = (field: keyof ClientOutcome) =>
        runs.map((outcomes) => outcomes[index]?.[field] ?? NaN);
      measurements.push(
        createMeasurement("client-guides", `${name}, ${fault}: longest write gap`, "ms", getSamples("gapMs")),
        createMeasurement(
          "client-guides",
          `${name}, ${fault}: failed writes`,
          "writes",
          getSamples("errors"),
        ),
        createMeasurement(
          "client-guides",
          `${name}, ${fault}: acknowledged writes lost`,
          "writes",
          getSamples("lost"),
        ),
      );
    }
  }
  return measurements;
}

async function measureFault(
  bench: BenchContext,
  names: readonly RunnableGuide[],
  fault: Fault,
): Promise<ClientOutcome[]> {
  const cluster = await ManagedCluster.create(bench.cleanup);
  await cluster.timeCommand("up");
  const { name, sentinel, redis } = cluster.topology;
  const ports = sentinel.nodes.map(({ port }) => port);
  const clients = names.map((guide) =>
    ExampleClient.start(
      guide,
      `${adaptExampleToCluster(codes().get(guide) ?? "", name, ports)}\n${renderGuideDriver(guide, `${guide}:`, WRITE_INTERVAL_MS[guide])}`,
    ),
  );
  const stopClients = bench.cleanup.defer(() =>
    Promise.all(clients.map((client) => client.stop())).then(() => {}),
  );
  try {
    await Promise.all(clients.map((client) => client.waitForWrites(5)));
    // allow-sleep: the warm-up before the fault is a fixed period, not a condition
    await systemClock.sleep(WARM_UP_MS);
    const oldMasterPort = cluster.masterPort;
    for (const client of clients) client.resetStats();
    if (fault === "switchover") await cluster.timeCommand("switchover", "--yes");
    else await cluster.injectFault(redis.nodes[0].id, fault);
    await cluster.waitForNewMaster(oldMasterPort, RECOVERY_TIMEOUT_MS);
    await Promise.all(clients.map((client) => client.waitForWrites(5, RECOVERY_TIMEOUT_MS)));
    return await auditWrites(clients, await cluster.queryMasterPort());
  } finally {
    await stopClients();
    await cluster.destroy();
  }
}

async function auditWrites(clients: readonly ExampleClient[], port: number): Promise<ClientOutcome[]> {
  const outcomes = clients.map((client) => ({
    gapMs: client.getLongestGapMs(),
    errors: client.errors.length,
  }));
  const keys = clients.map(({ name, acknowledged }) => acknowledged.map((index) => `${name}:${index}`));
  const lost = await Promise.all(keys.map((clientKeys) => countMissingKeys(port, clientKeys)));
  return outcomes.map((outcome, index) => ({ ...outcome, lost: lost[index] ?? NaN }));
}

async function countMissingKeys(port: number, keys: readonly string[]): Promise<number> {
  const redis = await connect({ host: "127.0.0.1", port, timeoutMs: 10_000 });
  try {
    let lost = 0;
    for (let offset = 0; offset < keys.length; offset += AUDIT_BATCH_SIZE) {
      const values = await redis.call("MGET", ...keys.slice(offset, offset + AUDIT_BATCH_SIZE));
      if (!Array.isArray(values)) throw new Error(`unexpected reply to MGET: ${String(values)}`);
      lost += values.filter((value) => value === null).length;
    }
    return lost;
  } finally {
    redis.close();
  }
}

function formatOutcome(name: RunnableGuide, outcome: ClientOutcome | undefined): string {
  const { gapMs = NaN, errors, lost } = outcome ?? {};
  return `${name} gap ${Math.round(gapMs)} ms, errors ${errors}, lost ${lost}`;
}
