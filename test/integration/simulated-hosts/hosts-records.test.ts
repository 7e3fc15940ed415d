import { afterEach, beforeEach, expect, it } from "vitest";
import type { Snapshot } from "../../../src/cluster/snapshot.ts";
import { withNodeConnection } from "../../../src/engine/context.ts";
import { observeCluster } from "../../../src/engine/observe-cluster.ts";
import type { BackupManifest } from "../../../src/data/catalog/backup-manifest.ts";
import type { RedisConnection } from "../../../src/redis/connection.ts";
import { FAILOVER_PAUSE_RECORD, SWITCHOVER_SCHEDULE_RECORD } from "../../../src/state/state-records.ts";
import { LoopbackHosts } from "../../support/hosts/loopback-hosts.ts";
import { asScheduledJob } from "../../support/recovery/scheduled-job.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let hosts: LoopbackHosts;

beforeEach(async () => {
  hosts = await LoopbackHosts.create("sentinel: { downAfter: 2m, failoverTimeout: 2m }\n");
  await runOn("a", "up");
  const write = async (redis: RedisConnection) => {
    await redis.call("SET", "order", "1");
    await redis.call("WAIT", 2, 10_000);
  };
  await withNodeConnection(hosts.openContext("a"), "redis-a", write, 20_000);
});
afterEach(() => hosts.destroy());

/** Runs a command that must succeed, and returns its stdout. */
async function runOn(host: string, ...args: string[]): Promise<string> {
  const { code, out, err } = await hosts.run(host, ...args);
  expect(code, `vedette ${args.join(" ")} on ${host}:\n${out}${err}`).toBe(0);
  return out;
}

function waitUntil<T>(description: string, check: () => Promise<T | false | null>): Promise<T> {
  return waitFor(description, check, { timeoutMs: 60_000, intervalMs: 500 });
}

const observeNode = async (host: string): Promise<Snapshot["nodes"][number] | undefined> =>
  (await observeCluster(hosts.openContext(host))).nodes.find(({ node }) => node === `redis-${host}`);

it("shows the status and the history, and takes a backup, on a surviving replica whose link is down", async () => {
  const earlier = JSON.parse(await asScheduledJob(() => runOn("a", "backup", "--json"))) as BackupManifest;
  await runOn("a", "backup");
  await Promise.all([hosts.kill("a"), hosts.kill("b")]);
  await waitUntil("the link of redis-c is down", async () => (await observeNode("c"))?.link === "down");

  const status = JSON.parse((await hosts.run("c", "status", "--json")).out) as Pick<Snapshot, "nodes">;
  expect(status.nodes).toContainEqual(
    expect.objectContaining({ node: "redis-c", state: "up", link: "down" }),
  );
  expect(await runOn("c", "history")).toContain(earlier.id);
  const output = await runOn("c", "backup");
  expect(output).toMatch(/1 key.*from redis-c \(replica\).*verified: .*other nodes may have later writes/s);
  const list = await runOn("c", "backup", "list");
  expect(list).toMatch(/dump-\S+-c .* redis-c +verified, isolated source/);
  expect(list).toContain(earlier.id);
  expect((await hosts.run("c", "backup", "prune", "--apply", "--yes")).err).toContain("may have been pinned");
});

it("takes a backup on a surviving master that the Sentinels cannot confirm", async () => {
  await Promise.all([hosts.kill("b"), hosts.kill("c")]);
  const { source, verified, expected } = JSON.parse(await runOn("a", "backup", "--json")) as BackupManifest;
  expect(source).toMatchObject({ node: "redis-a", role: "master", isIsolated: true });
  expect([verified?.ok, expected.keys]).toEqual([true, { db0: 1 }]);
});

it("lets the supervisor drop a scheduled switchover and end a pause, which every host then shows", async () => {
  const { store } = hosts.openContext("c").runtime;
  await runOn("b", "switchover", "--at", new Date(Date.now() + 3_600_000).toISOString(), "--yes");
  const lease = await store.acquireLease("test", "change");
  await store.update(SWITCHOVER_SCHEDULE_RECORD, (schedule) => ({
    ...schedule!,
    at: { time: 1, utcOffsetMinutes: 0 },
  }));
  await lease.release();
  await waitUntil(
    "the switchover is dropped",
    async () => (await store.read(SWITCHOVER_SCHEDULE_RECORD))?.state === "dropped",
  );
  await runOn("b", "switchover", "--cancel");
  expect(await store.read(SWITCHOVER_SCHEDULE_RECORD)).toBeNull();

  await runOn("b", "pause", "--for", "10s");
  await waitUntil("the pause ends", async () => (await store.read(FAILOVER_PAUSE_RECORD)) === null);
  expect((await store.readHistory()).map(({ kind }) => kind)).toEqual(
    expect.arrayContaining(["switchover-scheduled", "switchover-dropped", "pause", "resume"]),
  );
});
