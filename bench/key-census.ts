import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { pollUntil } from "../src/base/clock.ts";
import { requireNode } from "../src/engine/context.ts";
import { selectCensusReplica } from "../src/features/resource-usage/memory/census-policy.ts";
import { parseSlowlog } from "../src/redis/diagnostic-replies.ts";
import { KEY_CENSUS_RECORD } from "../src/state/memory-records.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { killMaster } from "./failover.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { getProcessUsage } from "./process-usage.ts";

const KEYS_PER_SCRIPT = 20_000;
const TIMEOUT_MS = 30 * 60_000;

/** Lua expressions for the name of key `i`. The second one is a different word for each key, without any digit. */
const KEY_NAMES = {
  "shared prefixes": "({'session:', 'cart:', 'user:'})[i % 3 + 1] .. i .. ':data'",
  "no shared prefix":
    "string.gsub(string.format('%d', i), '%d', function(d) return string.char(103 + d) end) .. ':data'",
};

/** Measures the key census with five million keys. */
export async function benchKeyCensus(bench: BenchContext): Promise<Measurement[]> {
  const keyCount = bench.quick ? 200_000 : 5_000_000;
  const measurements: Measurement[] = [];
  for (const [label, name] of Object.entries(KEY_NAMES)) {
    const cluster = await ManagedCluster.create(bench.cleanup, { maxmemory: "2gb" }, "", 2);
    await cluster.timeCommand("up", "--no-supervisor");
    const script = `for i = tonumber(ARGV[1]), ARGV[1] + ${KEYS_PER_SCRIPT - 1} do redis.call('SET', ${name}, 'value') end`;
    for (let start = 0; start < keyCount; start += KEYS_PER_SCRIPT)
      await cluster.call(cluster.masterPort, "EVAL", script, "0", String(start));
    await waitFor("the replicas to catch up", async () =>
      (await cluster.observe()).nodes.every(({ keys }) => keys?.["db0"] === keyCount),
    );
    bench.log(`${label}: ${keyCount} keys`);
    measurements.push(...(await measureFullSpeed(bench, cluster, label)));
    measurements.push(await measureSupervisorMemory(cluster, label));
    if (name === KEY_NAMES["shared prefixes"]) measurements.push(await measureCrashGap(bench, cluster));
    await cluster.destroy();
  }
  return measurements;
}

async function measureFullSpeed(bench: BenchContext, cluster: ManagedCluster, label: string) {
  const { port } = requireNode(cluster.topology, selectCensusReplica(await cluster.observe()) ?? "");
  await cluster.call(port, "CONFIG", "SET", "slowlog-log-slower-than", "1000", "slowlog-max-len", "100000");
  const [censusMs, memkeysMs, blockedMs]: [number[], number[], number[]] = [[], [], []];
  for (let run = 0; run < bench.runs; run++) {
    await cluster.call(port, "SLOWLOG", "RESET");
    censusMs.push(await cluster.timeCommand("top", "--census"));
    const slow = parseSlowlog(await cluster.call(port, "SLOWLOG", "GET", "-1"));
    blockedMs.push(slow.reduce((longest, { durationMicros }) => Math.max(longest, durationMicros / 1000), 1));
    const startedAt = performance.now();
    await promisify(execFile)("redis-cli", ["-p", String(port), "--memkeys"], { maxBuffer: 2 ** 26 });
    memkeysMs.push(performance.now() - startedAt);
  }
  return [
    createMeasurement("key-census", `${label}: top --census`, "ms", censusMs, {
      baseline: { label: "redis-cli --memkeys", samples: memkeysMs },
      targets: [{ field: "ratio", bound: "most", value: 1 }],
    }),
    createMeasurement("key-census", `${label}: longest call on the replica`, "ms", blockedMs, {
      targets: [{ field: "value", bound: "most", value: 20 }],
    }),
  ];
}

/** Compares the supervisor's peak memory during its census with its memory just before. */
async function measureSupervisorMemory(cluster: ManagedCluster, label: string): Promise<Measurement> {
  const { store } = cluster.createContext().runtime;
  await postponeCensus(cluster);
  await cluster.timeCommand("up");
  const pid = await cluster.getSupervisorPid();
  const readMb = () => (getProcessUsage(pid)?.rssBytes ?? NaN) / 1e6;
  const beforeMb = readMb();
  let peakMb = beforeMb;
  await store.write(KEY_CENSUS_RECORD, null);
  await waitFor("the supervisor's census", async () => {
    peakMb = Math.max(peakMb, readMb());
    return (await store.read(KEY_CENSUS_RECORD))?.stopReason === null;
  });
  return createMeasurement(
    "key-census",
    `${label}: the supervisor's extra memory`,
    "MB",
    [peakMb - beforeMb],
    {
      targets: [{ field: "value", bound: "most", value: 30 }],
    },
  );
}

async function measureCrashGap(bench: BenchContext, cluster: ManagedCluster): Promise<Measurement> {
  const { store } = cluster.createContext().runtime;
  const complete = await store.read(KEY_CENSUS_RECORD);
  const measureGap = async (isCounting: boolean) => {
    // A new supervisor has forgotten its last attempt, so the record alone decides whether it takes a census.
    await store.write(KEY_CENSUS_RECORD, complete && { ...complete, time: Date.now() });
    await cluster.replaceSupervisor();
    if (isCounting) {
      const { port } = requireNode(cluster.topology, selectCensusReplica(await cluster.observe()) ?? "");
      const readCalls = async () =>
        /eval_ro:calls=\d+/.exec(String(await cluster.call(port, "INFO", "commandstats")))?.[0];
      const before = await readCalls();
      await store.write(KEY_CENSUS_RECORD, null);
      await waitFor("the census to begin", async () => (await readCalls()) !== before);
    }
    const gapMs = (await killMaster(cluster, []))["first acknowledged write"];
    bench.log(`crash ${isCounting ? "during" : "without"} a census: ${Math.round(gapMs)} ms`);
    return gapMs;
  };
  const [during, without]: [number[], number[]] = [[], []];
  for (let run = 0; run < 2 * bench.runs; run++) {
    without.push(await measureGap(false));
    during.push(await measureGap(true));
  }
  return createMeasurement("key-census", "kill -9 during a census: first acknowledged write", "ms", during, {
    baseline: { label: "without a census", samples: without },
    targets: [{ field: "ratio", bound: "most", value: 1.2 }],
  });
}

/** Dates the last census to now, so that the supervisor starts none. */
function postponeCensus(cluster: ManagedCluster): Promise<void> {
  const { store } = cluster.createContext().runtime;
  return store.update(KEY_CENSUS_RECORD, (census) => census && { ...census, time: Date.now() });
}

async function waitFor(description: string, condition: () => Promise<boolean>): Promise<void> {
  if ((await pollUntil(condition, { timeoutMs: TIMEOUT_MS, intervalMs: 200 })) === null)
    throw new Error(`waiting for ${description}: timed out after ${TIMEOUT_MS} ms`);
}
