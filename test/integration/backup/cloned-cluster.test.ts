import { cpSync, globSync, mkdtempSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { WRITER_STAMP_RECORD } from "../../../src/state/writer-record.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML, reserveTestPorts } from "../../support/live-cluster.ts";
import { callMaster, runAt, SourceSite } from "../../support/recovery/two-sites.ts";

const SMALL_SITE = { replicas: 1, yaml: ONE_SENTINEL_YAML };

const getId = async ({ runtime }: LiveCluster) => (await runtime.stateDirectory.getOrigin())?.id;

/**
 * Copies a cluster's directory as onto another machine, from which the original cannot be seen. Only the ports differ.
 *
 * @param keepsInodes true for a clone of the whole disk
 */
async function clone(original: LiveCluster, keepsInodes: boolean): Promise<LiveCluster> {
  const dir = mkdtempSync(`${original.dir}-clone-`);
  const isStable = (path: string) => !/\.(?:pid|sock|tmp)$|\/(?:locks|held)\b|temp-/.test(path);
  cpSync(original.dir, dir, { recursive: true, filter: isStable });
  const [from, to] = [original.topology.redis.nodes[0].port, await reserveTestPorts(10)];
  const file = join(dir, "vedette.yaml");
  const yaml = readFileSync(file, "utf8");
  writeFileSync(
    file,
    yaml.replace(`port: ${from}`, `port: ${to}`).replace(`port: ${from + 5}`, `port: ${to + 5}`),
  );
  const root = join(dir, ".vedette", original.topology.name);
  for (const conf of globSync(`${root}/**/*.conf*`))
    writeFileSync(conf, readFileSync(conf, "utf8").replaceAll(original.dir, dir));
  const marker = JSON.parse(readFileSync(join(root, "cluster.json"), "utf8"));
  const { ino, birthtimeMs } = statSync(root);
  const inode = keepsInodes ? [ino, birthtimeMs] : marker.inode;
  writeFileSync(join(root, "cluster.json"), JSON.stringify({ ...marker, root, inode }));
  const copy = LiveCluster.open(dir);
  onTestFinished(() => copy.destroy());
  return copy;
}

/** Writes to both clusters, the copy last, and expects that `latest` in the original selects its own data. */
async function expectSeparateHistories(original: LiveCluster, copy: LiveCluster): Promise<void> {
  expect(await getId(copy)).not.toBe(await getId(original));
  for (const [cluster, value] of [
    [original, "original"],
    [copy, "copy"],
  ] as const) {
    await callMaster(cluster, "SET", "writer", value);
    await runAt(cluster, "backup");
    await runAt(cluster, "backup", "archive");
  }
  for (const source of [["latest"], ["--to-time", "latest"]])
    expect(await runAt(original, "restore", ...source, "--inspect", "--", "GET", "writer")).toBe(
      "original\n",
    );
}

it("gives a copy of a running cluster's files its own ID", async () => {
  const { cluster: original } = await SourceSite.start(SMALL_SITE);
  const id = await getId(original);
  const copy = await clone(original, false);
  await runAt(copy, "up");
  expect(await getId(original)).toBe(id);
  await expectSeparateHistories(original, copy);
});

it("keeps a cloned disk out of the store once the original has run, until `up` gives it its own ID", async () => {
  const { cluster: original } = await SourceSite.start(SMALL_SITE);
  const id = await getId(original);
  await runAt(original, "down");
  const copy = await clone(original, true);
  await runAt(original, "up");
  await runAt(original, "backup", "archive");

  await copy.up({ supervisor: true }); // as at boot, without the command's checks
  for (const args of [["backup"], ["backup", "archive"], ["restore", "--to-time", "latest", "--yes"]])
    expect(await runVedetteAsync(copy.dir, ...args)).toMatchObject({
      code: 1,
      err: expect.stringContaining("this one is a copy"),
    });
  await runAt(copy, "up");
  expect(await getId(original)).toBe(id);
  await expectSeparateHistories(original, copy);
});

it("keeps a running cluster's disk out of the store if it is cloned and booted between two stamps", async () => {
  const { cluster: original } = await SourceSite.start(SMALL_SITE);
  const { store } = original.runtime;
  await runAt(original, "backup", "archive");
  const copy = await clone(original, true);
  await copy.up({ supervisor: false });
  // The clone has the newest stamp, from before its boot.
  const stamp = (await store.read(WRITER_STAMP_RECORD))!;
  await copy.runtime.store.write(WRITER_STAMP_RECORD, { ...stamp, bootId: "earlier" });
  expect(await runVedetteAsync(copy.dir, "backup")).toMatchObject({
    code: 1,
    err: expect.stringContaining("this one is a copy"),
  });
  await runAt(copy, "up");
  await expectSeparateHistories(original, copy);
});

it("continues the archive under the same ID after a quick reboot, without the operator", async () => {
  const { cluster } = await SourceSite.start(SMALL_SITE);
  const id = await getId(cluster);
  await callMaster(cluster, "SET", "writer", "before");
  await runAt(cluster, "down");
  await cluster.runtime.store.update(WRITER_STAMP_RECORD, (stamp) => ({ ...stamp!, bootId: "earlier" }));
  await runAt(cluster, "up");
  await callMaster(cluster, "APPEND", "writer", " and after");
  await runAt(cluster, "backup", "archive");
  expect(await getId(cluster)).toBe(id);
  expect(await runAt(cluster, "restore", "--to-time", "latest", "--inspect", "--", "GET", "writer")).toBe(
    "before and after\n",
  );
});

it("keeps the ID of a stopped cluster that is moved, and gives the left-behind directory a new one", async () => {
  const { cluster: original } = await SourceSite.start(SMALL_SITE);
  const id = await getId(original);
  await runAt(original, "down");
  const moved = await clone(original, false);
  await runAt(moved, "up");
  await runAt(moved, "backup", "archive");
  expect(await getId(moved)).toBe(id);
  await runAt(original, "up");
  await expectSeparateHistories(moved, original);
});
