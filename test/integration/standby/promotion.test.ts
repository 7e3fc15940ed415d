import { once } from "node:events";
import { expect, it } from "vitest";
import type { PromotionResult } from "../../../src/features/standby/promote.ts";
import { STANDBY_RECORD } from "../../../src/state/standby-records.ts";
import { removeTree } from "../../../src/state/state-files.ts";
import { runVedetteAsync, spawnVedette } from "../../support/cli.ts";
import type { LiveCluster } from "../../support/live-cluster.ts";
import {
  callMaster,
  connectMaster,
  editConfig,
  readDigest,
  runAt,
  SourceSite,
  waitForProgress,
  waitForSameData,
} from "../../support/recovery/two-sites.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const promote = async (standby: LiveCluster, ...flags: string[]): Promise<PromotionResult> =>
  JSON.parse(await runAt(standby, "promote", "--yes", "--json", ...flags));

/** Stops a site as a power cut does. */
async function loseSite(site: LiveCluster): Promise<void> {
  await site.runtime.supervisor.kill();
  await site.killAll();
}

/** Increments a key until a write fails, and returns the last acknowledged value. */
async function countUntilStopped(cluster: LiveCluster): Promise<{ last: Promise<number> }> {
  const redis = await connectMaster(cluster);
  const count = async () => {
    for (let last = 0; ;) {
      const value = await redis.call("INCR", "n").catch(() => null);
      if (value === null) return last;
      last = Number(value);
    }
  };
  return { last: count() };
}

it("loses no write in a planned move and the move back, and keeps the old site's data as a safety copy", async () => {
  const site = await SourceSite.start();
  const [first, second] = [site.cluster, await site.startStandby({ yaml: "durability: fenced" })];
  const refused = await runVedetteAsync(second.dir, "promote", "--yes");
  expect([refused.code, refused.err]).toEqual([1, expect.stringContaining("is still archiving")]);

  const outbound = await countUntilStopped(first);
  await runAt(first, "down");
  await runAt(second, "promote", "--dry-run", "--yes");
  expect((await second.observe()).standby?.phase).toBe("following");
  const { master } = await promote(second);
  expect(await second.call(master, "GET", "n")).toBe(String(await outbound.last));
  expect((await second.observe()).nodes.find(({ node }) => node === master)?.fullResyncs).toBe(2);

  expect(await runVedetteAsync(second.dir, "up")).toMatchObject({
    code: 0,
    err: expect.stringContaining("ignores standby.of"),
  });
  await runAt(second, "down");
  await runAt(second, "up");
  await runAt(second, "backup", "archive");
  await runAt(second, "health", "--wait", "30s");
  editConfig(first, (yaml) => `${yaml}\nstandby: { of: ${second.topology.name} }\n`);
  const unconfirmed = await runVedetteAsync(first.dir, "up");
  expect([unconfirmed.code, unconfirmed.err]).toEqual([2, expect.stringContaining("--yes")]);
  await runAt(first, "up", "--replace-data", "--yes");
  const copies = async () => JSON.parse(await runAt(first, "backup", "list", "--json")).safetyCopies;
  await waitFor("a safety copy on each node", async () => (await copies()).length === 3, {
    timeoutMs: 30_000,
  });
  expect(await runAt(first, "backup", "list")).toContain("restore COPY --inspect");
  const [{ id }] = await copies();
  expect((await runVedetteAsync(first.dir, "restore", id, "--keys", "*")).err).toContain(
    "restore COPY --inspect",
  );
  expect((await runAt(first, "restore", id, "--inspect", "--", "GET", "n")).trim()).toBe(
    String(await outbound.last),
  );

  const inbound = await countUntilStopped(second);
  await runAt(second, "down");
  await promote(first);
  expect(await callMaster(first, "GET", "n")).toBe(String(await inbound.last));
  await runAt(first, "health", "--wait", "30s");

  // The second site's file still names the first one.
  await runAt(first, "backup", "archive");
  expect((await runVedetteAsync(second.dir, "up", "--yes")).err).toContain("up --replace-data");
  await callMaster(first, "INCR", "n");
  await runAt(second, "up", "--replace-data", "--yes");
  await waitForSameData(first, second);
}, 400_000);

it.each(["detaching", "starting", "promoted"])(
  "completes a promotion that was killed in the phase %s, together with all processes",
  async (phase) => {
    const site = await SourceSite.start();
    await callMaster(site.cluster, "MSET", "a", "1", "b", "2");
    const standby = await site.startStandby();
    await waitForSameData(site.cluster, standby);
    const expected = await readDigest(site.cluster, await site.cluster.getMaster());
    await runAt(site.cluster, "down");

    const command = spawnVedette(standby.dir, "promote", "--yes");
    const hasReachedPhase = async () => {
      const record = await standby.runtime.store.read(STANDBY_RECORD);
      return record?.phase === phase && record.promotion !== undefined;
    };
    await waitFor(`the phase ${phase}`, hasReachedPhase, { timeoutMs: 60_000, intervalMs: 1 });
    command.kill("SIGKILL");
    await once(command, "exit");
    await loseSite(standby);

    await promote(standby);
    await runAt(standby, "up");
    for (const node of standby.listDataNodeIds()) expect(await readDigest(standby, node)).toBe(expected);
    expect(await callMaster(standby, "SET", "c", "3")).toBe("OK");
  },
  180_000,
);

it("completes a promotion whose master has restarted as a node of the standby before the Sentinels started", async () => {
  const site = await SourceSite.start();
  await callMaster(site.cluster, "SET", "a", "1");
  const standby = await site.startStandby();
  await runAt(site.cluster, "down");
  await waitForProgress(standby, "the final archive", (each) => each.archive!.isFinal && each.isCaughtUp);
  // After a restart in this phase, all nodes are parked.
  await standby.runtime.store.update(STANDBY_RECORD, (record) => ({
    ...record!,
    phase: "starting" as const,
    promotion: { node: "redis-master", epoch: 1, completeUntil: null, lastWriteAt: null },
  }));
  for (const node of standby.listDataNodeIds()) await standby.call(node, "REPLICAOF", "127.0.0.1", "0");

  expect((await promote(standby)).master).toBe("redis-master");
  expect(await callMaster(standby, "INCR", "a")).toBe(2);
}, 180_000);

it("attaches the replicas of another node when it completes a promotion", async () => {
  const site = await SourceSite.start();
  await callMaster(site.cluster, "SET", "a", "1");
  const standby = await site.startStandby();
  await waitForSameData(site.cluster, standby);
  await runAt(site.cluster, "down");
  const { fedNode } = await waitForProgress(
    standby,
    "the end",
    (each) => each.archive!.isFinal && each.isCaughtUp,
  );
  const [node, other] = standby.listDataNodeIds().filter((id) => id !== fedNode);
  await standby.runtime.supervisor.stop(5_000);
  await standby.runtime.store.update(STANDBY_RECORD, (record) => ({
    ...record!,
    phase: "starting" as const,
    promotion: { node: node!, epoch: 1, completeUntil: null, lastWriteAt: null },
  }));
  await standby.call(node!, "REPLICAOF", "NO", "ONE");
  await standby.call(node!, "CONFIG", "REWRITE");
  await standby.call(node!, "INCR", "a");
  const readPid = async () => (await standby.observe()).nodes.find((each) => each.node === other)?.pid;
  const pid = await readPid();

  expect((await promote(standby)).master).toBe(node);
  standby.disconnect();
  expect(await readPid()).not.toBe(pid);
  for (const id of standby.listDataNodeIds()) expect(await standby.call(id, "GET", "a")).toBe("2");
}, 180_000);

it("promotes with --force only, if the store is lost together with the source", async () => {
  const site = await SourceSite.start();
  const standby = await site.startStandby();
  await callMaster(site.cluster, "SET", "a", "1");
  await waitForSameData(site.cluster, standby);
  await loseSite(site.cluster);
  await removeTree(site.store);
  const { completeUntil } = await waitForProgress(standby, "the problem", ({ problem }) => problem !== null);

  const refused = await runVedetteAsync(standby.dir, "promote", "--yes");
  expect([refused.code, refused.err]).toEqual([1, expect.stringContaining("it is unknown whether")]);
  const result = await promote(standby, "--force");
  expect(Date.parse(result.completeUntil ?? "")).toBe(completeUntil);
  expect(await callMaster(standby, "GET", "a")).toBe("1");
}, 180_000);
