import { setTimeout as delay } from "node:timers/promises";
import { getDurabilityDirectives } from "../src/config/settings/durability.ts";
import { HostWriters } from "../test/support/hosts/host-writers.ts";
import { HostsCluster } from "../test/support/hosts/hosts-cluster.ts";
import { controlHost, HOST_NAMES, restoreHosts, runScriptOnHost } from "../test/support/hosts/test-hosts.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import {
  canUseHosts,
  createStockTarget,
  createVedetteTarget,
  selectClientHost,
  STOCK_LABEL,
  withBackgroundScript,
  type FaultTarget,
} from "./hosts-targets.ts";
import { createMeasurement, type Measurement, type MeasurementUnit } from "./measurement.ts";
import { StockHostsCluster } from "./stock-hosts-cluster.ts";

/** Competes with the servers for the 5% of a core that `limit-cpu` leaves to a host. */
const BUSY_SCRIPT = "for _ in 1 2 3 4; do while :; do :; done & done; wait";
/** How long the hosts are starved before the stall, and from its start, in ms. */
const [LEAD_MS, WINDOW_MS] = [10_000, 60_000];
/** Just longer than down-after. */
const STALL_SECONDS = 6;
/** The default connect timeout of ioredis. A client that gives up sooner would cause its own overload. */
const CLIENT_TIMEOUT_MS = 10_000;
/** A shorter interval between two writes is only slow service. */
const MIN_GAP_MS = 2_000;

interface StallRun {
  /** The sum of the write gaps that overlap the window. */
  withoutWritesMs: number;
  masterChanges: number;
  /** The TCP connections that all hosts have accepted. */
  connections: number;
}

/** Stalls the master on hosts that lack CPU time, with TLS and `confirmed`, next to Redis and Sentinel alone. */
export async function benchStarvedHosts(bench: BenchContext): Promise<Measurement[]> {
  if (!canUseHosts(bench)) return [];
  const [cluster, stock] = [new HostsCluster(), new StockHostsCluster()];
  const cleanup = bench.cleanup.createChild();
  cleanup.defer(() => cluster.destroy());
  cleanup.defer(() => restoreHosts().then(() => stock.destroy()));
  await cluster.create("security: on\nprofile: store\ndurability: confirmed\n");
  const { sentinel, stateDir } = cluster.topology;
  const runs = await repeatStall(bench, "Vedette", createVedetteTarget(cluster));
  await cluster.vedette("down", "--yes"); // keeps Node.js on the hosts, which the client needs
  await stock.create(sentinel.downAfterMs, sentinel.failoverTimeoutMs, {
    tlsDir: `${stateDir}/tls`,
    redisLines: Object.entries(getDurabilityDirectives("confirmed", 2, true)).map((line) =>
      line.flat(2).join(" "),
    ),
  });
  const stockRuns = await repeatStall(bench, "stock", createStockTarget(stock));
  await cleanup.dispose();
  const measure = (label: string, unit: MeasurementUnit, field: keyof StallRun) =>
    createMeasurement(
      "hosts-starved",
      `the minute after a stall: ${label}`,
      unit,
      runs.map((run) => run[field]),
      {
        baseline: { label: STOCK_LABEL, samples: stockRuns.map((run) => run[field]) },
        targets: unit === "ms" ? [{ field: "ratio", bound: "most", value: 1 }] : [],
      },
    );
  return [
    measure("time without writes", "ms", "withoutWritesMs"),
    measure("changes of the master", "total", "masterChanges"),
    measure("new connections", "total", "connections"),
  ];
}

async function repeatStall(bench: BenchContext, name: string, target: FaultTarget): Promise<StallRun[]> {
  const runs: StallRun[] = [];
  while (runs.length < bench.runs) {
    runs.push(await measureStall(bench, target));
    bench.log(`${name}: ${JSON.stringify(runs.at(-1))}`);
  }
  return runs;
}

async function measureStall(bench: BenchContext, target: FaultTarget): Promise<StallRun> {
  const masterHost = await target.waitForMasterHost();
  const pid = /process_id:(\d+)/.exec(await target.queryMaster(masterHost, "INFO", "server"))?.[1];
  const writers = new HostWriters({ ...target.writerTarget, timeoutMs: CLIENT_TIMEOUT_MS }, [
    selectClientHost(masterHost),
  ]);
  const cleanup = bench.cleanup.createChild();
  cleanup.defer(() => writers.stop());
  const unlimit = cleanup.defer(() => controlAllHosts("unlimit-cpu"));
  const wait = (ms: number) => delay(ms, null, { signal: bench.cleanup.interrupted });
  await writers.waitForWrites();
  const run = await withBackgroundScript(bench, HOST_NAMES, BUSY_SCRIPT, async () => {
    await controlAllHosts("limit-cpu");
    await wait(LEAD_MS);
    const [connectionsBefore, from] = [await countAcceptedConnections(), Date.now()];
    const stall = `kill -STOP ${pid}; sleep ${STALL_SECONDS}; kill -CONT ${pid}`;
    await Promise.all([runScriptOnHost(masterHost, stall), wait(WINDOW_MS)]);
    const writes = writers.writes.filter(({ at }) => at > from);
    const times = [from, ...writes.map(({ at }) => at), Date.now()];
    const connections = (await countAcceptedConnections()) - connectionsBefore;
    await unlimit();
    return {
      withoutWritesMs: times
        .map((at, index) => at - (times[index - 1] ?? at))
        .reduce((sum, gapMs) => (gapMs < MIN_GAP_MS ? sum : sum + gapMs), 0),
      masterChanges: writes.filter(({ master }, index) => master !== (writes[index - 1]?.master ?? master))
        .length,
      connections,
    };
  });
  await cleanup.dispose();
  return run;
}

async function controlAllHosts(action: "limit-cpu" | "unlimit-cpu"): Promise<void> {
  await Promise.all(HOST_NAMES.map((host) => controlHost(action, host)));
}

async function countAcceptedConnections(): Promise<number> {
  // The seventh field is PassiveOpens.
  const script = "awk '/^Tcp: [0-9]/ { print $7 }' /proc/net/snmp";
  const counts = await Promise.all(HOST_NAMES.map((host) => runScriptOnHost(host, script)));
  return counts.reduce((sum, count) => sum + Number(count), 0);
}
