import { spawnSync } from "node:child_process";
import { createMeasurement, type Measurement } from "./measurement.ts";
import { CLI_PATH, ManagedCluster, timeNodeProcess } from "./managed-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";

/** The commands whose CPU time is measured, and their limits as multiples of the CPU time of `node -e 0`. */
const CPU_TIME_CASES = [
  { label: "vedette --help", args: ["--help"], maxRatio: 2 },
  { label: "Tab completion of a command", args: ["complete", "--", "st"], maxRatio: 2 },
  { label: "Tab completion of a flag", args: ["complete", "--", "status", "--"], maxRatio: 2 },
  { label: "Tab completion of a node name", args: ["complete", "--", "start", ""], maxRatio: 2 },
  { label: "vedette status", args: ["status"], maxRatio: 5 },
];

/** Measures the CPU time of the most frequent commands against an empty Node.js process. */
export async function benchCliCpuTime(bench: BenchContext): Promise<Measurement[]> {
  const cluster = await ManagedCluster.create(bench.cleanup);
  await cluster.timeCommand("up");
  const measurements = CPU_TIME_CASES.map(({ label, args, maxRatio }) => {
    const measurePair = () => ({
      emptyNode: measureCpuTime(["-e", "0"], cluster.dir),
      command: measureCpuTime([CLI_PATH, ...args], cluster.dir),
    });
    measurePair(); // fills the page cache
    const pairs = Array.from({ length: bench.runs * 4 }, measurePair);
    const samples = pairs.map(({ command }) => command);
    return createMeasurement("cli-cpu", label, "ms", samples, {
      baseline: { label: "node -e 0", samples: pairs.map(({ emptyNode }) => emptyNode) },
      targets: [{ field: "ratio", bound: "most", value: maxRatio }],
    });
  });
  await cluster.destroy();
  return measurements;
}

/**
 * Runs `node ARGS` and returns its user and system CPU time in ms, including that of its children. Bash measures it,
 * because Node.js does not report the CPU time of a child process.
 *
 * @throws if the process exits with another code than `exitCodes`
 */
export function measureCpuTime(args: readonly string[], cwd: string, exitCodes = [0]): number {
  // Variables such as NODE_EXTRA_CA_CERTS can triple the baseline, which would hide the cost of a command.
  const env = { PATH: process.env["PATH"], HOME: process.env["HOME"], TIMEFORMAT: "%3U %3S" };
  const bashArgs = ["-c", 'time "$@"', "bash", process.execPath, ...args];
  const { status, stderr } = spawnSync("bash", bashArgs, {
    cwd,
    env,
    encoding: "utf8",
    stdio: ["ignore", "ignore", "pipe"],
  });
  const [, user, system] = /([\d.]+) ([\d.]+)\n$/.exec(stderr) ?? [];
  if (!exitCodes.includes(status ?? -1) || user === undefined)
    throw new Error(`measuring node ${args.join(" ")}: ${stderr}`);
  return (Number(user) + Number(system)) * 1000;
}

/** Measures the wall-clock time of the interactive commands, which must respond quickly even if nodes hang. */
export async function benchCliStartup(bench: BenchContext): Promise<Measurement[]> {
  return [
    ...(await measureHealthyCluster(bench)),
    ...(await measureHungNodes(bench, "plaintext", "")),
    ...(await measureHungNodes(bench, "TLS and ACL", "security: { auth: acl, tls: on }")),
  ];
}

/** Measures `vedette status` and `vedette health` while nodes are frozen, against the same command without the fault. */
async function measureHungNodes(
  bench: BenchContext,
  label: string,
  security: string,
): Promise<Measurement[]> {
  const cluster = await ManagedCluster.create(bench.cleanup, {}, security);
  // Without a supervisor and with a pause, the same node stays master in every run.
  await cluster.timeCommand("up", "--no-supervisor");
  await cluster.timeCommand("pause", "--for", "30m");
  const { redis, sentinel } = cluster.topology;
  const cases = [
    { command: "status", fault: "frozen master", nodes: [redis.nodes[0]] },
    { command: "health", fault: "frozen master", nodes: [redis.nodes[0]] },
    { command: "status", fault: "two frozen Sentinels", nodes: sentinel.nodes.slice(1) },
    { command: "status", fault: "all nodes frozen", nodes: [...redis.nodes, ...sentinel.nodes] },
  ];
  const measurements: Measurement[] = [];
  for (const { command, fault, nodes } of cases) {
    const samples = { healthy: [] as number[], frozen: [] as number[] };
    for (let run = 0; run < bench.runs; run++) {
      samples.healthy.push(cluster.timeCommandSync(command));
      await Promise.all(nodes.map(({ id }) => cluster.injectFault(id, "hang")));
      samples.frozen.push(cluster.timeCommandSync(command));
      await Promise.all(nodes.map(({ id }) => cluster.injectFault(id, "continue")));
    }
    measurements.push(
      createMeasurement("status", `vedette ${command}, ${fault}, ${label}`, "ms", samples.frozen, {
        baseline: { label: "no fault", samples: samples.healthy },
        targets: [{ field: "value", bound: "most", value: 2_000 }],
      }),
    );
  }
  await cluster.destroy();
  return measurements;
}

/** Measures `vedette status` and `vedette --version` against an empty Node.js process. */
async function measureHealthyCluster(bench: BenchContext): Promise<Measurement[]> {
  const cluster = await ManagedCluster.create(bench.cleanup);
  await cluster.timeCommand("up");
  const samples = { status: [] as number[], version: [] as number[], emptyNode: [] as number[] };
  const runCount = bench.runs * 4;
  for (let run = -1; run < runCount; run++) {
    const measured = {
      status: cluster.timeCommandSync("status"),
      emptyNode: timeNodeProcess(["-e", "0"], cluster.dir),
      version: cluster.timeCommandSync("--version"),
    };
    if (run < 0) continue; // the warm-up run fills the page cache
    samples.status.push(measured.status);
    samples.emptyNode.push(measured.emptyNode);
    samples.version.push(measured.version);
  }
  await cluster.destroy();
  const baseline = { label: "node -e 0", samples: samples.emptyNode };
  const timeTarget = { field: "value", bound: "most", value: 200 } as const;
  return [
    createMeasurement("status", "vedette status", "ms", samples.status, {
      baseline,
      targets: [{ field: "ratio", bound: "most", value: 5 }, timeTarget],
    }),
    createMeasurement("status", "vedette --version", "ms", samples.version, {
      baseline,
      targets: [timeTarget],
    }),
  ];
}
