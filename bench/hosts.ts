import { cutPower } from "../test/support/hosts/host-faults.ts";
import { HostsCluster } from "../test/support/hosts/hosts-cluster.ts";
import { controlHost, restoreHosts } from "../test/support/hosts/test-hosts.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import {
  canUseHosts,
  createStockTarget,
  createVedetteTarget,
  measureWriteGap,
  STOCK_LABEL,
  type FaultTarget,
} from "./hosts-targets.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { StockHostsCluster } from "./stock-hosts-cluster.ts";
import { PRODUCTION_YAML } from "./production-settings.ts";

/** The longest write gap in each fault, in ms. */
interface WriteGaps {
  reboot: number;
  hostLoss: number;
}

interface VedetteRun extends WriteGaps {
  up: number;
  status: number;
  statusWithDeadHost: number;
}

/**
 * Benchmarks a cluster on the hosts of `make test-hosts`, against the distribution's Redis and Sentinel with the same
 * `downAfter`. Measures nothing unless those hosts and the fault command are set.
 */
export async function benchHosts(bench: BenchContext): Promise<Measurement[]> {
  if (!canUseHosts(bench)) return [];
  const [cluster, stock] = [new HostsCluster(), new StockHostsCluster()];
  bench.cleanup.defer(() => cluster.destroy());
  bench.cleanup.defer(() => restoreHosts().then(() => stock.destroy()));
  await cluster.create(PRODUCTION_YAML); // installs the packages, which the time of `up` excludes
  const runs: VedetteRun[] = [];
  const stockRuns: WriteGaps[] = [];
  for (let run = 0; run < bench.runs; run++) {
    await cluster.vedette("clean", "--yes");
    runs.push(await measureVedette(cluster));
    bench.log(`Vedette: ${JSON.stringify(runs.at(-1))}`);
    await cluster.vedette("down", "--yes"); // keeps Node.js on the hosts, which the client needs
    stockRuns.push(await measureStock(stock, cluster));
    bench.log(`stock: ${JSON.stringify(stockRuns.at(-1))}`);
  }
  const measure = (label: string, field: keyof VedetteRun, targetMs: number, baseline?: keyof WriteGaps) =>
    createMeasurement(
      "hosts",
      label,
      "ms",
      runs.map((run) => run[field]),
      {
        targets: [{ field: "value", bound: "most", value: targetMs }],
        ...(baseline && {
          baseline: { label: STOCK_LABEL, samples: stockRuns.map((run) => run[baseline]) },
        }),
      },
    );
  return [
    measure("first up, with the packages installed", "up", 60_000),
    measure("master's host reboots: write gap", "reboot", 500, "reboot"),
    measure(
      "master's host lost: write gap",
      "hostLoss",
      cluster.topology.sentinel.downAfterMs + 1_000,
      "hostLoss",
    ),
    measure("status from the workstation", "status", 2_000),
    measure("status from the workstation, with a dead host", "statusWithDeadHost", 2_000),
  ];
}

async function measureVedette(cluster: HostsCluster): Promise<VedetteRun> {
  const up = await measureDurationMs(() => cluster.vedette("up", "--yes"));
  const status = await measureDurationMs(() => cluster.vedette("status"));
  let statusWithDeadHost = NaN;
  const gaps = await measureWriteGaps(createVedetteTarget(cluster), async () => {
    statusWithDeadHost = await measureDurationMs(async () => {
      const { out, err } = await cluster.run("status", "--json");
      if (!out.includes("HOST_UNREACHABLE"))
        throw new Error(`status did not report the dead host:\n${out}${err}`);
    });
  });
  return { up, status, statusWithDeadHost, ...gaps };
}

async function measureStock(stock: StockHostsCluster, { topology }: HostsCluster): Promise<WriteGaps> {
  await stock.destroy();
  await stock.create(topology.sentinel.downAfterMs, topology.sentinel.failoverTimeoutMs);
  const gaps = await measureWriteGaps(createStockTarget(stock));
  await stock.destroy();
  return gaps;
}

/** @param whileHostIsOff runs after the failover, before the lost host starts again */
async function measureWriteGaps(target: FaultTarget, whileHostIsOff = async () => {}): Promise<WriteGaps> {
  return {
    reboot: await measureWriteGap(target, (host) => controlHost("reboot", host)),
    hostLoss: await measureWriteGap(target, (host, writers) => {
      const { master } = writers;
      return cutPower([host], () => writers.waitForFailover(master).then(whileHostIsOff));
    }),
  };
}

async function measureDurationMs(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return Math.round(performance.now() - startedAt);
}
