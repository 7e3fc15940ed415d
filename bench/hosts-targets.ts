import { getMemoryInfo, parseInfo } from "../src/redis/info.ts";
import { signalDataNode } from "../test/support/hosts/host-faults.ts";
import { getWriterTarget, HostWriters, type WriterTarget } from "../test/support/hosts/host-writers.ts";
import type { HostsCluster } from "../test/support/hosts/hosts-cluster.ts";
import {
  CAN_INJECT_FAULTS,
  HOST_NAMES,
  runOnHost,
  runScriptOnHost,
} from "../test/support/hosts/test-hosts.ts";
import { waitFor } from "../test/support/wait-timeout.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { FILL_SCRIPT } from "./mixed-data.ts";
import type { StockHostsCluster } from "./stock-hosts-cluster.ts";

export const STOCK_LABEL = "stock Redis and Sentinel";

/** A cluster on hosts whose master a benchmark disrupts: Vedette's or the baseline. */
export interface FaultTarget {
  writerTarget: WriterTarget;
  /** Waits until the cluster is healthy, and returns the master's host. */
  waitForMasterHost: () => Promise<string>;
  /** Runs `redis-cli` against the master, which is on `host`, and returns its output. */
  queryMaster: (host: string, ...args: string[]) => Promise<string>;
  killRedis: (host: string) => Promise<void>;
}

/** Returns true if the hosts of `make test-hosts` and their fault command are set, and otherwise logs a hint. */
export function canUseHosts({ log }: BenchContext): boolean {
  if (!CAN_INJECT_FAULTS)
    log("skipped: set TEST_HOSTS, TEST_HOSTS_SSH_CONFIG and TEST_HOSTS_MACHINE (see test/README.md)");
  return CAN_INJECT_FAULTS;
}

export function createVedetteTarget(cluster: HostsCluster): FaultTarget {
  return {
    writerTarget: getWriterTarget(cluster),
    waitForMasterHost: () => cluster.waitUntilHealthy(300_000).then(() => cluster.getMasterHost()),
    queryMaster: (host, ...args) => cluster.vedetteOn(host, "connect-master", "--", ...args),
    killRedis: (host) => signalDataNode(cluster, host, "KILL"),
  };
}

export function createStockTarget(stock: StockHostsCluster): FaultTarget {
  const options = { timeoutMs: 300_000, intervalMs: 500 };
  return {
    writerTarget: stock.writerTarget,
    waitForMasterHost: () => waitFor("the stock cluster", () => stock.findSettledMasterHost(), options),
    queryMaster: (host, ...args) => stock.queryRedis(host, ...args),
    killRedis: (host) => stock.killRedis(host),
  };
}

/** Writes mixed data to the master until its used memory reaches `sizeMb`. */
export async function fillTarget(target: FaultTarget, sizeMb: number): Promise<void> {
  if (sizeMb === 0) return;
  const host = await target.waitForMasterHost();
  // `redis-cli -r` repeats the same arguments, so each call takes its seed from a counter.
  const script = `local ARGV = { tostring(redis.call('INCR', 'fill-seed')) }${FILL_SCRIPT}`;
  const getUsedBytes = async () =>
    getMemoryInfo(parseInfo(await target.queryMaster(host, "INFO", "memory"))).usedBytes ?? NaN;
  for (let used = await getUsedBytes(); used < sizeMb * 2 ** 20;) {
    const output = await target.queryMaster(host, "-r", "200", "EVAL", script, "0");
    const before = used;
    used = await getUsedBytes();
    if (/ERR|OOM|NOPERM|READONLY/.test(output) || Number.isNaN(used))
      throw new Error(`filling the master on ${host} failed at ${before} bytes: ${output.slice(0, 200)}`);
  }
}

/** Returns a host other than the master's, on which a client survives the master's faults. */
export function selectClientHost(masterHost: string): string {
  return HOST_NAMES.find((host) => host !== masterHost) ?? "";
}

/** Injects a fault while a client on another host writes, and returns the longest write gap in ms. */
export async function measureWriteGap(
  target: FaultTarget,
  inject: (masterHost: string, writers: HostWriters) => Promise<unknown>,
): Promise<number> {
  const masterHost = await target.waitForMasterHost();
  const writers = new HostWriters(target.writerTarget, [selectClientHost(masterHost)]);
  try {
    await writers.waitForWrites();
    await inject(masterHost, writers);
    await writers.waitForWrites();
    return writers.getLongestGapMs();
  } finally {
    await writers.stop();
  }
}

const BACKGROUND_UNIT = "bench-background.service";

/** Runs a shell script as root on each of `hosts` for as long as `work` takes. */
export async function withBackgroundScript<T>(
  { cleanup }: BenchContext,
  hosts: readonly string[],
  script: string,
  work: () => Promise<T>,
): Promise<T> {
  const stop = cleanup.defer(async () => {
    await Promise.all(hosts.map((host) => runOnHost(host, "systemctl", "stop", BACKGROUND_UNIT)));
  });
  // systemd would expand the variables of a script on the command line.
  const start = `cat >/run/bench-background.sh <<'END'\n${script}\nEND
    systemd-run --quiet --collect --unit ${BACKGROUND_UNIT} sh /run/bench-background.sh`;
  try {
    await Promise.all(hosts.map((host) => runScriptOnHost(host, start)));
    return await work();
  } finally {
    await stop();
  }
}
