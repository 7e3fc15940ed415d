import { expect, it } from "vitest";
import { FakeRedis } from "../../test/kit/fake-redis.ts";
import { seedCluster } from "../../test/kit/cluster.ts";
import { memoryStore } from "../../test/kit/memory-store.ts";
import type { Context } from "../operations/context.ts";
import { OPEN } from "../redis/access.ts";
import { APPLICATION_OVERLOAD, KEPT_OUT } from "../runtimes/notes.ts";
import { NodeGate } from "./node-gate.ts";
import { OverloadRecorder } from "./overload-recorder.ts";

const { topology: seed, snapshot: well } = seedCluster();
const silent = {
  ...well,
  nodes: well.nodes.map((node) => ({ ...node, state: "unreachable" as const, role: null })),
};
const fenced = { ...well, nodes: well.nodes.map((node) => ({ ...node, fenced: true })) };

/** A gate before one server, which plays every node; `asked` is what that is told. */
async function begin(restrictApplication = true) {
  const asked: string[] = [];
  const server = await FakeRedis.start((command, args) => {
    if (command.toUpperCase() === "ACL") asked.push(args.join(" "));
    return "OK";
  });
  const nodes = seed.redis.nodes.map((node) => ({ ...node, reach: server.address }));
  const topology = {
    ...seed,
    redis: { ...seed.redis, nodes },
    security: { ...seed.security, auth: "acl" },
    supervise: { restrictApplication },
  };
  const store = memoryStore();
  const clock = { monotonic: () => 0, now: () => 1 };
  const ctx = { topology, clock, access: OPEN, runtime: { store }, report: () => {} } as unknown as Context;
  return { gate: new NodeGate(ctx, new OverloadRecorder(ctx)), store, asked, end: () => server.stop() };
}

it("keeps the application out of nodes that had to be killed while nobody was master, until somebody takes writes", async () => {
  const { gate, store, asked, end } = await begin();
  await gate.killed(["redis-master"], silent);
  await gate.killed(["redis-slave-1"], silent);
  expect(await store.read(KEPT_OUT)).toEqual({ since: 1, nodes: ["redis-master", "redis-slave-1"] });
  expect(await store.history()).toHaveLength(1);
  await gate.looked(silent);
  await gate.looked(fenced);
  expect(asked).toEqual([]);
  await gate.looked(well);
  expect(asked).toEqual(["SETUSER app on", "SETUSER app on"]);
  expect(await store.read(KEPT_OUT)).toBeNull();
  await end();
});

it("leaves the application in where there is a master", async () => {
  const { gate, store, end } = await begin();
  await gate.killed(["redis-slave-1"], well);
  expect(await store.read(KEPT_OUT)).toBeNull();
  await end();
});

it("records the overload and does not block the application when restrictApplication is off", async () => {
  const { gate, store, end } = await begin(false);
  await gate.killed(["redis-master"], silent);
  expect(await store.read(KEPT_OUT)).toBeNull();
  expect(await store.read(APPLICATION_OVERLOAD)).toEqual([{ cause: "blocked-nodes", node: null, at: 1 }]);
  await end();
});

it("lifts an existing block after restrictApplication is turned off", async () => {
  const { gate, store, asked, end } = await begin(false);
  await store.write(KEPT_OUT, { since: 1, nodes: ["redis-master"] });
  await gate.looked(well);
  expect(asked).toEqual(["SETUSER app on"]);
  await end();
});
