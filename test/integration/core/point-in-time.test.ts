import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { formatArchiveTime } from "../../../src/data/archive/format/archive-chain.ts";
import { AOF_ARCHIVE_POSITION_RECORD } from "../../../src/state/state-records.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const shared = useSharedCluster(() =>
  LiveCluster.createAndStart(
    `redis: { port: BASE, replicas: 1 }\n${ONE_SENTINEL_YAML}backup: { pointInTime: true, archiveInterval: 1s }\n`,
    { supervisor: true },
  ),
);

it("replaces a chain that has lost a segment, opens an incident, and restores a point in time after that segment", async () => {
  const cluster = shared();
  const run = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);
  const readRecord = () => cluster.runtime.store.read(AOF_ARCHIVE_POSITION_RECORD);
  const waitUntilArchived = (time: number) =>
    waitFor("the archive to advance", async () => ((await readRecord())?.restorableUntil ?? 0) >= time, {
      timeoutMs: 30_000,
      describeState: readRecord,
    });
  await cluster.waitForConvergence();
  await waitUntilArchived(1);
  await cluster.writeReplicated("key", "wanted");
  const time = Date.now();
  await waitUntilArchived(time + 1_000);
  await cluster.writeReplicated("key", "mistake");

  await cluster.runtime.supervisor.stop(5_000);
  const { chain } = (await readRecord())!;
  const { dir } = cluster.topology.backup;
  const segment = readdirSync(dir).find((name) => name.startsWith(`${chain}.000001.`))!;
  rmSync(join(dir, segment));
  await cluster.up({ supervisor: true });
  await waitFor("a new chain", async () => (await readRecord())?.chain !== chain, { timeoutMs: 30_000 });
  expect((await cluster.observe()).incidents).toMatchObject([
    { kind: "archive-damage", message: expect.stringContaining(`${segment} is missing`) },
  ]);
  const list = await run("backup", "list");
  expect(list.out).toContain(`${segment} is missing`);
  expect((await run("backup", "verify", "--all")).code).toBe(1);

  const restore = await run("restore", "--to-time", formatArchiveTime(time), "--yes");
  expect(restore.code, restore.err).toBe(0);
  expect(await cluster.call(await cluster.getMaster(), "GET", "key")).toBe("wanted");
});
