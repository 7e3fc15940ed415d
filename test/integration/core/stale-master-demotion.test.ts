import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { FixedAddressWriters } from "../../../src/features/drills/sticky-clients.ts";
import type { NodeId } from "../../../src/config/topology.ts";
import { readFailoverLog } from "../../../src/state/failover-log.ts";
import { LiveCluster, SHORT_DOWN_AFTER_YAML } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

// The failovers run back to back on purpose: state left over from one must not help to demote the next frozen
// master.
const cluster = useSharedCluster(() =>
  LiveCluster.createAndStart(SHORT_DOWN_AFTER_YAML, { supervisor: true }),
);

const CLIENTS = 8;

/**
 * Runs `work` while clients that do not use Sentinel write to the current master. Returns the number of
 * writes that this master accepted after `work` called `mark`.
 */
async function withStickyClients(
  work: (oldMaster: NodeId, mark: () => void) => Promise<void>,
): Promise<{ acceptedWrites: number }> {
  const { ctx, topology } = cluster();
  await cluster().waitForConvergence();
  const oldMaster = await cluster().getMaster();
  const node = topology.redis.nodes.find(({ id }) => id === oldMaster) ?? topology.redis.nodes[0];
  const clients = new FixedAddressWriters(ctx, node, "sticky", CLIENTS);
  const stopClients = new AbortController();
  const writing = clients.run(stopClients.signal);
  let since = Infinity;
  try {
    const hasEnoughWrites = async () => clients.accepted.length > 10 * CLIENTS;
    await waitFor("ten writes per client", hasEnoughWrites, {
      timeoutMs: 20_000,
      describeState: () => clients.accepted.length,
    });
    await work(oldMaster, () => (since = performance.now()));
    await cluster().waitFor("the old master replicates from the new one", ({ nodes, master }) =>
      nodes.some(
        ({ node: id, link, replicaOf }) =>
          id === oldMaster && link === "up" && replicaOf?.port === master?.port,
      ),
    );
  } finally {
    stopClients.abort();
    await cluster().runtime.control.injectFault(oldMaster, "continue"); // resume it even on failure: later tests need it
    await writing;
  }
  return { acceptedWrites: clients.accepted.filter(({ at }) => at > since).length };
}

/** Waits until the supervisor has sent the frozen old master the write pause that begins its demotion. */
async function waitForDemotionSent(oldMaster: NodeId, count = 1): Promise<void> {
  const { master, epoch } = await cluster().waitForNewMaster(oldMaster);
  const expectedLine = `${oldMaster}: demoting it to a replica because ${master?.node} replaced it as master (config epoch ${epoch})`;
  const log = join(cluster().runtime.paths.logs, "supervisor.log");
  const isLogged = async () => readFileSync(log, "utf8").split(expectedLine).length > count;
  await waitFor(`"${expectedLine}" in the supervisor's log`, isLogged, {
    timeoutMs: 30_000,
    describeState: () => readFileSync(log, "utf8"),
  });
}

it("accepts no new writes on a frozen master that resumes after it was replaced", async () => {
  const { acceptedWrites } = await withStickyClients(async (oldMaster, mark) => {
    await cluster().runtime.control.injectFault(oldMaster, "hang");
    await waitForDemotionSent(oldMaster);
    // Kill the successor too. The old master must follow the most recent decision.
    const next = await cluster().getMaster();
    await cluster().runtime.control.injectFault(next, "kill");
    await cluster().waitForNewMaster(next);
    await waitForDemotionSent(oldMaster);
    mark();
    await cluster().runtime.control.injectFault(oldMaster, "continue");
  });
  // The master still executes the writes that it had already read when it froze: at most one per client.
  expect(acceptedWrites).toBeLessThanOrEqual(CLIENTS);
});

it("demotes a frozen old master even if the supervisor starts only after the failover, and restarts", async () => {
  const { acceptedWrites } = await withStickyClients(async (oldMaster, mark) => {
    await cluster().runtime.supervisor.kill();
    await cluster().runtime.control.injectFault(oldMaster, "hang");
    await cluster().waitForNewMaster(oldMaster);
    await cluster().runtime.supervisor.start();
    await waitForDemotionSent(oldMaster);
    const { epoch } = await cluster().waitForNewMaster(oldMaster);
    const { nodeRecords, store, supervisor } = cluster().runtime;
    const isRecorded = async () =>
      (await nodeRecords.read()).positions?.epoch === epoch &&
      (await readFailoverLog(store)).some(({ from, state }) => from === oldMaster && state === "pending");
    await waitFor("the supervisor to record the failover", isRecorded, {
      timeoutMs: 30_000,
      describeState: () => readFailoverLog(store),
    });
    await supervisor.kill();
    await supervisor.start();
    await waitForDemotionSent(oldMaster, 2);
    mark();
    await cluster().runtime.control.injectFault(oldMaster, "continue");
  });
  // The supervisor connected too late for its command to be read together with the clients' pending writes.
  // One write per client may succeed first, and another one on a busy host.
  expect(acceptedWrites).toBeLessThanOrEqual(3 * CLIENTS);
});

it("demotes a healthy master immediately after a manual SENTINEL FAILOVER", async () => {
  const { acceptedWrites } = await withStickyClients(async (oldMaster, mark) => {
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
    await waitFor("a replica to be promoted", isReplicaPromoted, {
      timeoutMs: 20_000,
      intervalMs: 1,
      describeState: () => cluster().collectLogs(),
    });
    mark();
  });
  // With Sentinel alone, the old master would accept writes for 8 s or more, which is about 10,000 writes.
  expect(acceptedWrites).toBeLessThan(500);
});
