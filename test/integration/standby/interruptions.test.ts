import { execFileSync, spawnSync } from "node:child_process";
import { renameSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { readChainIndex, listChainFiles } from "../../../src/data/archive/format/chain-store.ts";
import { OVERLAP_MS } from "../../../src/data/archive/write/release-policy.ts";
import { openBackupStore } from "../../../src/data/store/open-store.ts";
import type { PromotionResult } from "../../../src/features/standby/promote.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import type { LiveCluster } from "../../support/live-cluster.ts";
import {
  callMaster,
  runAt,
  SourceSite,
  waitForProgress,
  waitForSameData,
} from "../../support/recovery/two-sites.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const promote = async (standby: LiveCluster, ...flags: string[]): Promise<PromotionResult> =>
  JSON.parse(await runAt(standby, "promote", "--yes", "--json", ...flags));

/** Takes the first segment of the latest chain out of the store. Returns a function that puts it back. */
async function hideFirstSegment(site: SourceSite): Promise<() => void> {
  const chain = (await site.listChains()).at(-1)!;
  const store = await openBackupStore(site.cluster.ctx, null, site.cluster.dir);
  const { segments } = await readChainIndex(store, chain, await listChainFiles(store, chain.id));
  const [path, hidden] = [join(site.store, segments[0]!.file), join(site.cluster.dir, "segment")];
  execFileSync("mv", [path, hidden]);
  return () => void execFileSync("mv", [hidden, path]);
}

async function startNextChain(site: SourceSite): Promise<void> {
  const { id } = (await site.listChains()).at(-1)!;
  await runAt(site.cluster, "restart", "--all-at-once", "--yes");
  await waitFor("the next chain", async () => (await site.listChains()).at(-1)?.id !== id, {
    timeoutMs: 60_000,
  });
}

it("follows a new chain that begins while it catches up after a crash of all its nodes", async () => {
  const site = await SourceSite.start();
  const standby = await site.startStandby();
  await callMaster(site.cluster, "SET", "a", "1");
  await waitForSameData(site.cluster, standby);
  await hideFirstSegment(site);
  await standby.kill(...standby.listDataNodeIds());
  await waitForProgress(standby, "the missing segment", ({ problem }) => problem?.kind === "damage");
  await startNextChain(site);
  await callMaster(site.cluster, "SET", "b", "1");
  await waitForSameData(site.cluster, standby);
});

it("does not count the writes during an AOF rewrite as part of the base file", async () => {
  const site = await SourceSite.start();
  const source = site.cluster;
  const callAll = (command: string, ...args: string[]) =>
    Promise.all(source.listDataNodeIds().map((id) => source.call(id, command, ...args)));
  await source.writeReplicated("slow", "1");
  // A rewrite of several GB takes as long.
  await callAll("CONFIG", "SET", "rdb-key-save-delay", "5000000");
  await callAll("BGREWRITEAOF");
  await source.writeReplicated("during", "1");
  const writtenAt = Date.now();
  const isDone = async () =>
    !(await callAll("INFO", "persistence")).join().includes("aof_rewrite_in_progress:1");
  await waitFor("the rewrites", isDone, { timeoutMs: 30_000 });
  await callAll("CONFIG", "SET", "rdb-key-save-delay", "0");
  const usableAt = Date.now() + OVERLAP_MS + 1_000;
  const isArchived = async () => (await site.listChains()).some(({ until }) => until > usableAt);
  await waitFor("the archive to pass the new base", isArchived, { timeoutMs: 90_000 });
  await source.runtime.supervisor.stop(5_000);
  const { id } = (await site.listChains()).at(-1)!;
  const path = join(site.store, `${id}.json`);
  renameSync(path, `${path}.away`);
  await runAt(source, "backup", "archive");
  await hideFirstSegment(site);
  await source.killAll();

  const standby = await site.createStandby();
  expect((await runVedetteAsync(standby.dir, "up")).code).toBe(1);
  const { master, completeUntil } = await promote(standby, "--force");
  expect(await standby.call(master, "MGET", "slow", "during")).toEqual(["1", null]);
  expect(Date.parse(completeUntil ?? "")).toBeLessThanOrEqual(writtenAt);
});

it("keeps the newer data of crashed nodes as safety copies when it is promoted in the middle of a reload", async () => {
  const site = await SourceSite.start();
  const standby = await site.startStandby();
  await callMaster(site.cluster, "SET", "a", "1");
  await waitForSameData(site.cluster, standby);
  await runAt(site.cluster, "down");
  await hideFirstSegment(site);
  await standby.kill(...standby.listDataNodeIds());
  await waitForProgress(standby, "the missing segment", ({ problem }) => problem?.kind === "damage");
  await promote(standby, "--force");
  expect(JSON.parse(await runAt(standby, "backup", "list", "--json")).safetyCopies).toHaveLength(2);
});

it("can be promoted while its feeder hangs", async () => {
  const site = await SourceSite.start();
  const standby = await site.startStandby();
  await callMaster(site.cluster, "SET", "a", "1");
  await runAt(site.cluster, "down");
  const pid = Number(execFileSync("pgrep", ["-f", `${standby.dir}.*feed-standby`], { encoding: "utf8" }));
  process.kill(pid, "SIGSTOP");
  onTestFinished(() => void spawnSync("kill", ["-CONT", String(pid)]));
  const { master } = await promote(standby, "--force");
  expect(await standby.call(master, "GET", "a")).toBe("1");
}, 300_000);

it("is promoted by one of two commands at once, while one node loads its data and another hangs", async () => {
  const site = await SourceSite.start();
  await callMaster(
    site.cluster,
    "EVAL",
    "for i = 1, 3000 do redis.call('SET', 'k' .. i, string.rep(i, 50)) end",
    "0",
  );
  const standby = await site.startStandby();
  await waitForSameData(site.cluster, standby);
  await runAt(site.cluster, "down");
  const { fedNode } = await waitForProgress(
    standby,
    "the end",
    ({ isCaughtUp, archive }) => isCaughtUp && archive?.isFinal === true,
  );
  const [one, two] = standby.listDataNodeIds().filter((id) => id !== fedNode);
  await standby.call(
    one!,
    "CONFIG",
    "SET",
    "key-load-delay",
    "15000",
    "loading-process-events-interval-bytes",
    "1024",
  );
  void standby.call(one!, "DEBUG", "RELOAD").catch(() => {});
  const pid = (await standby.observe()).nodes.find(({ node }) => node === two)!.pid!;
  process.kill(pid, "SIGSTOP");
  const results = await Promise.all([1, 2].map(() => runVedetteAsync(standby.dir, "promote", "--yes")));
  process.kill(pid, "SIGCONT");
  expect(
    results.map(({ code }) => code),
    JSON.stringify(results),
  ).toContain(0);
  await standby.waitForConvergence();
  expect(await callMaster(standby, "DBSIZE")).toBe(3_000);
});
