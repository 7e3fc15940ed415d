import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import type { BackupManifest } from "../../../src/data/catalog/backup-manifest.ts";
import { openS3Store } from "../../../src/data/store/open-store.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { TEST_BUCKET, createS3Settings, stubAwsCredentials } from "../../support/recovery/s3-fixtures.ts";
import { useSharedFixture } from "../../support/shared-cluster.ts";
import { SWIFT_PAGE_SIZE, startSwift, type SwiftServer } from "../../support/recovery/swift-server.ts";
import { asScheduledJob } from "../../support/recovery/scheduled-job.ts";
import { waitFor } from "../../support/wait-timeout.ts";

beforeEach(stubAwsCredentials);
afterEach(() => vi.unstubAllEnvs());

async function startClusterWithBucket(): Promise<{ swift: SwiftServer; cluster: LiveCluster }> {
  const swift = await startSwift();
  await swift.createBucket(TEST_BUCKET);
  await swift.enableVersioning(TEST_BUCKET);
  const s3 = `{ url: "s3://${TEST_BUCKET}/default", endpoint: "${swift.endpoint}" }`;
  const keep = "{ hourly: 0, daily: 1, weekly: 0, monthly: 0 }";
  const backup = `backup: { s3: ${s3}, keep: ${keep}, pointInTime: true, archiveInterval: 1h }\n`;
  const cluster = await LiveCluster.createAndStart(
    `redis: { port: BASE, replicas: 1 }\n${ONE_SENTINEL_YAML}${backup}`,
  );
  return { swift, cluster };
}

describe("backups in a bucket with versioning", () => {
  const getFixture = useSharedFixture(startClusterWithBucket, async ({ swift, cluster }) => {
    await cluster.destroy();
    await swift.stop();
  });
  let cluster: LiveCluster;
  let folderCount = 0;
  let prefix: string;

  beforeEach(async () => {
    cluster = getFixture().cluster;
    prefix = `folder-${folderCount++}`;
    await cluster.waitForConvergence();
  });

  const openStore = () => openS3Store(createS3Settings({ endpoint: getFixture().swift.endpoint, prefix }));
  const tryRun = (...args: string[]) =>
    runVedetteInProcess(cluster.dir, ...args, "--store", `s3://${TEST_BUCKET}/${prefix}`);

  async function run(...args: string[]): Promise<string> {
    const { code, out, err } = await tryRun(...args);
    expect(code, err).toBe(0);
    return out;
  }

  async function backUp(value: string): Promise<string> {
    await cluster.writeReplicated("key", value);
    return (JSON.parse(await asScheduledJob(() => run("backup", "--json"))) as BackupManifest).id;
  }

  /** Sends a plain DELETE for each object, as `aws s3 rm` does. */
  async function deleteObjects(pattern = /./): Promise<void> {
    const store = await openStore();
    for (const { name } of await store.list()) if (pattern.test(name)) await store.delete(name);
  }

  async function restoreAndRead(...args: string[]): Promise<unknown> {
    await cluster.writeReplicated("key", "not restored");
    await run("restore", ...args, "--yes");
    await run("restore", "--commit", "--yes");
    await cluster.runtime.supervisor.stop(5_000);
    return cluster.call(await cluster.getMaster(), "GET", "key");
  }

  it("lists and restores a backup after every object was deleted", async () => {
    const id = await backUp("backed up");
    await deleteObjects();
    expect(await run("backup", "list")).toMatch(new RegExp(`${id} .* (?<!not )verified, hidden`));
    expect(JSON.parse(await run("backup", "list", "--json"))).toMatchObject({
      backups: [],
      hidden: [{ id }],
    });
    expect(await run("backup", "list", "--skip-hidden")).toContain("no backups");
    expect(await run("backup", "show", id)).toContain(id);
    expect(await restoreAndRead("latest")).toBe("backed up");
  });

  it("requires an explicit backup ID when a delete marker hides the data of the newest backup", async () => {
    const [older, newer] = [await backUp("older"), await backUp("newer")];
    await deleteObjects(new RegExp(`^${newer}\\.rdb`));
    expect(await tryRun("restore", "latest", "--yes")).toMatchObject({
      code: 2,
      err: expect.stringContaining(`\`vedette restore ${older}\` or \`vedette restore ${newer}\``),
    });
    await run("restore", newer, "--dry-run");
  });

  it("reports pruned and deleted backups as hidden", async () => {
    const [first, second, third] = [await backUp("1"), await backUp("2"), await backUp("3")];
    expect(await run("backup", "delete", first, "--yes")).toContain(
      `deleted nothing\nhidden, not deleted: ${first}`,
    );
    const prune = async () =>
      JSON.parse(await run("backup", "prune", "--apply", "--yes", "--json")) as unknown;
    expect(await prune()).toMatchObject({ deleted: [], hidden: [second], failed: [] });
    expect(await prune()).toMatchObject({ applied: false, hidden: [] });
    expect(await run("restore", "latest", "--dry-run")).toContain(third);
  });

  it("recovers to a point in time from a hidden archive", async () => {
    await run("backup", "archive");
    await cluster.writeReplicated("key", "archived");
    const time = Math.ceil(Date.now() / 1000) * 1000;
    const isArchived = async () =>
      Date.parse((JSON.parse(await run("backup", "archive", "--json")) as { until: string }).until) > time;
    await waitFor("the archive to reach the last write", isArchived, {
      timeoutMs: 30_000,
      intervalMs: 500,
      describeState: () => run("backup", "archive", "--json"),
    });
    const toTime = ["--to-time", new Date(time).toISOString()];
    await deleteObjects(/\.aof/);
    await run("restore", ...toTime, "--dry-run");
    await deleteObjects();
    expect(await run("backup", "list")).toMatch(
      /available to restore --to-time \(.* behind delete markers\)/,
    );
    expect(await restoreAndRead(...toTime)).toBe("archived");
  });

  it("reads the newest hidden version when the versions fill more than one page", async () => {
    const store = await openStore();
    for (let version = 1; version <= SWIFT_PAGE_SIZE + 1; version += 1)
      await store.replace("a.json", String(version));
    await store.replace("b.json", "b");
    await store.replace("c.json", "c");
    await deleteObjects();
    for (let markers = 1; markers <= SWIFT_PAGE_SIZE; markers += 1) await store.delete("b.json");
    const view = await store.includeHidden?.("");
    const texts = await Promise.all(["a.json", "b.json", "c.json"].map(async (name) => view?.read(name)));
    expect(texts).toEqual([String(SWIFT_PAGE_SIZE + 1), "b", "c"]);
    expect((await view?.list())?.map(({ name, isHidden }) => isHidden && name)).toEqual([
      "a.json",
      "b.json",
      "c.json",
    ]);
  });

  it("lists the stems of visible and hidden files on several pages, and tells which manifest is hidden", async () => {
    const store = await openStore();
    const stems = Array.from(
      { length: SWIFT_PAGE_SIZE + 2 },
      (_, i) => `chain-${String(i).padStart(3, "0")}`,
    );
    await Promise.all(stems.map((stem) => store.replace(`${stem}.json`, stem)));
    await deleteObjects(/^chain-(?!000)/);
    const view = await store.includeHidden!("chain-");
    expect(await view.listStems("chain-")).toEqual(stems);
    const names = ["chain-000.json", "chain-001.json", "chain-none.json"];
    expect(await Promise.all(names.map((name) => view.read(name)))).toEqual(["chain-000", "chain-001", null]);
    expect(names.map((name) => view.isHidden?.(name))).toEqual([false, true, false]);
  });
});
