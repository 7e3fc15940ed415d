import { expect, it } from "vitest";
import { FakeRedis } from "../../../test/support/fake-redis.ts";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { createMemoryStore } from "../../../test/support/memory-store.ts";
import type { Context } from "../../engine/context.ts";
import { NO_CREDENTIALS } from "../../redis/access.ts";
import { APPLICATION_OVERLOAD_RECORD, APP_USER_DATA_NODE_BLOCK_RECORD } from "../../state/state-records.ts";
import { DataNodeApplicationBlocker } from "./application-blocker.ts";
import { ApplicationOverloadRecorder } from "./overload-recorder.ts";

const { topology: defaults, snapshot: healthy } = buildDefaultCluster();
const unreachable = {
  ...healthy,
  nodes: healthy.nodes.map((node) => ({ ...node, state: "unreachable" as const, role: null })),
};
const fenced = { ...healthy, nodes: healthy.nodes.map((node) => ({ ...node, fenced: true })) };

/**
 * Creates a blocker with one fake server that acts as every node. `aclCommands` collects the ACL commands
 * that it receives.
 */
async function setUpBlocker(restrictApplication = true) {
  const aclCommands: string[] = [];
  const server = await FakeRedis.start((command, args) => {
    if (command.toUpperCase() === "ACL") aclCommands.push(args.join(" "));
    return "OK";
  });
  const nodes = defaults.redis.nodes.map((node) => ({ ...node, connectAddress: server.address }));
  const topology = {
    ...defaults,
    redis: { ...defaults.redis, nodes },
    security: { ...defaults.security, auth: "acl" },
    supervisor: { restrictApplication },
  };
  const store = createMemoryStore();
  const clock = { monotonic: () => 0, now: () => 1 };
  const ctx = {
    topology,
    clock,
    access: NO_CREDENTIALS,
    runtime: { store },
    report: () => {},
  } as unknown as Context;
  return {
    blocker: new DataNodeApplicationBlocker(ctx, new ApplicationOverloadRecorder(ctx)),
    store,
    aclCommands,
    stop: () => server.stop(),
  };
}

it("blocks the application on nodes killed while there was no master, until a master accepts writes", async () => {
  const { blocker, store, aclCommands, stop } = await setUpBlocker();
  await blocker.onNodesKilled(["redis-master"], unreachable);
  await blocker.onNodesKilled(["redis-slave-1"], unreachable);
  expect(await store.read(APP_USER_DATA_NODE_BLOCK_RECORD)).toEqual({
    since: 1,
    nodes: ["redis-master", "redis-slave-1"],
  });
  expect(await store.readHistory()).toHaveLength(1);
  await blocker.run(unreachable);
  await blocker.run(fenced);
  expect(aclCommands).toEqual([]);
  await blocker.run(healthy);
  expect(aclCommands).toEqual(["SETUSER app on", "SETUSER app on"]);
  expect(await store.read(APP_USER_DATA_NODE_BLOCK_RECORD)).toBeNull();
  await stop();
});

it("does not block the application if there is a master", async () => {
  const { blocker, store, stop } = await setUpBlocker();
  await blocker.onNodesKilled(["redis-slave-1"], healthy);
  expect(await store.read(APP_USER_DATA_NODE_BLOCK_RECORD)).toBeNull();
  await stop();
});

it("records the overload and does not block the application when restrictApplication is off", async () => {
  const { blocker, store, stop } = await setUpBlocker(false);
  await blocker.onNodesKilled(["redis-master"], unreachable);
  expect(await store.read(APP_USER_DATA_NODE_BLOCK_RECORD)).toBeNull();
  expect(await store.read(APPLICATION_OVERLOAD_RECORD)).toEqual([
    { cause: "blocked-nodes", node: null, at: 1 },
  ]);
  await stop();
});

it("lifts an existing block after restrictApplication is turned off", async () => {
  const { blocker, store, aclCommands, stop } = await setUpBlocker(false);
  await store.write(APP_USER_DATA_NODE_BLOCK_RECORD, { since: 1, nodes: ["redis-master"] });
  await blocker.run(healthy);
  expect(aclCommands).toEqual(["SETUSER app on"]);
  await stop();
});
