import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { until } from "../../src/clock.ts";
import type { BackupManifest } from "../../src/operations/backup/manifest.ts";
import { s3Store } from "../../src/operations/backup/store/open-store.ts";
import { vedetteInline } from "../kit/cli.ts";
import { LiveCluster, ONE_SENTINEL } from "../kit/live-cluster.ts";
import { BUCKET, settings, stubCredentials } from "../kit/s3.ts";
import { EXTENDED } from "../kit/seldom.ts";
import { shared } from "../kit/shared-cluster.ts";
import { PAGE, startSwift, type Swift } from "../kit/swift.ts";

beforeEach(stubCredentials);
afterEach(() => vi.unstubAllEnvs());

async function start(): Promise<{ swift: Swift; cluster: LiveCluster }> {
  const swift = await startSwift();
  await swift.createBucket(BUCKET);
  await swift.enableVersioning(BUCKET);
  const s3 = `{ url: "s3://${BUCKET}/default", endpoint: "${swift.endpoint}" }`;
  const keep = "{ hourly: 0, daily: 1, weekly: 0, monthly: 0 }";
  const backup = `backup: { s3: ${s3}, keep: ${keep}, pointInTime: true, archiveEvery: 1h }\n`;
  const cluster = await LiveCluster.started(`redis: { port: BASE, replicas: 1 }\n${ONE_SENTINEL}${backup}`);
  return { swift, cluster };
}

describe("backups in a bucket with versioning", EXTENDED, () => {
  const made = shared(start, async ({ swift, cluster }) => {
    await cluster.destroy();
    await swift.stop();
  });
  let cluster: LiveCluster;
  let folderCount = 0;
  let prefix: string;

  beforeEach(async () => {
    cluster = made().cluster;
    prefix = `folder-${folderCount++}`;
    await cluster.settled();
  });

  const openStore = () => s3Store(settings({ endpoint: made().swift.endpoint, prefix }));
  const attempt = (...args: string[]) =>
    vedetteInline(cluster.dir, ...args, "--to", `s3://${BUCKET}/${prefix}`);

  async function run(...args: string[]): Promise<string> {
    const { code, out, err } = await attempt(...args);
    expect(code, err).toBe(0);
    return out;
  }

  async function backUp(value: string): Promise<string> {
    await cluster.write("key", value);
    return (JSON.parse(await run("backup", "--json")) as BackupManifest).id;
  }

  /** Sends a plain DELETE for each object, as `aws s3 rm` does. */
  async function deleteObjects(pattern = /./): Promise<void> {
    const store = await openStore();
    for (const { name } of await store.list()) if (pattern.test(name)) await store.delete(name);
  }

  async function restoreAndRead(...args: string[]): Promise<unknown> {
    await cluster.write("key", "not restored");
    await run("restore", ...args, "--yes");
    await run("restore", "--commit", "--yes");
    await cluster.runtime.stopSteward(5_000);
    return cluster.call(await cluster.master(), "GET", "key");
  }

  it("lists and restores a backup after every object was deleted", async () => {
    const id = await backUp("backed up");
    await deleteObjects();
    expect(await run("backup", "list")).toMatch(new RegExp(`${id} .* good, hidden`));
    expect(JSON.parse(await run("backup", "list", "--json"))).toMatchObject({
      backups: [],
      hidden: [{ id }],
    });
    expect(await run("backup", "list", "--skip-hidden")).toContain("no backups");
    expect(await run("backup", "show", id)).toContain(id);
    expect(await restoreAndRead("latest")).toBe("backed up");
  });

  it("asks which backup is meant when the data of the newest one is hidden", async () => {
    const [older, newer] = [await backUp("older"), await backUp("newer")];
    await deleteObjects(new RegExp(`^${newer}\\.rdb`));
    expect(await attempt("restore", "latest", "--yes")).toMatchObject({
      code: 2,
      err: expect.stringContaining(`vedette restore ${older}, or vedette restore ${newer}`),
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
    await cluster.write("key", "archived");
    const time = Math.ceil(Date.now() / 1000) * 1000;
    const isArchived = async () =>
      (JSON.parse(await run("backup", "archive", "--json")) as { until: number }).until > time;
    expect(await until(isArchived, { deadlineMs: 30_000, everyMs: 500 })).toBe(true);
    const toTime = ["--to-time", new Date(time).toISOString()];
    await deleteObjects(/\.aof/);
    await run("restore", ...toTime, "--dry-run");
    await deleteObjects();
    expect(await run("backup", "list")).toMatch(/reaches \(.* behind delete markers\)/);
    expect(await restoreAndRead(...toTime)).toBe("archived");
  });

  it("reads the newest hidden version when the versions fill more than one page", async () => {
    const store = await openStore();
    for (let version = 1; version <= PAGE + 1; version += 1) await store.replace("a.json", String(version));
    await store.replace("b.json", "b");
    await store.replace("c.json", "c");
    await deleteObjects();
    for (let markers = 1; markers <= PAGE; markers += 1) await store.delete("b.json");
    const view = await store.includeHidden?.("");
    const texts = await Promise.all(["a.json", "b.json", "c.json"].map(async (name) => view?.read(name)));
    expect(texts).toEqual([String(PAGE + 1), "b", "c"]);
  });
});
