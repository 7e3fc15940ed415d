import { expect, it, onTestFinished } from "vitest";
import { seedCluster } from "../../test/kit/cluster.ts";
import { FakeRedis } from "../../test/kit/fake-redis.ts";
import { memoryStore } from "../../test/kit/memory-store.ts";
import type { Context } from "../operations/context.ts";
import { OPEN } from "../redis/access.ts";
import { ConnectionPool } from "../redis/pool.ts";
import { APPLICATION_OVERLOAD, SCRIPTS_REFUSED } from "../runtimes/notes.ts";
import { dial } from "../topology/model.ts";
import { EndlessScripts } from "./endless-scripts.ts";
import { OverloadRecorder } from "./overload-recorder.ts";

const { topology: seed, snapshot: well } = seedCluster();
const silent = { nodes: well.nodes.map((node) => ({ ...node, state: "unreachable" as const })) };

/** A steward that has seen all nodes well, each of which has ended a script since. One server plays them all. */
async function begin(restrictApplication = true) {
  let [kills, now] = [0, 0];
  const server = await FakeRedis.start((command) =>
    command === "INFO" ? `cmdstat_script|kill:calls=${kills},usec=1,failed_calls=0\r\n` : "OK",
  );
  const pool = new ConnectionPool();
  onTestFinished(() => (pool.close(), server.stop()));
  const nodes = seed.redis.nodes.map((node) => ({ ...node, reach: server.address }));
  const topology = {
    ...seed,
    redis: { ...seed.redis, nodes },
    security: { ...seed.security, auth: "acl" },
    supervise: { restrictApplication },
  };
  const store = memoryStore();
  const clock = { monotonic: () => now, now: () => 1 };
  const ctx = { topology, clock, access: OPEN, runtime: { store }, report: () => {} } as unknown as Context;
  const scripts = new EndlessScripts(ctx, pool, new OverloadRecorder(ctx));
  await scripts.looked(well);
  kills = 1;
  const isKept = async () => (await pool.get({ ...dial(nodes[0]!), ...OPEN, deadlineMs: 5_000 })).reused;
  return {
    scripts,
    store,
    isKept,
    refused: () => store.read(SCRIPTS_REFUSED),
    pass: (ms: number) => (now += ms),
  };
}

it("counts the scripts that were ended as soon as nodes answer again", async () => {
  const { scripts, refused } = await begin();
  await scripts.looked(silent);
  await scripts.looked(well);
  expect(await refused()).not.toBeNull();
});

it("counts those that came and went between two looks, without asking at every look", async () => {
  const { scripts, refused, pass } = await begin();
  await scripts.looked(well);
  expect(await refused()).toBeNull();
  pass(10_000);
  await scripts.looked(well);
  expect(await refused()).not.toBeNull();
});

it("counts over the connections of the steward's looks, which a full node would not give anew", async () => {
  const { scripts, isKept, pass } = await begin();
  pass(10_000);
  await scripts.looked(well);
  expect(await isKept()).toBe(true);
});

it("records the overload and keeps the scripting permission when restrictApplication is off", async () => {
  const { scripts, store, refused } = await begin(false);
  await scripts.looked(silent);
  await scripts.looked(well);
  expect(await refused()).toBeNull();
  expect(await store.read(APPLICATION_OVERLOAD)).toEqual([{ cause: "endless-scripts", node: null, at: 1 }]);
});
