import { afterAll, beforeAll, beforeEach, expect, it } from "vitest";
import { vedette, vedetteBeside } from "../kit/cli.ts";
import { inTheEnd, KubernetesCluster } from "../kit/kubernetes-cluster.ts";
import { makeClientPods, writingBeside } from "../kit/pod-writer.ts";

/** What an operator types from a laptop, for a cluster on the Kubernetes that kubectl reaches. */

const cluster = new KubernetesCluster();
const atMaster = (...command: string[]) => cluster.vedette("connect-master", "--", ...command);

beforeAll(async () => {
  await cluster.create();
  await cluster.vedette("up");
  await makeClientPods(cluster);
});
beforeEach(() => cluster.whole());
afterAll(() => cluster.destroy());

it("logs and the doctor answer, and what cannot be done there says so", async () => {
  expect(await cluster.vedette("logs", "redis-1")).toContain("MASTER <-> REPLICA sync");
  expect(JSON.parse(vedette(cluster.dir, "doctor", "--json").out)).toMatchObject({ cluster: "cache" });
  const drill = vedette(cluster.dir, "drill", "steward-loss", "--yes");
  expect(drill.out + drill.err).toContain("would end with it");
  for (const typed of [
    "up --force-master redis-1",
    "down --force",
    "restart --all-at-once",
    "console --port 0",
  ])
    expect(vedette(cluster.dir, ...typed.split(" ")), typed).toMatchObject({
      code: 2,
      err: expect.stringContaining("on Kubernetes; nothing was touched"),
    });
});

it("no node is restarted beside one that was stopped; the master is, without a lost write", async () => {
  const master = await cluster.master();
  expect(await cluster.vedette("restart", "--dry-run")).toContain(`before the turn of ${master}`);
  const replica = master === "redis-1" ? "redis-2" : "redis-1";
  await cluster.vedette("stop", replica);
  const refused = vedette(cluster.dir, "restart", "--yes");
  expect(refused).toMatchObject({ code: 1, err: expect.stringMatching(`${replica}.*nothing was touched`) });
  await cluster.vedette("start", replica);
  await cluster.whole();
  expect((await writingBeside(cluster, () => cluster.vedette("restart", master))).lost).toBe(0);
  expect(await cluster.master()).not.toBe(master);
});

it("with fewer nodes the master moves to one that stays, and the Sentinels forget the others", async () => {
  if ((await cluster.master()) !== "redis-3")
    await inTheEnd(() => cluster.vedette("switchover", "--to", "redis-3", "--yes"), 60_000);
  cluster.configure("redis: { replicas: 1 }\n");
  let said = "";
  const { lost } = await writingBeside(cluster, async () => {
    const up = await vedetteBeside(cluster.dir, "up");
    expect(up.code, (said = up.err)).toBe(0);
  });
  expect([lost, said]).toEqual([0, expect.stringMatching(/makes redis-[01] master, which stays/)]);
  expect(await cluster.vedette("status")).not.toContain("redis-3");
});

it("a backup takes the place of all data, which outlives down and up", async () => {
  await atMaster("SET", "kept", "before");
  await cluster.vedette("backup");
  await atMaster("SET", "kept", "after");
  await cluster.vedette("restore", "latest", "--yes");
  await cluster.vedette("restore", "--commit", "--yes");
  expect(JSON.parse(await cluster.vedette("down", "--json"))).toMatchObject({ state: "down" });
  await cluster.vedette("up");
  expect(await atMaster("GET", "kept")).toBe("before");
});
