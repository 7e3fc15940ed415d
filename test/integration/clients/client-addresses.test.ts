// Compares what Vedette says about the proxy and about new connections with the experience of an independent client.
import { execFile } from "node:child_process";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { expect, it, onTestFinished } from "vitest";
import { areEndpointsAvailable } from "../../../src/cluster/availability/endpoint-availability.ts";
import type { StatusJson } from "../../../src/cluster/status/status-json.ts";
import { connectNode } from "../../../src/engine/context.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster, MEDIUM_DOWN_AFTER_YAML, reserveTestPorts } from "../../support/live-cluster.ts";
import { useSharedFixture } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { findDisagreements, listInterruptions, TOLERANCE_MS } from "../../support/load/write-claims.ts";
import { readCliJson, sampleUntil, type WriteAnswer } from "../../support/load/write-sources.ts";

const WAIT_OPTIONS = { timeoutMs: 60_000, intervalMs: 500 };

const getCluster = useSharedFixture(
  async () => {
    const port = await reserveTestPorts(3);
    const proxy = `proxy: { writePort: ${port}, readPort: ${port + 1}, checkInterval: 1s }`;
    const yaml = `security: { auth: off }\n${proxy}\nconsole: { port: ${port + 2} }\n`;
    return LiveCluster.createAndStart(MEDIUM_DOWN_AFTER_YAML + yaml, { supervisor: true });
  },
  (cluster) => cluster.destroy(),
);

interface Fault {
  fault: string;
  label: string;
  /** Returns the function that ends the fault. */
  inject: (cluster: LiveCluster) => Promise<() => unknown>;
}

const FAULTS: Fault[] = [
  {
    fault: "two Sentinels are frozen",
    label: "NO WRITES through the proxy",
    inject: async (cluster) => freeze((await cluster.observe()).sentinels.slice(0, 2)),
  },
  {
    fault: "the proxy is frozen",
    label: "NO WRITES through the proxy",
    inject: async (cluster) =>
      freeze((await cluster.observe()).auxServices.filter(({ kind }) => kind === "proxy")),
  },
  {
    fault: "the master has reached maxclients",
    label: "NO WRITES on new connections",
    inject: async ({ ctx, topology }) => {
      const redis = await connectNode(ctx, topology.redis.nodes[0], 10_000);
      await redis.call("CONFIG", "SET", "maxclients", "1");
      return () => redis.call("CONFIG", "SET", "maxclients", "1000").finally(() => redis.close());
    },
  },
];

it.for(FAULTS)("agrees with a proxy client, twice in a row, while $fault", async ({ label, inject }) => {
  const cluster = getCluster();
  const fetchConsole = (path: string) => fetch(`http://127.0.0.1:${cluster.topology.console!.port}${path}`);
  const isInConsole = async () => (await (await fetchConsole("/")).text()).includes(label);
  const hasRecovered = async () => (await writeThroughProxy(cluster)).ok && !(await isInConsole());
  await waitFor("writes to work", hasRecovered, WAIT_OPTIONS);

  const sampling = new AbortController();
  onTestFinished(() => sampling.abort());
  const attempts = sampleUntil(sampling.signal, () => writeThroughProxy(cluster));
  const claims = sampleUntil(sampling.signal, () => readEndpointStatus(cluster));
  for (let round = 0; round < 2; round++) {
    await delay(2 * TOLERANCE_MS); // allow-sleep: a source that invents an outage exceeds the tolerance
    const heal = await inject(cluster);
    try {
      await waitFor("the console to show the outage", isInConsole, WAIT_OPTIONS);
      await delay(2 * TOLERANCE_MS); // allow-sleep: the duration of the fault
      expect(await runVedetteAsync(cluster.dir, "status")).toMatchObject({
        code: 1,
        out: expect.stringContaining(label),
      });
      expect((await fetchConsole("/readiness")).status).toBe(200);
    } finally {
      await heal();
    }
    await waitFor("writes to work again", hasRecovered, WAIT_OPTIONS);
  }
  await delay(2 * TOLERANCE_MS); // allow-sleep: a source that reports the recovery late exceeds the tolerance
  sampling.abort();

  const outages = listInterruptions(await attempts).filter(({ failing }) => failing !== null);
  expect(outages.length).toBeGreaterThanOrEqual(2);
  expect(findDisagreements(outages, await claims)).toEqual([]);
});

function freeze(processes: readonly { pid: number | null }[]): () => void {
  const send = (signal: string) => processes.forEach(({ pid }) => process.kill(pid!, signal));
  send("SIGSTOP");
  return () => send("SIGCONT");
}

/** Writes on a new connection. */
async function writeThroughProxy({ topology }: LiveCluster): Promise<{ ok: boolean }> {
  const args = ["-p", String(topology.proxy!.writePort), "SET", "independent-client", "1"];
  const result = await promisify(execFile)("redis-cli", args, { timeout: 1_000 }).catch(() => null);
  return { ok: result?.stdout === "OK\n" };
}

async function readEndpointStatus(cluster: LiveCluster): Promise<WriteAnswer> {
  const ok = areEndpointsAvailable((await readCliJson<StatusJson>(cluster, "status")).writes.endpoints);
  return { state: ok === null ? "unknown" : ok ? "ok" : "failing" };
}
