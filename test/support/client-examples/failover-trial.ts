import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { pollUntil } from "../../../src/base/clock.ts";
import { listConvergenceIssues } from "../../../src/cluster/availability/convergence.ts";
import type { Snapshot } from "../../../src/cluster/snapshot.ts";
import type { NodeId, Topology } from "../../../src/config/topology.ts";
import { withNodeConnection, type Context } from "../../../src/engine/context.ts";
import { observeCluster } from "../../../src/engine/observe-cluster.ts";
import type { ExampleClient } from "./example-client.ts";
import { waitFor, WaitTimeoutError } from "../wait-timeout.ts";
import { CLIENT_LIBRARIES, startExample, type LibraryInstallation } from "./client-libraries.ts";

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
  /** The listeners that received nothing from the new master. */
  stalledListeners: string[];
  stderr: string;
}

const WAIT_OPTIONS = { timeoutMs: 40_000, intervalMs: 250 };
/** The number of polls in which a client must make progress. Some clients resume and then stall again. */
const STEADY_POLLS = 6;

/**
 * Runs the output of `connect-info` for all installed libraries through one fault, at the same time.
 * @param baseline a running client to measure too; the caller stops it
 * @returns the outcomes by client name
 */
export async function runFailoverTrial(
  cluster: TrialCluster,
  { dir, libraries }: LibraryInstallation,
  fault: ClientFault,
  baseline?: ExampleClient,
): Promise<Map<string, ClientOutcome>> {
  const { clients: examples } = JSON.parse(await cluster.runCommand("connect-info", "--json")) as {
    clients: { name: string; code: string }[];
  };
  const clients: ExampleClient[] = [];
  try {
    for (const library of libraries) {
      const example = examples.find(({ name }) => name === library.name)?.code ?? "";
      clients.push(await startExample(dir, library, example, readClientEnv(cluster.ctx.topology)));
    }
    return await measureFault(cluster, clients, fault, baseline);
  } finally {
    await Promise.all(clients.map((client) => client.stop()));
  }
}

/** Returns the environment variables that the examples need for this cluster. */
export function readClientEnv({ security, stateDir }: Topology): Record<string, string> {
  if (security.auth === "off") return {};
  return { REDIS_PASSWORD: readFileSync(join(stateDir, "secrets", "app"), "utf8").trim() };
}

/** Waits for a healthy cluster, resets the clients' statistics, and causes the fault. Returns the new master. */
export async function causeFailover(
  cluster: TrialCluster,
  clients: readonly ExampleClient[],
  fault: ClientFault,
): Promise<NodeId> {
  const { ctx } = cluster;
  const oldMaster = await waitForHealthyMaster(ctx);
  for (const client of clients) client.resetStats();
  if (fault === "frozen master and first Sentinel")
    await cluster.injectFault(ctx.topology.sentinel.nodes[0].id, "hang");
  if (fault === "switchover") await cluster.runCommand("switchover", "--yes");
  else await cluster.injectFault(oldMaster, fault === "crash" ? "kill" : "hang");
  return waitForMaster(ctx, "a new master", (snapshot) => snapshot.master?.node !== oldMaster);
}

function waitForHealthyMaster(ctx: Context): Promise<NodeId> {
  const isHealthy = (snapshot: Snapshot) => listConvergenceIssues(ctx.topology, snapshot).length === 0;
  return waitForMaster(ctx, "a healthy cluster", isHealthy);
}

/** Sends values to the client's subscriber and blocked reader, and returns those that receive none in time. */
async function listStalledListeners(ctx: Context, master: NodeId, client: ExampleClient): Promise<string[]> {
  if (!CLIENT_LIBRARIES.some(({ name }) => name === client.name && name !== "cli")) return [];
  const token = randomUUID();
  const listStalled = () =>
    ["subscriber", "reader"].filter((each) => !client.received.has(`${each}-${token}`));
  // allow-poll: the caller reports the listeners that are still stalled
  await pollUntil(async () => {
    await withNodeConnection(
      ctx,
      master,
      async (redis) => {
        await redis.call("PUBLISH", `${client.name}:channel`, `subscriber-${token}`);
        await redis.call("RPUSH", `${client.name}:list`, `reader-${token}`);
      },
      10_000,
    );
    return listStalled().length === 0;
  }, WAIT_OPTIONS);
  return listStalled();
}

async function measureFault(
  cluster: TrialCluster,
  examples: readonly ExampleClient[],
  fault: ClientFault,
  baseline?: ExampleClient,
): Promise<Map<string, ClientOutcome>> {
  const { ctx } = cluster;
  const clients = baseline === undefined ? examples : [baseline, ...examples];
  const oldMaster = await waitForHealthyMaster(ctx);
  for (const client of examples) {
    const stalled = await listStalledListeners(ctx, oldMaster, client);
    if (stalled.length > 0)
      throw new WaitTimeoutError(`the ${stalled.join(" and ")} did not start\n${client.formatStderr()}`);
  }
  const master = await causeFailover(cluster, clients, fault);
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
    const lost = await countMissingKeys(ctx, master, keys);
    const stalledListeners = await listStalledListeners(ctx, master, client);
    return [client.name, { ...stats, hasRecovered, lost, stalledListeners }];
  });
  return new Map(await Promise.all(outcomes));
}

async function waitForMaster(
  ctx: Context,
  description: string,
  condition: (snapshot: Snapshot) => boolean,
): Promise<NodeId> {
  return waitFor(
    description,
    async () => {
      const snapshot = await observeCluster(ctx);
      return condition(snapshot) ? (snapshot.master?.node ?? null) : null;
    },
    WAIT_OPTIONS,
  );
}

/** Waits until the client keeps making progress. Returns false on timeout. */
export async function waitForSteadyWrites({ acknowledged }: ExampleClient): Promise<boolean> {
  let [count, polls] = [acknowledged.length, 0];
  const isSteady = async () => {
    if (acknowledged.length > count) polls++;
    count = acknowledged.length;
    return polls >= STEADY_POLLS;
  };
  // allow-poll: the caller reports a client that does not recover
  return (await pollUntil(isSteady, WAIT_OPTIONS)) === true;
}

async function countMissingKeys(ctx: Context, node: NodeId, keys: readonly string[]): Promise<number> {
  return (
    keys.length -
    Number(await withNodeConnection(ctx, node, (redis) => redis.call("EXISTS", ...keys), 10_000))
  );
}
