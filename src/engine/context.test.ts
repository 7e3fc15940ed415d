import { NO_SECRETS } from "../runtimes/interface/credentials.ts";
import { afterEach, beforeEach, expect, it } from "vitest";
import { createClusterBuilder } from "../../test/support/fixtures/cluster-builder.ts";
import { createFakeLease } from "../../test/support/fakes/fake-lease.ts";
import { FakeRedis } from "../../test/support/fakes/fake-redis.ts";
import type { NodeProcess } from "../cluster/snapshot.ts";
import { createContext, withLease } from "./context.ts";
import { observeCluster } from "./observe-cluster.ts";
import { createMemoryStore } from "../../test/support/fakes/memory-store.ts";
import { createFakeRuntime } from "../../test/support/fakes/fake-runtime.ts";

/** Listens on the port of the only Redis node and reports process ID 7. */
let server: FakeRedis;
beforeEach(async () => {
  server = await FakeRedis.start((command) => (command === "INFO" ? "# Server\r\nprocess_id:7\r\n" : []));
});
afterEach(() => server.stop());

/** Observes the Redis node while the runtime reports the given process IDs for it, one per inspection. */
async function observeWithPids(...pids: (number | null)[]) {
  const { topology } = createClusterBuilder().master("redis-master").sentinels(1);
  for (const node of topology.redis.nodes)
    Object.assign(node, server.address, { connectAddress: server.address });
  const createNodeProcess = (pid: number | null): NodeProcess => ({
    node: "redis-master",
    state: pid === null ? "stopped" : "running",
    pid,
    startedAt: null,
    reason: null,
    shouldRun: true,
    isInBackoff: false,
    serverPid: pid,
  });
  const runtime = createFakeRuntime({
    nodes: { inspect: async () => [createNodeProcess(pids.shift() ?? null)] },
    supervisor: { getStatus: async () => ({ running: false, pid: null, startedAt: null }) },
    store: createMemoryStore(),
    stateDirectory: { describeAddressDrift: async () => null, adviseOnChangedDefaults: () => null },
    conflicts: { findPortOwner: async () => ({ description: "another program" }) },
  });
  return (await observeCluster(createContext(topology, runtime, NO_SECRETS))).nodes[0];
}

it("does not report a node that started during the observation as a foreign listener", async () => {
  expect(await observeWithPids(null, 7)).toMatchObject({ state: "up", foreignListener: null });
});

it("reports the owner of a foreign listener on a node's port, but none of its details", async () => {
  const { host, port } = server.address;
  const reason = `${host}:${port} is in use by another program`;
  expect(await observeWithPids(null, null)).toMatchObject({
    state: "down",
    foreignListener: "another program",
    reason,
    pid: null,
  });
});

it("reports the lease holder while waiting for the lease", async () => {
  const lines: string[] = [];
  const runtime = createFakeRuntime({
    store: createMemoryStore(),
    stateDirectory: {
      getUnmigratedFormat: () => null,
      acquireLease: async (name, _, wait) => {
        wait?.onWait?.("the supervisor (in progress: restart of redis-slave-2)");
        return createFakeLease();
      },
    },
  });
  const { topology } = createClusterBuilder().master("redis-master").sentinels(1);
  const ctx = createContext(topology, runtime, NO_SECRETS, (line) => lines.push(line));
  expect(await withLease(ctx, "up", "change", async ({ token }) => token)).toBe(1);
  expect(lines).toEqual(["waiting for the supervisor (in progress: restart of redis-slave-2) ..."]);
});
