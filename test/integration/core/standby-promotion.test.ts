import { expect, it } from "vitest";
import { ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import {
  callMaster,
  readDigest,
  runAt,
  SourceSite,
  waitForSameData,
} from "../../support/recovery/two-sites.ts";
import { runVedetteAsync } from "../../support/cli.ts";

// The `standby` area has the failures, the interruptions and the move back.

const SMALL_SITE = { replicas: 1, yaml: ONE_SENTINEL_YAML };

it("follows another cluster's archive, and accepts writes with all of its data after a promotion", async () => {
  const site = await SourceSite.start(SMALL_SITE);
  await callMaster(site.cluster, "HSET", "before", "field", "1");
  const standby = await site.startStandby(SMALL_SITE);
  await waitForSameData(site.cluster, standby);
  const { code, err } = await runVedetteAsync(standby.dir, "backup", "verify", "--all");
  const advice = /vedette (backup verify --all --from-cluster [\w-]+)/.exec(err)?.[1] ?? "";
  expect([code, advice], err).toEqual([1, expect.stringContaining(site.cluster.topology.name)]);
  expect(await runAt(standby, ...advice.split(" "))).toContain("every file matches its checksum");
  await callMaster(site.cluster, "INCR", "last");
  const expected = await readDigest(site.cluster, await site.cluster.getMaster());
  await runAt(site.cluster, "down");

  await runAt(standby, "promote", "--yes");
  for (const node of standby.listDataNodeIds()) expect(await readDigest(standby, node)).toBe(expected);
  expect(await callMaster(standby, "INCR", "last")).toBe(2);
});
