import { expect, it, onTestFinished } from "vitest";
import { readRedisCommandTable } from "../../../src/redis/command-table.ts";
import { installStandInModules } from "../../support/servers/stand-in-modules.ts";
import {
  callMaster,
  connectMaster,
  runAt,
  SourceSite,
  waitForSameData,
} from "../../support/recovery/two-sites.ts";
import { runInOwnSeconds } from "../../support/undo/undo-period.ts";
import { waitFor } from "../../support/wait-timeout.ts";

async function startSource() {
  const { yaml, moduleDir, remove } = installStandInModules();
  onTestFinished(remove);
  const options = { yaml, config: `, loadmodule: ${moduleDir}/redisearch.so`, replicas: 1 };
  return { site: await SourceSite.start(options), options };
}

it("keeps a standby following after an FT.CREATE on Redis 8", async () => {
  const { site, options } = await startSource();
  const standby = await site.startStandby(options);
  // The first chain may start before the replica has connected.
  const getChain = async () => (await site.listChains()).at(-1);
  await waitFor("a chain of the replica", async () => (await getChain())?.node === "redis-slave-1", {
    timeoutMs: 60_000,
  });
  const chain = await getChain();

  await callMaster(site.cluster, "FT.CREATE", "books");
  await callMaster(site.cluster, "SET", "after", "1");

  await waitForSameData(site.cluster, standby);
  for (const node of standby.listDataNodeIds())
    expect(await standby.call(node, "FT._LIST")).toEqual(["books"]);
  expect((await getChain())?.id).toBe(chain?.id);
}, 200_000);

it("undoes a write between two FT.CREATE commands on Redis 8", async () => {
  const { cluster } = (await startSource()).site;
  const master = await connectMaster(cluster);
  await master.call("HSET", "book:1", "title", "Sentinel");
  await master.call("FT.CREATE", "books");
  const period = await runInOwnSeconds(master, () => master.call("DEL", "book:1"));
  await master.call("FT.CREATE", "titles");

  await runAt(cluster, "restore", "--undo", period, "--keys", "*", "--yes");

  expect(await master.call("HGET", "book:1", "title")).toBe("Sentinel");
  expect(await master.call("FT._LIST")).toEqual(["titles"]);
  // A standby must still stop at an internal command that its version of the module lacks.
  const names = [...(await readRedisCommandTable(master)).keys()];
  expect(names.filter((name) => /createifnx|dictadd/.test(name)).toSorted()).toEqual([
    "_ft._createifnx",
    "ft._createifnx",
    "ft.dictadd",
  ]);
}, 200_000);
