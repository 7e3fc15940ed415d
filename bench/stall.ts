import { Redis } from "ioredis";
import { pollUntil, systemClock } from "../src/base/clock.ts";
import type { NodeId } from "../src/config/topology.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { WriteLoad } from "./write-load.ts";

const TIMEOUT_MS = 60_000;
/** Shorter than down-after. */
const SHORT_STALL_MS = 3_000;
/** How long the master stays frozen after the Sentinel's event, so that the supervisor has reacted. */
const REACTION_MS = 300;

/** A stall that no failover follows. */
interface Scenario {
  /** The Sentinel event that the stall outlasts, or null for a short stall. */
  event: string | null;
  /** Prepares the cluster, and returns the other nodes to freeze. */
  prepare(cluster: ManagedCluster): Promise<NodeId[]>;
}

const SCENARIOS: Record<string, Scenario> = {
  "shorter than down-after": { event: null, prepare: async () => [] },
  "no leader is elected": {
    event: "+try-failover",
    async prepare(cluster) {
      await cluster.callSentinel("SENTINEL", "SET", cluster.topology.name, "quorum", "1");
      return cluster.topology.sentinel.nodes.slice(1).map(({ id }) => id);
    },
  },
  "no replica can be promoted": {
    event: "-failover-abort-no-good-slave",
    prepare: async ({ topology }) => topology.redis.nodes.slice(1).map(({ id }) => id),
  },
};

/** Measures how long a client waits after a stall of the master that ends without a failover. */
export async function benchStall(bench: BenchContext): Promise<Measurement[]> {
  const measurements: Measurement[] = [];
  for (const [name, scenario] of Object.entries(SCENARIOS)) {
    const samples: number[] = [];
    const baseline = { label: "no supervisor", samples: [] as number[] };
    for (let run = 0; run < bench.runs; run++) {
      const [withMs, withoutMs] = [
        await measureStall(bench, scenario, []),
        await measureStall(bench, scenario, ["--no-supervisor"]),
      ];
      bench.log(`${name}: ${Math.round(withMs)} ms, ${Math.round(withoutMs)} ms without the supervisor`);
      samples.push(withMs);
      baseline.samples.push(withoutMs);
    }
    const targets = [{ field: "value", bound: "most", value: 1_000 } as const];
    measurements.push(
      createMeasurement("stall", `${name}: first write after the stall`, "ms", samples, {
        baseline,
        targets,
      }),
    );
  }
  return measurements;
}

/** Returns the time from the end of the stall to the acknowledgment of a write that was sent after it, in ms. */
async function measureStall(bench: BenchContext, scenario: Scenario, flags: string[]): Promise<number> {
  const cluster = await ManagedCluster.create(bench.cleanup);
  await cluster.timeCommand("up", ...flags);
  const { redis, sentinel } = cluster.topology;
  const connect = (port: number) => new Redis({ host: "127.0.0.1", port }).on("error", () => {});
  const [client, ...sentinels] = [
    connect(cluster.masterPort),
    ...sentinel.nodes.map(({ port }) => connect(port)),
  ];
  let [resumedAt, writtenAt, hasEvent] = [Infinity, Infinity, scenario.event === null];
  const load = new WriteLoad("stall", async (key, value) => {
    const sentAt = performance.now();
    await client.set(key, value);
    if (sentAt > resumedAt) writtenAt = Math.min(writtenAt, performance.now());
    return true;
  });
  const waitUntil = async (what: string, isDone: () => boolean) => {
    if (!(await pollUntil(async () => isDone(), { timeoutMs: TIMEOUT_MS, intervalMs: 5 })))
      throw new Error(`timed out waiting for ${what}`);
  };
  try {
    for (const each of sentinels)
      await each.on("message", () => (hasEvent = true)).subscribe(scenario.event ?? "none");
    await waitUntil("the first writes", () => load.acknowledged.length > 500);
    for (const node of [...(await scenario.prepare(cluster)), redis.nodes[0].id])
      await cluster.injectFault(node, "hang");
    await waitUntil("the Sentinel's event", () => hasEvent);
    // allow-sleep: the stall has a fixed duration
    await systemClock.sleep(scenario.event === null ? SHORT_STALL_MS : REACTION_MS);
    await cluster.injectFault(redis.nodes[0].id, "continue");
    resumedAt = performance.now();
    await waitUntil("a write after the stall", () => writtenAt < Infinity);
    return writtenAt - resumedAt;
  } finally {
    await load.stop();
    for (const each of [client, ...sentinels]) each.disconnect();
    await cluster.destroy();
  }
}
