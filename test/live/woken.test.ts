import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { pollUntil } from "../../src/clock.ts";
import { StickyClients } from "../../src/operations/drill/sticky-clients.ts";
import type { NodeId } from "../../src/topology/model.ts";
import { LiveCluster, SHORT_DOWN_AFTER_YAML } from "../kit/live-cluster.ts";
import { useSharedCluster } from "../kit/shared-cluster.ts";

// No pause between two failovers: what one leaves behind must not help the next master that wakes.
const cluster = useSharedCluster(() =>
  LiveCluster.createAndStart(SHORT_DOWN_AFTER_YAML, { supervisor: true }),
);

const CLIENTS = 8;

/** Lets clients that ask nobody write to the master while `work` goes on, and tells the writes that it took after `mark`. */
async function withStickyClients(
  work: (oldMaster: NodeId, mark: () => void) => Promise<void>,
): Promise<{ taken: number }> {
  const { ctx, topology } = cluster();
  await cluster().waitForConvergence();
  const oldMaster = await cluster().getMaster();
  const node = topology.redis.nodes.find(({ id }) => id === oldMaster) ?? topology.redis.nodes[0];
  const clients = new StickyClients(ctx, node, "sticky", CLIENTS);
  const stopClients = new AbortController();
  const writing = clients.run(stopClients.signal);
  let since = Infinity;
  try {
    const hasEnoughWrites = async () => clients.accepted.length > 10 * CLIENTS;
    expect(await pollUntil(hasEnoughWrites, { timeoutMs: 20_000 })).toBe(true);
    await work(oldMaster, () => (since = performance.now()));
    await cluster().waitFor("the old master follows the new one", ({ nodes, master }) =>
      nodes.some(
        ({ node: id, link, follows }) => id === oldMaster && link === "up" && follows?.port === master?.port,
      ),
    );
  } finally {
    stopClients.abort();
    await cluster().runtime.injectFault(oldMaster, "continue"); // whatever has failed: the other tests need it
    await writing;
  }
  return { taken: clients.accepted.filter(({ at }) => at > since).length };
}

/** Waits until the steward has sent word to the frozen `old` of whoever is master now. */
async function waitForDemotionSent(oldMaster: NodeId): Promise<void> {
  const { master, epoch } = await cluster().waitForNewMaster(oldMaster);
  const expectedLine = `${oldMaster}: is told that ${master?.node} was named in its place (config epoch ${epoch})`;
  const log = join(cluster().runtime.paths.logs, "steward.log");
  const isLogged = async () => readFileSync(log, "utf8").includes(expectedLine);
  expect(await pollUntil(isLogged, { timeoutMs: 30_000 }), expectedLine).toBe(true);
}

it("a master that was frozen past its replacement takes no new write when it wakes", async () => {
  const { taken } = await withStickyClients(async (oldMaster, mark) => {
    await cluster().runtime.injectFault(oldMaster, "hang");
    await waitForDemotionSent(oldMaster);
    // Its successor ends, too: of what it was told the last counts.
    const next = await cluster().getMaster();
    await cluster().runtime.injectFault(next, "kill");
    await cluster().waitForNewMaster(next);
    await waitForDemotionSent(oldMaster);
    mark();
    await cluster().runtime.injectFault(oldMaster, "continue");
  });
  // The writes that it had read in the very moment in which it froze are still carried out: one write of each client at most.
  expect(taken).toBeLessThanOrEqual(CLIENTS);
});

it("a steward that comes back while the old master is frozen tells it, too", async () => {
  const { taken } = await withStickyClients(async (oldMaster, mark) => {
    await cluster().runtime.killSupervisor();
    await cluster().runtime.injectFault(oldMaster, "hang");
    await cluster().waitForNewMaster(oldMaster);
    await cluster().runtime.startSupervisor();
    await waitForDemotionSent(oldMaster);
    mark();
    await cluster().runtime.injectFault(oldMaster, "continue");
  });
  // Its connection was opened too late to be read with the clients' waiting writes: one of each may go through, and on a
  // busy machine another one before it is read.
  expect(taken).toBeLessThanOrEqual(3 * CLIENTS);
});

it("a master that somebody replaces by hand while it is well gives way at once", async () => {
  const { taken } = await withStickyClients(async (oldMaster, mark) => {
    await cluster().call("redis-sentinel-2", "SENTINEL", "FAILOVER", cluster().topology.name);
    const isReplicaPromoted = async () => {
      const replicas = cluster()
        .listDataNodeIds()
        .filter((id) => id !== oldMaster);
      const roles = await Promise.all(
        replicas.map((id) =>
          cluster()
            .call(id, "ROLE")
            .catch(() => null),
        ),
      );
      return roles.some((role) => Array.isArray(role) && role[0] === "master");
    };
    expect(await pollUntil(isReplicaPromoted, { timeoutMs: 20_000, intervalMs: 1 })).toBe(true);
    mark();
  });
  // Sentinel would let it go on for 8 s and more, which is ten thousand.
  expect(taken).toBeLessThan(500);
});
