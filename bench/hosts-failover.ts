import { setTimeout as delay } from "node:timers/promises";
import { partition } from "../test/support/hosts/host-faults.ts";
import { HostWriters } from "../test/support/hosts/host-writers.ts";
import { HostsCluster } from "../test/support/hosts/hosts-cluster.ts";
import { HOST_NAMES, restoreHosts } from "../test/support/hosts/test-hosts.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import {
  canUseHosts,
  createStockTarget,
  createVedetteTarget,
  fillTarget,
  measureWriteGap,
  selectClientHost,
  STOCK_LABEL,
  withBackgroundScript,
  type FaultTarget,
} from "./hosts-targets.ts";
import { createMeasurement, type Measurement, type MeasurementTarget } from "./measurement.ts";
import { StockHostsCluster } from "./stock-hosts-cluster.ts";
import { PRODUCTION_YAML } from "./production-settings.ts";

// Failovers on the hosts of `make test-hosts`, next to the distribution's Redis and Sentinel with the same `downAfter`.

const FAST_DETECTION_YAML = "failover: { detection: fast }\n";

/** How long the master's host stays cut off, in ms. A stock master accepts writes for all of that time. */
const PARTITION_MS = 10_000;

/** Keeps every core and the disk of a host busy. */
const BUSY_HOST_SCRIPT = `trap 'rm -f /var/lib/bench-load; exit' TERM
for _ in $(seq "$(nproc)"); do while :; do :; done & done
while :; do dd if=/dev/zero of=/var/lib/bench-load bs=1M count=64 conv=fsync status=none; done`;

/** Vedette's cluster, which is running and empty, and the baseline, which does not exist yet. */
interface Contenders {
  cluster: HostsCluster;
  stock: StockHostsCluster;
  sizeMb: number;
  /** Describes the size for a measurement's label. */
  sizeLabel: string;
}

/** Measures the write gap when the master's process is killed. */
export function benchHostsCrash(bench: BenchContext): Promise<Measurement[]> {
  return measureEachSize(bench, "", async (contenders) => {
    const stockGaps = await repeatOnStock(bench, contenders, (target) =>
      measureWriteGap(target, (host) => target.killRedis(host)),
    );
    const runs = await repeatOnVedette(bench, contenders, measureCrash);
    const gaps = runs.map(({ gapMs }) => gapMs);
    const target = contenders.sizeMb === 0 ? atMost(350) : atMost(1, "ratio");
    return [
      createMeasurement(
        "hosts-crash",
        `master process crash, ${contenders.sizeLabel}: write gap`,
        "ms",
        gaps,
        {
          baseline: { label: STOCK_LABEL, samples: stockGaps },
          targets: [target],
        },
      ),
      createMeasurement(
        "hosts-crash",
        `from the announcement to the first write, ${contenders.sizeLabel}`,
        "ms",
        runs.map(({ gapMs, announcedMs }) => gapMs - announcedMs),
        {
          baseline: { label: "until the announcement", samples: runs.map(({ announcedMs }) => announcedMs) },
          targets: [atMost(0.5, "ratio")],
        },
      ),
    ];
  });
}

/** Returns the write gap of a crash, and the part of it until a Sentinel announced the new master to the client, in ms. */
async function measureCrash(target: FaultTarget): Promise<{ gapMs: number; announcedMs: number }> {
  let announcedMs = NaN;
  const gapMs = await measureWriteGap(target, async (host, writers) => {
    const { master, writes } = writers;
    await target.killRedis(host);
    await writers.waitForFailover(master);
    const index = writes.findIndex((write) => write.master !== master);
    const { at = NaN, announcedAt = at } = writes[index] ?? {};
    announcedMs = announcedAt - (writes[index - 1]?.at ?? NaN);
  });
  return { gapMs, announcedMs };
}

/** Measures the write gap of a switchover, with and without a slow agent on the host that takes no part in it. */
export function benchHostsSwitchover(bench: BenchContext): Promise<Measurement[]> {
  return measureEachSize(bench, "", async (contenders) => {
    const { cluster, stock, sizeLabel } = contenders;
    const stockGaps = await repeatOnStock(bench, contenders, (target) =>
      measureWriteGap(target, async (host, writers) => {
        const { master } = writers;
        await stock.forceFailover(selectClientHost(host));
        await writers.waitForFailover(master);
      }),
    );
    const switchOver = (host: string) =>
      cluster.vedetteOn(host, "switchover", "--yes", "--to", cluster.getNode(selectClientHost(host)));
    const switchOverWithSlowPeer = (host: string) => {
      const peers = HOST_NAMES.filter((each) => each !== host && each !== selectClientHost(host));
      return withBackgroundScript(bench, peers, renderSlowAgentScript(cluster.name), () => switchOver(host));
    };
    const runs = await repeatOnVedette(bench, contenders, async (target) => ({
      normal: await measureWriteGap(target, switchOver),
      slow: await measureWriteGap(target, switchOverWithSlowPeer),
    }));
    const [normal, slow] = [runs.map((run) => run.normal), runs.map((run) => run.slow)];
    return [
      createMeasurement("hosts-switchover", `switchover, ${sizeLabel}: write gap`, "ms", normal, {
        baseline: { label: "stock SENTINEL FAILOVER, which loses writes", samples: stockGaps },
      }),
      createMeasurement("hosts-switchover", `with one slow agent, ${sizeLabel}: write gap`, "ms", slow, {
        baseline: { label: "no slow agent", samples: normal },
        targets: [atMost(1.2, "ratio")], // the timing of Sentinel's ticks varies by that much
      }),
    ];
  });
}

/** Cuts off the master's host with `detection: fast`. Compares the times of clients on two hosts, so their clocks must agree. */
export function benchHostLoss(bench: BenchContext): Promise<Measurement[]> {
  return measureEachSize(bench, FAST_DETECTION_YAML, async (contenders) => {
    const stockRuns = await repeatOnStock(bench, contenders, measureHostLoss);
    const runs = await repeatOnVedette(bench, contenders, measureHostLoss);
    const measure = (label: string, field: keyof HostLossRun, targetMs: number) =>
      createMeasurement(
        "hosts-loss",
        `master's host cut off, ${contenders.sizeLabel}: ${label}`,
        "ms",
        runs.map((run) => run[field]),
        {
          baseline: { label: STOCK_LABEL, samples: stockRuns.map((run) => run[field]) },
          targets: [atMost(targetMs)],
        },
      );
    return [
      measure("write gap", "gapMs", 2_000),
      measure("last write on the old master", "lastOldWriteMs", 2_000),
      measure("both masters accept writes", "overlapMs", 0),
    ];
  });
}

/** Counts the failovers with `detection: fast` on busy hosts without any fault. Both clusters run at the same time. */
export function benchFalseFailovers(bench: BenchContext): Promise<Measurement[]> {
  return measureEachSize(bench, FAST_DETECTION_YAML, async (contenders) => {
    const targets = [createVedetteTarget(contenders.cluster), await startStock(contenders)];
    for (const target of targets) await fillTarget(target, contenders.sizeMb);
    const clients: HostWriters[] = [];
    try {
      for (const target of targets) {
        const writers = new HostWriters(target.writerTarget, [
          selectClientHost(await target.waitForMasterHost()),
        ]);
        clients.push(writers);
        await writers.waitForWrites();
      }
      await withBackgroundScript(bench, HOST_NAMES, BUSY_HOST_SCRIPT, () =>
        delay(bench.durationMs, null, { signal: bench.cleanup.interrupted }),
      );
      await Promise.all(clients.map((writers) => writers.waitForWrites()));
    } finally {
      await Promise.all(clients.map((writers) => writers.stop()));
    }
    const prefix = `busy hosts for ${bench.durationMs / 60_000} min, ${contenders.sizeLabel}`;
    const measure = (label: string, unit: "total" | "ms", getValue: (writers: HostWriters) => number) =>
      createMeasurement(
        "hosts-false-failovers",
        `${prefix}: ${label}`,
        unit,
        clients.slice(0, 1).map(getValue),
        {
          baseline: { label: STOCK_LABEL, samples: clients.slice(1).map(getValue) },
        },
      );
    return [
      measure("false failovers", "total", countMasterChanges),
      measure("longest write gap", "ms", (writers) => writers.getLongestGapMs()),
    ];
  });
}

/** The times after a host was cut off, in ms. */
interface HostLossRun {
  gapMs: number;
  /** When the old master last accepted a write from a client on its own host. */
  lastOldWriteMs: number;
  /** For how long it did so after the new master's first write. */
  overlapMs: number;
}

async function measureHostLoss(target: FaultTarget): Promise<HostLossRun> {
  const masterHost = await target.waitForMasterHost();
  const outside = new HostWriters(target.writerTarget, [selectClientHost(masterHost)]);
  // Waiting for a replica would slow this client down as soon as the host is cut off.
  const inside = new HostWriters({ ...target.writerTarget, replicas: 0 }, [masterHost]);
  try {
    await Promise.all([outside.waitForWrites(), inside.waitForWrites()]);
    const { master } = outside;
    await partition([masterHost], async () => {
      await Promise.all([outside.waitForFailover(master), delay(PARTITION_MS)]);
      await Promise.all([inside.stop(), outside.stop()]);
    });
    const getLastWriteTime = ({ writes }: HostWriters) =>
      writes.findLast((write) => write.master === master)?.at ?? NaN;
    const [cutAt, lastOldWriteAt] = [getLastWriteTime(outside), getLastWriteTime(inside)];
    const firstNewWriteAt = outside.writes.find((write) => write.master !== master)?.at ?? NaN;
    return {
      gapMs: firstNewWriteAt - cutAt,
      lastOldWriteMs: lastOldWriteAt - cutAt,
      overlapMs: Math.max(0, lastOldWriteAt - firstNewWriteAt),
    };
  } finally {
    await Promise.all([inside.stop(), outside.stop()]);
  }
}

function countMasterChanges({ writes }: HostWriters): number {
  return writes.filter(({ master }, index) => master !== (writes[index - 1]?.master ?? master)).length;
}

/** Freezes the agent for 0.6 s at a time, which is less than the 1 s after which its host counts as unreachable. */
function renderSlowAgentScript(clusterName: string): string {
  return `pid=$(systemctl show --property MainPID --value vedette-agent@${clusterName}.service)
[ "$pid" -gt 0 ] || exit 1
trap 'kill -CONT "$pid"; exit' TERM
while :; do kill -STOP "$pid"; sleep 0.6; kill -CONT "$pid"; sleep 0.05; done`;
}

/** Calls `measure` with a new cluster for each data set size. */
async function measureEachSize(
  bench: BenchContext,
  yaml: string,
  measure: (contenders: Contenders) => Promise<Measurement[]>,
): Promise<Measurement[]> {
  const measurements: Measurement[] = [];
  for (const sizeMb of canUseHosts(bench) ? bench.dataSizesMb : []) {
    const [cluster, stock] = [new HostsCluster(), new StockHostsCluster()];
    const cleanup = bench.cleanup.createChild();
    cleanup.defer(() => cluster.destroy());
    cleanup.defer(() => restoreHosts().then(() => stock.destroy()));
    await cluster.create(
      `${PRODUCTION_YAML}${yaml}${sizeMb === 0 ? "" : `redis: { config: { maxmemory: ${2 * sizeMb + 256}mb } }`}`,
    );
    const sizeLabel = sizeMb === 0 ? "empty" : `${sizeMb} MB`;
    measurements.push(...(await measure({ cluster, stock, sizeMb, sizeLabel })));
    await cleanup.dispose();
  }
  return measurements;
}

async function startStock({ stock, cluster }: Contenders): Promise<FaultTarget> {
  const { downAfterMs, failoverTimeoutMs } = cluster.topology.sentinel;
  await stock.destroy();
  await stock.create(downAfterMs, failoverTimeoutMs);
  return createStockTarget(stock);
}

/** Repeats a measurement on the baseline while Vedette's cluster is stopped. */
async function repeatOnStock<T>(
  bench: BenchContext,
  contenders: Contenders,
  measure: (target: FaultTarget) => Promise<T>,
): Promise<T[]> {
  const { cluster, stock, sizeMb } = contenders;
  await cluster.vedette("down", "--yes"); // keeps Node.js on the hosts, which the client needs
  const runs = await fillAndRepeat(bench, "stock", await startStock(contenders), sizeMb, measure);
  await stock.destroy();
  await cluster.vedette("up", "--yes");
  return runs;
}

function repeatOnVedette<T>(
  bench: BenchContext,
  { cluster, sizeMb }: Contenders,
  measure: (target: FaultTarget) => Promise<T>,
): Promise<T[]> {
  return fillAndRepeat(bench, "Vedette", createVedetteTarget(cluster), sizeMb, measure);
}

async function fillAndRepeat<T>(
  bench: BenchContext,
  name: string,
  target: FaultTarget,
  sizeMb: number,
  measure: (target: FaultTarget) => Promise<T>,
): Promise<T[]> {
  await fillTarget(target, sizeMb);
  const runs: T[] = [];
  while (runs.length < bench.runs) {
    runs.push(await measure(target));
    bench.log(`${name}: ${JSON.stringify(runs.at(-1))}`);
  }
  return runs;
}

function atMost(value: number, field: MeasurementTarget["field"] = "value"): MeasurementTarget {
  return { field, bound: "most", value };
}
