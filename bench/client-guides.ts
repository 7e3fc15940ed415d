import type { Topology } from "../src/config/topology.ts";
import {
  buildClientConnectionConfig,
  getInitialClientAddresses,
} from "../src/features/connect/snippets/client-config.ts";
import {
  installClientLibraries,
  WRITE_INTERVAL_MS,
} from "../test/support/client-examples/client-libraries.ts";
import {
  CLIENT_FAULTS,
  readClientEnv,
  runFailoverTrial,
  type ClientFault,
  type ClientOutcome,
  type TrialCluster,
} from "../test/support/client-examples/failover-trial.ts";
import { ExampleClient } from "../test/support/client-examples/example-client.ts";
import { createMeasurement, median, type Measurement } from "./measurement.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";

const BASELINE = "minimal";

/** How much longer than the minimal client's write gap an example's gap may be, in ms. */
const ALLOWED_DELAY_MS: Record<ClientFault, number> = {
  switchover: 1_000,
  crash: 1_000,
  "frozen master": 3_000,
  "frozen master and first Sentinel": 3_000,
};

type TrialOutcomes = Map<string, ClientOutcome>;

/**
 * Runs the examples of `connect-info` and a minimal client through the same failovers, and measures write gaps,
 * errors and lost writes.
 */
export async function benchClientGuides(bench: BenchContext): Promise<Measurement[]> {
  const installation = await installClientLibraries(bench.cleanup.createTempDir());
  for (const [name, reason] of installation.skipped) bench.log(`skipped ${name}: ${reason}`);
  const measurements: Measurement[] = [];
  for (const fault of CLIENT_FAULTS) {
    const runs: TrialOutcomes[] = [];
    for (let run = 1; run <= bench.runs; run++) {
      const outcomes = await withMinimalClient(bench, "", (cluster, baseline) =>
        runFailoverTrial(cluster, installation, fault, baseline),
      );
      runs.push(outcomes);
      bench.log(
        `${fault} ${run}: ${[...outcomes].map(([name, { gapMs }]) => `${name} ${Math.round(gapMs)} ms`).join(", ")}`,
      );
      for (const [name, { hasRecovered, errors, stalledListeners }] of outcomes) {
        for (const listener of stalledListeners)
          bench.reportFailure(`the ${listener} of ${name} did not resume after a ${fault}`);
        if (errors.length > 0) bench.log(`  ${name}: ${errors.length} errors, such as: ${errors[0]}`);
        if (!hasRecovered) bench.reportFailure(`${name} did not resume writing after a ${fault}`);
      }
    }
    for (const { name } of installation.libraries) measurements.push(...summarizeRuns(name, fault, runs));
  }
  return measurements;
}

function summarizeRuns(name: string, fault: ClientFault, runs: readonly TrialOutcomes[]): Measurement[] {
  const listOutcomes = (client: string) => runs.flatMap((outcomes) => outcomes.get(client) ?? []);
  const listGaps = (client: string) => listOutcomes(client).map(({ gapMs }) => gapMs);
  const sumWrites = (label: string, count: (outcome: ClientOutcome) => number) =>
    createMeasurement("client-guides", `${name}, ${fault}: ${label} in all runs`, "writes", [
      listOutcomes(name).reduce((sum, outcome) => sum + count(outcome), 0),
    ]);
  return [
    createMeasurement("client-guides", `${name}, ${fault}: longest write gap`, "ms", listGaps(name), {
      baseline: { label: "minimal client", samples: listGaps(BASELINE) },
      targets: [
        { field: "value", bound: "most", value: median(listGaps(BASELINE)) + ALLOWED_DELAY_MS[fault] },
      ],
    }),
    sumWrites("failed", ({ errors }) => errors.length),
    sumWrites("lost", ({ lost }) => lost),
  ];
}

/** Starts a cluster with the extra settings `yaml` and a minimal client, runs the trial, and removes both. */
export async function withMinimalClient<T>(
  bench: BenchContext,
  yaml: string,
  runTrial: (cluster: TrialCluster, baseline: ExampleClient) => Promise<T>,
): Promise<T> {
  const cleanup = bench.cleanup.createChild();
  try {
    const cluster = await ManagedCluster.create(cleanup, {}, yaml);
    await cluster.runCommand("up");
    const baseline = ExampleClient.start("ioredis", renderMinimalClient(cluster.topology), {
      name: BASELINE,
      env: readClientEnv(cluster.topology),
    });
    cleanup.defer(() => baseline.stop());
    await baseline.waitForWrites(5);
    const target: TrialCluster = {
      ctx: cluster.createContext(),
      runCommand: (...args) => cluster.runCommand(...args),
      injectFault: (node, kind) => cluster.injectFault(node, kind),
    };
    return await runTrial(target, baseline);
  } finally {
    await cleanup.dispose();
  }
}

/**
 * Returns a client that polls every Sentinel, and moves as soon as one names a master that the client has not used
 * yet. It waits for no timeout, so its write gap is the duration of the failover.
 */
function renderMinimalClient(topology: Topology): string {
  const { name, sentinel } = topology;
  const { auth, tls } = buildClientConnectionConfig(topology, getInitialClientAddresses(topology));
  return `import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";

const access = {
  username: ${JSON.stringify(auth?.username ?? undefined)},
  password: process.env.REDIS_PASSWORD,
  tls: ${tls === null ? "undefined" : `{ ca: readFileSync(${JSON.stringify(tls.ca)}) }`},
};
const open = (port) =>
  new Redis(Number(port), "127.0.0.1", { ...access, enableReadyCheck: false, retryStrategy: () => 20 }).on("error", () => {});
const seen = new Set();
let master, next = 0;
${JSON.stringify(sentinel.nodes.map(({ port }) => port))}.map(open).forEach(async (sentinel) => {
  for (;; await sleep(20)) {
    const [, port] = await sentinel.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "${name}");
    if (seen.has(port)) continue;
    seen.add(port);
    master?.disconnect();
    master = open(port);
  }
});
setInterval(() => {
  const at = next++;
  master?.set("${BASELINE}:" + at, at).then(() => console.log("ok", at), () => {});
}, ${WRITE_INTERVAL_MS});`;
}
