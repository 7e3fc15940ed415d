import { systemClock, pollUntil } from "../src/base/clock.ts";
import { FixedAddressWriters } from "../src/features/drills/sticky-clients.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";

const WAIT_TIMEOUT_MS = 60_000;
const CLIENT_COUNT = 8;
const WARM_UP_WRITES = 50 * CLIENT_COUNT;
/** How long the old master stays frozen after the Sentinels report a new one, in ms. */
const FREEZE_HOLD_MS = 1_000;

const VARIANTS = [
  { name: "supervisor", up: ["up"], yaml: "" },
  { name: "no supervisor", up: ["up", "--no-supervisor"], yaml: "" },
  { name: "no supervisor, durability: fenced", up: ["up", "--no-supervisor"], yaml: "durability: fenced\n" },
] as const;

const SCENARIOS = {
  "master frozen and resumed": freezeAndResumeMaster,
  "manual SENTINEL FAILOVER": forceSentinelFailover,
};

interface StaleWrites {
  writes: number;
  ms: number;
}

/**
 * Measures the writes that an old master accepts after it was replaced, from clients that keep their
 * connections and never query the Sentinels.
 */
export async function benchStaleMasterWrites(bench: BenchContext): Promise<Measurement[]> {
  const measurements: Measurement[] = [];
  for (const [scenario, replaceMaster] of Object.entries(SCENARIOS)) {
    const outcomes = VARIANTS.map((): StaleWrites[] => []);
    for (let run = 0; run < bench.runs; run++) {
      for (const [index, variant] of VARIANTS.entries()) {
        const outcome = await measureRun(bench, variant, replaceMaster);
        outcomes[index]?.push(outcome);
        bench.log(
          `${scenario}, ${variant.name}: ${outcome.writes} writes within ${Math.round(outcome.ms)} ms`,
        );
      }
    }
    const [supervised = [], ...others] = outcomes;
    others.forEach((baselineRuns, index) => {
      const label = VARIANTS[index + 1]?.name ?? "";
      const toBaseline = (key: keyof StaleWrites) => ({
        label,
        samples: baselineRuns.map((outcome) => outcome[key]),
      });
      const getSamples = (key: keyof StaleWrites) => supervised.map((outcome) => outcome[key]);
      measurements.push(
        createMeasurement(
          "stale-master",
          `${scenario}: writes accepted by the old master`,
          "writes",
          getSamples("writes"),
          {
            baseline: toBaseline("writes"),
          },
        ),
        createMeasurement(
          "stale-master",
          `${scenario}: time until the old master's last write`,
          "ms",
          getSamples("ms"),
          {
            baseline: toBaseline("ms"),
          },
        ),
      );
    });
  }
  return measurements;
}

async function measureRun(
  bench: BenchContext,
  variant: (typeof VARIANTS)[number],
  replaceMaster: typeof freezeAndResumeMaster,
): Promise<StaleWrites> {
  const cluster = await ManagedCluster.create(bench.cleanup, {}, variant.yaml);
  const finished = new AbortController();
  let writing: Promise<void> | null = null;
  try {
    await cluster.timeCommand(...variant.up);
    const [master] = cluster.topology.redis.nodes;
    const clients = new FixedAddressWriters(cluster.createContext(), master, "sticky", CLIENT_COUNT);
    writing = clients.run(finished.signal);
    const isWarm = async () => clients.accepted.length > WARM_UP_WRITES;
    if (!(await pollUntil(isWarm, { timeoutMs: WAIT_TIMEOUT_MS })))
      throw new Error("the master does not accept writes");
    const replacedAt = await replaceMaster(cluster);
    const isReplica = async () => String(await cluster.call(master.port, "ROLE")).startsWith("slave");
    await pollUntil(isReplica, { timeoutMs: WAIT_TIMEOUT_MS });
    const staleWrites = clients.accepted.filter(({ at }) => at > replacedAt);
    return { writes: staleWrites.length, ms: Math.max(0, ...staleWrites.map(({ at }) => at - replacedAt)) };
  } finally {
    finished.abort();
    await writing;
    await cluster.destroy();
  }
}

/**
 * Freezes the master until it is replaced, then resumes it. Returns the time of resumption, in monotonic ms.
 */
async function freezeAndResumeMaster(cluster: ManagedCluster): Promise<number> {
  const [master] = cluster.topology.redis.nodes;
  await cluster.injectFault(master.id, "hang");
  await cluster.waitForNewMaster(master.port, WAIT_TIMEOUT_MS);
  // allow-sleep: the freeze lasts a fixed time
  await systemClock.sleep(FREEZE_HOLD_MS);
  const resumedAt = performance.now();
  await cluster.injectFault(master.id, "continue");
  return resumedAt;
}

/** Sends SENTINEL FAILOVER and waits until a replica is promoted. Returns that time, in monotonic ms. */
async function forceSentinelFailover(cluster: ManagedCluster): Promise<number> {
  await cluster.callSentinel("SENTINEL", "FAILOVER", cluster.topology.name);
  const [, ...replicas] = cluster.topology.redis.nodes;
  const isPromoted = async () => {
    const roles = await Promise.all(replicas.map(({ port }) => cluster.call(port, "ROLE").catch(() => "")));
    return roles.some((role) => String(role).startsWith("master"));
  };
  if (!(await pollUntil(isPromoted, { timeoutMs: WAIT_TIMEOUT_MS, intervalMs: 2 })))
    throw new Error("no replica was promoted");
  return performance.now();
}
