import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { systemClock } from "../src/base/clock.ts";
import { shellQuote } from "../src/base/shell-quote.ts";
import { HostsCluster } from "../test/support/hosts/hosts-cluster.ts";
import { runScriptOnHost } from "../test/support/hosts/test-hosts.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { canUseHosts } from "./hosts-targets.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { PRODUCTION_YAML } from "./production-settings.ts";

/** The length of a kernel clock tick, in ms. */
const TICK_MS = 10;

/** Prints the clock ticks of each process in /proc: its name, its own, and those of the children that it has waited for. */
const formatTicksScript = (condition: string) => `for dir in /proc/[0-9]*; do
  if ${condition}; then sed 's/^[0-9]* (\\(.*\\)) /\\1 /' "$dir/stat" | awk '{ print $1, $(NF - 38) + $(NF - 37), $(NF - 36) + $(NF - 35) }'; fi
done 2>/dev/null; true`;

/** Compares the CPU time of Vedette's processes with that of the servers in an idle local cluster. Requires Linux. */
export async function benchIdle(bench: BenchContext): Promise<Measurement[]> {
  const measurements: Measurement[] = [];
  for (const [label, yaml] of [
    ["open cache", ""],
    ["production settings", PRODUCTION_YAML],
  ] as const) {
    const cluster = await ManagedCluster.create(bench.cleanup, {}, yaml);
    await cluster.timeCommand("up");
    const dir = shellQuote(cluster.dir);
    const script = formatTicksScript(
      `{ readlink "$dir/cwd"; cat "$dir/cmdline"; } | grep -qaF ${dir} && [ "$dir" != /proc/$$ ]`,
    );
    const read = async () => (await promisify(execFile)("sh", ["-c", script])).stdout;
    measurements.push(await measureIdleCpu(bench, "idle", label, read));
    await cluster.destroy();
  }
  return measurements;
}

/** Like `benchIdle`, for all hosts of `make test-hosts` together. */
export async function benchHostsIdle(bench: BenchContext): Promise<Measurement[]> {
  if (!canUseHosts(bench)) return [];
  const cluster = new HostsCluster();
  const cleanup = bench.cleanup.createChild();
  cleanup.defer(() => cluster.destroy());
  await cluster.create(PRODUCTION_YAML);
  const script = formatTicksScript('grep -q /vedette- "$dir/cgroup"');
  const read = async () =>
    (await Promise.all(cluster.hosts.map((host) => runScriptOnHost(host, script)))).join("\n");
  const measurement = await measureIdleCpu(bench, "hosts-idle", "production settings", read);
  await cleanup.dispose();
  return [measurement];
}

async function measureIdleCpu(
  bench: BenchContext,
  name: string,
  label: string,
  read: () => Promise<string>,
): Promise<Measurement> {
  const [settleMs, windowMs] = bench.quick ? [8_000, 15_000] : [40_000, 60_000];
  await systemClock.sleep(settleMs);
  const before = sumTicks(await read());
  const startedAt = performance.now();
  await systemClock.sleep(windowMs);
  const after = sumTicks(await read());
  const elapsedMs = performance.now() - startedAt;
  const getPercent = (group: keyof Ticks) => (100 * TICK_MS * (after[group] - before[group])) / elapsedMs;
  const [servers, node, shell] = [getPercent("servers"), getPercent("node"), getPercent("shell")];
  bench.log(
    `${label}: Node.js ${node.toFixed(1)} %, shell scripts ${shell.toFixed(1)} %, servers ${servers.toFixed(1)} %`,
  );
  return createMeasurement(name, `CPU of Vedette's processes, ${label}`, "% of a core", [node + shell], {
    baseline: { label: "the servers", samples: [servers] },
    targets: [{ field: "ratio", bound: "most", value: 1 }],
  });
}

type Ticks = Record<"servers" | "node" | "shell", number>;

function sumTicks(output: string): Ticks {
  const ticks = { servers: 0, node: 0, shell: 0 };
  for (const line of output.split("\n").filter(Boolean)) {
    const [name = "", own, children] = line.split(" ");
    // A server has inherited the children of the script that started it.
    if (/^(?:redis|valkey)-(?:server|sentinel)/.test(name)) ticks.servers += Number(own);
    else ticks[/^(?:node|MainThread)/.test(name) ? "node" : "shell"] += Number(own) + Number(children);
  }
  return ticks;
}
