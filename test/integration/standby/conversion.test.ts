import { expect, it } from "vitest";
import { runVedetteAsync } from "../../support/cli.ts";
import {
  callMaster,
  editConfig,
  runAt,
  SourceSite,
  waitForSameData,
} from "../../support/recovery/two-sites.ts";

it("replaces a cluster's data with a source's only with --replace-data, and says so in the plan", async () => {
  const site = await SourceSite.start();
  const other = await site.startStandby();
  await runAt(other, "promote", "--yes", "--force");
  await callMaster(other, "SET", "own", "1");
  await runAt(other, "backup", "archive");
  const production = site.cluster;
  editConfig(production, (yaml) => `${yaml}\nstandby: { of: ${other.topology.name} }\n`);

  for (const flags of [[], ["--yes"], ["--yes", "--accept", "eviction,durability"]])
    expect(await runVedetteAsync(production.dir, "up", ...flags)).toMatchObject({
      code: 2,
      err: expect.stringMatching(/its data will be replaced[^]*up --replace-data --yes/),
    });
  expect(await runAt(production, "up", "--dry-run")).toContain("its data will be replaced");
  expect(await callMaster(production, "INCR", "still-writable")).toBe(1);

  await runAt(production, "up", "--replace-data", "--yes");
  await waitForSameData(other, production);
}, 200_000);
