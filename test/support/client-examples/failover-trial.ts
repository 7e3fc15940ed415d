import { pollUntil } from "../../../src/base/clock.ts";
import { listConvergenceIssues } from "../../../src/cluster/convergence.ts";
import type { Snapshot } from "../../../src/cluster/snapshot.ts";
import type { NodeId } from "../../../src/config/topology.ts";
import { withNodeConnection, type Context } from "../../../src/engine/context.ts";
import { observeCluster } from "../../../src/engine/observe-cluster.ts";
import type { ExampleClient } from "../example-client.ts";
import { WaitTimeoutError } from "../wait-timeout.ts";
import { startExample, type LibraryInstallation } from "./client-libraries.ts";

export const CLIENT_FAULTS = [
  "switchover",
  "crash",
  "frozen master",
  "frozen master and first Sentinel",
] as const;
export type ClientFault = (typeof CLIENT_FAULTS)[number];

/** A running cluster. A trial leaves its fault in place, so use a new cluster for each. */
export interface TrialCluster {
  ctx: Context;
  /** Runs `vedette ARGS` and returns its stdout. Throws if the command fails. */
  runCommand: (...args: string[]) => Promise<string>;
  injectFault: (node: NodeId, kind: "kill" | "hang") => Promise<void>;
}

/** The result of a fault for one client. */
export interface ClientOutcome {
  /** True if the client wrote to the new master. */
  hasRecovered: boolean;
  /** The longest time without an acknowledged write. */
  gapMs: number;
  /** The errors that reached the application. */
  errors: string[];
  /** The number of acknowledged writes that the new master lacks. */
  lost: number;
  stderr: string;
}

const WAIT_OPTIONS = { timeoutMs: 40_000, intervalMs: 250 };
/** The number of polls in which a client must make progress. Some clients resume and then stall again. */
const STEADY_POLLS = 6;

/**
 * Runs the output of `connect-info` for all installed libraries through one fault, at the same time.
 * @param options.env the variables that the examples need
 * @param options.baseline a running client to measure too; the caller stops it
 * @returns the outcomes by client name
 */
export async function runFailoverTrial(
  cluster: TrialCluster,
  { dir, libraries }: LibraryInstallation,
  fault: ClientFault,
  { env = {}, baseline }: { env?: Record<string, string>; baseline?: ExampleClient } = {},
): Promise<Map<string, ClientOutcome>> {
  const { clients: examples } = JSON.parse(await cluster.runCommand("connect-info", "--json")) as {
    clients: { name: string; code: string }[];
  };
  const clients: ExampleClient[] = [];
  try {
    for (const library of libraries) {
      const example = examples.find(({ name }) => name === library.name)?.code ?? "";
      clients.push(await startExample(dir, library, example, env));
    }
    return await measureFault(cluster, baseline === undefined ? clients : [baseline, ...clients], fault);
  } finally {
    await Promise.all(clients.map((client) => client.stop()));
  }
}

async function measureFault(
  cluster: TrialCluster,
  clients: readonly ExampleClient[],
  fault: ClientFault,
): Promise<Map<string, ClientOutcome>> {
  const { ctx } = cluster;
  const oldMaster = await waitForMaster(
    ctx,
    "a healthy cluster",
    (snapshot) => listConvergenceIssues(ctx.topology, snapshot).length === 0,
  );
  for (const client of clients) client.resetStats();
  if (fault === "frozen master and first Sentinel")
    await cluster.injectFault(ctx.topology.sentinel.nodes[0].id, "hang");
  if (fault === "switchover") await cluster.runCommand("switchover", "--yes");
  else await cluster.injectFault(oldMaster, fault === "crash" ? "kill" : "hang");
  const master = await waitForMaster(ctx, "a new master", (snapshot) => snapshot.master?.node !== oldMaster);
  const areWriting = await Promise.all(clients.map(waitForSteadyWrites));
  const outcomes = clients.map(async (client, index): Promise<[string, ClientOutcome]> => {
    const keys = client.acknowledged.map((number) => `${client.name}:${number}`);
    const stats = {
      gapMs: client.getLongestGapMs(),
      errors: [...client.errors],
      stderr: client.formatStderr(),
    };
    const hasRecovered =
      areWriting[index] === true && (await countMissingKeys(ctx, master, keys.slice(-1))) === 0;
    return [client.name, { ...stats, hasRecovered, lost: await countMissingKeys(ctx, master, keys) }];
  });
  return new Map(await Promise.all(outcomes));
}

async function waitForMaster(
  ctx: Context,
  description: string,
  condition: (snapshot: Snapshot) => boolean,
): Promise<NodeId> {
  const master = await pollUntil(async () => {
    const snapshot = await observeCluster(ctx);
    return condition(snapshot) ? (snapshot.master?.node ?? null) : null;
  }, WAIT_OPTIONS);
  if (master === null) throw new WaitTimeoutError(`timed out waiting for ${description}`);
  return master;
}

/** Returns false on timeout. */
async function waitForSteadyWrites({ acknowledged }: ExampleClient): Promise<boolean> {
  let [count, polls] = [acknowledged.length, 0];
  const isSteady = async () => {
    if (acknowledged.length > count) polls++;
    count = acknowledged.length;
    return polls >= STEADY_POLLS;
  };
  return (await pollUntil(isSteady, WAIT_OPTIONS)) === true;
}

async function countMissingKeys(ctx: Context, node: NodeId, keys: readonly string[]): Promise<number> {
  return (
    keys.length -
    Number(await withNodeConnection(ctx, node, (redis) => redis.call("EXISTS", ...keys), 10_000))
  );
}
