import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { StickyClients } from "../../src/operations/drill/sticky-clients.ts";
import type { NodeId } from "../../src/topology/model.ts";
import { LiveCluster, SHORT_DOWN_AFTER } from "../kit/live-cluster.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";

// No pause between two failovers: what one leaves behind must not help the next master that wakes.
const cluster = sharedCluster(() => LiveCluster.started(SHORT_DOWN_AFTER, { steward: true }));

const CLIENTS = 8;

/** Lets clients that ask nobody write to the master while `work` goes on, and tells the writes that it took after `mark`. */
async function underStickyClients(
  work: (old: NodeId, mark: () => void) => Promise<void>,
): Promise<{ taken: number }> {
  const { ctx, topology } = cluster();
  await cluster().settled();
  const old = await cluster().master();
  const node = topology.redis.nodes.find(({ id }) => id === old) ?? topology.redis.nodes[0];
  const clients = new StickyClients(ctx, node, "sticky", CLIENTS);
  const over = new AbortController();
  const writing = clients.run(over.signal);
  let since = Infinity;
  try {
    const busy = async () => clients.accepted.length > 10 * CLIENTS;
    expect(await until(busy, { deadlineMs: 20_000 })).toBe(true);
    await work(old, () => (since = performance.now()));
    await cluster().eventually("the old master follows the new one", ({ nodes, master }) =>
      nodes.some(
        ({ node: id, link, follows }) => id === old && link === "up" && follows?.port === master?.port,
      ),
    );
  } finally {
    over.abort();
    await cluster().runtime.fault(old, "continue"); // whatever has failed: the other tests need it
    await writing;
  }
  return { taken: clients.accepted.filter(({ at }) => at > since).length };
}

/** Waits until the steward has sent word to the frozen `old` of whoever is master now. */
async function toldOfMove(old: NodeId): Promise<void> {
  const { master, epoch } = await cluster().movedFrom(old);
  const word = `${old}: is told that ${master?.node} was named in its place (config epoch ${epoch})`;
  const log = join(cluster().runtime.paths.logs, "steward.log");
  const told = async () => readFileSync(log, "utf8").includes(word);
  expect(await until(told, { deadlineMs: 30_000 }), word).toBe(true);
}

it("a master that was frozen past its replacement takes no new write when it wakes", async () => {
  const { taken } = await underStickyClients(async (old, mark) => {
    await cluster().runtime.fault(old, "hang");
    await toldOfMove(old);
    // Its successor ends, too: of what it was told the last counts.
    const next = await cluster().master();
    await cluster().runtime.fault(next, "kill");
    await cluster().movedFrom(next);
    await toldOfMove(old);
    mark();
    await cluster().runtime.fault(old, "continue");
  });
  // The writes that it had read in the very moment in which it froze are still carried out: one write of each client at most.
  expect(taken).toBeLessThanOrEqual(CLIENTS);
});

it("a steward that comes back while the old master is frozen tells it, too", async () => {
  const { taken } = await underStickyClients(async (old, mark) => {
    await cluster().runtime.killSteward();
    await cluster().runtime.fault(old, "hang");
    await cluster().movedFrom(old);
    await cluster().runtime.startSteward();
    await toldOfMove(old);
    mark();
    await cluster().runtime.fault(old, "continue");
  });
  // Its connection was opened too late to be read with the clients' waiting writes: one of each may go through, and on a
  // busy machine another one before it is read.
  expect(taken).toBeLessThanOrEqual(3 * CLIENTS);
});

it("a master that somebody replaces by hand while it is well gives way at once", async () => {
  const { taken } = await underStickyClients(async (old, mark) => {
    await cluster().call("redis-sentinel-2", "SENTINEL", "FAILOVER", cluster().topology.name);
    const promoted = async () => {
      const replicas = cluster()
        .redis()
        .filter((id) => id !== old);
      const roles = await Promise.all(
        replicas.map((id) =>
          cluster()
            .call(id, "ROLE")
            .catch(() => null),
        ),
      );
      return roles.some((role) => Array.isArray(role) && role[0] === "master");
    };
    expect(await until(promoted, { deadlineMs: 20_000, everyMs: 1 })).toBe(true);
    mark();
  });
  // Sentinel would let it go on for 8 s and more, which is ten thousand.
  expect(taken).toBeLessThan(500);
});
