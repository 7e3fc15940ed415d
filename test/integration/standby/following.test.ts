import { execFileSync } from "node:child_process";
import { expect, it } from "vitest";
import { DAY_MS } from "../../../src/base/units.ts";
import { withArchiveLock } from "../../../src/data/archive/write/archive-run.ts";
import { writeAofChainManifest } from "../../../src/data/archive/format/chain-store.ts";
import { openBackupStore } from "../../../src/data/store/open-store.ts";
import { readAllTypes, writeAllTypes } from "../../support/recovery/all-types.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import type { LiveCluster } from "../../support/live-cluster.ts";
import {
  callMaster,
  connectMaster,
  countReloads,
  runAt,
  SourceSite,
  waitForProgress,
  waitForSameData,
} from "../../support/recovery/two-sites.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let round = 0;

/** Writes what goes wrong if it is applied twice, to another database, or by a client after its TTL. */
async function writeRound(source: LiveCluster): Promise<void> {
  const redis = await connectMaster(source);
  round += 1;
  await redis.callPipelined([
    ["SET", "short", "x", "PX", 100],
    ["APPEND", "short", "y"],
    ["PERSIST", "short"],
    ["EVAL", "redis.call('INCR', KEYS[1]); redis.call('RPUSH', KEYS[2], ARGV[1])", 2, "n", "list", round],
    ["SELECT", 3],
    ["MULTI"],
    ["INCR", "n"],
    ["SET", `large:${round}`, "#TS:1\r\n".repeat(100_000)],
    ["EXEC"],
    ["WAIT", 2, 5_000],
  ]);
}

const getFedNode = async (standby: LiveCluster) =>
  (await waitForProgress(standby, "a fed node", ({ isCaughtUp }) => isCaughtUp)).fedNode ?? "";

it("serves the source's data on every node, rejects writes, and refuses commands that need a master", async () => {
  const site = await SourceSite.start();
  const source = site.cluster;
  await writeAllTypes(await connectMaster(source), "one", "base:");
  const standby = await site.startStandby();
  await writeAllTypes(await connectMaster(source), "two");
  const library =
    "#!lua name=lib\nredis.register_function{function_name='f', callback=function() return 7 end, flags={'no-writes'}}";
  await callMaster(source, "FUNCTION", "LOAD", library);
  await writeRound(source);
  await waitForSameData(source, standby);

  const expected = await readAllTypes(await connectMaster(source));
  for (const node of standby.listDataNodeIds()) {
    const client = {
      call: (command: string, ...args: unknown[]) => standby.call(node, command, ...(args as string[])),
    };
    expect(await readAllTypes(client)).toEqual(expected);
    expect(await standby.call(node, "FCALL_RO", "f", "0")).toBe(7);
    await expect(standby.call(node, "SET", "k", "v")).rejects.toThrow(/READONLY/);
  }
  const status = JSON.parse(await runAt(standby, "status", "--json"));
  expect(status.findings).toEqual([]);
  for (const command of [
    ["backup"],
    ["backup", "prune"],
    ["switchover"],
    ["restore", "latest"],
    ["flush-all"],
  ]) {
    const { code, err } = await runVedetteAsync(standby.dir, ...command, "--yes");
    expect([code, err]).toEqual([1, expect.stringContaining("is a standby of")]);
  }
  const origin = await standby.runtime.stateDirectory.getOrigin();
  expect(execFileSync("grep", ["-rl", "", site.store], { encoding: "utf8" })).not.toContain(
    origin?.id.slice(0, 8),
  );
}, 120_000);

it("continues without a reload after a rollover of the chain, and restarts of its feeder, its fed node and itself", async () => {
  const site = await SourceSite.start();
  const source = site.cluster;
  const standby = await site.startStandby();
  const faults = [
    async () => {
      const pid = execFileSync("pgrep", ["-f", `${standby.dir}.*feed-standby`], { encoding: "utf8" });
      process.kill(Number(pid), "SIGKILL");
    },
    async () => standby.runtime.control.injectFault(await getFedNode(standby), "kill"),
    async () => {
      // A chain gets a successor after a day.
      const [chain] = await site.listChains();
      const store = await openBackupStore(source.ctx, null, source.dir);
      await withArchiveLock(source.ctx, new AbortController().signal, async () =>
        writeAofChainManifest(store, { ...(await site.listChains())[0]!, from: chain!.from - DAY_MS }),
      );
      await waitFor("the next chain", async () => (await site.listChains()).length === 2, {
        timeoutMs: 30_000,
      });
    },
    async () => {
      await runAt(standby, "down");
      await writeRound(source);
      await runAt(standby, "up");
    },
  ];
  for (const fault of faults) {
    await writeRound(source);
    await waitForSameData(source, standby);
    await fault();
    await writeRound(source);
    await waitForSameData(source, standby);
  }
  expect(countReloads(standby)).toBe(1);
}, 240_000);

it("keeps a complete copy while it follows a failover, a restart and a restore of the source, and a crash of all its nodes", async () => {
  const site = await SourceSite.start();
  const source = site.cluster;
  await writeRound(source);
  await runAt(source, "backup");
  const standby = await site.startStandby();
  const faults = [
    async () => runAt(source, "switchover", "--to", (await site.listChains()).at(-1)?.node ?? "", "--yes"),
    () => runAt(source, "restart", "--all-at-once", "--yes"),
    () => runAt(source, "restore", "latest", "--yes"),
  ];
  for (const fault of faults) {
    await waitForSameData(source, standby);
    const state = { isDone: false, emptyMoments: 0 };
    const watching = waitFor(
      "the fault to end",
      async () => {
        const replies = standby.listDataNodeIds().map((id) => standby.call(id, "EXISTS", "n").catch(() => 0));
        if (!(await Promise.all(replies)).includes(1)) state.emptyMoments += 1;
        return state.isDone;
      },
      { timeoutMs: 120_000, intervalMs: 20 },
    );
    await fault();
    await writeRound(source);
    await waitForSameData(source, standby);
    state.isDone = true;
    await watching;
    expect(state.emptyMoments).toBe(0);
  }
  await standby.kill(...standby.listDataNodeIds());
  await writeRound(source);
  await waitForSameData(source, standby);
  expect((await standby.observe()).nodes.map(({ role }) => role)).toEqual(["replica", "replica", "replica"]);
  expect((await standby.observe()).safetyCopies ?? []).toEqual([]);
}, 400_000);
