import {
  cpSync,
  createReadStream,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from "vitest";
import { openS3Store } from "../../../src/data/store/open-store.ts";
import { RESTORE_RECORD } from "../../../src/state/restore-record.ts";
import { KEY_COUNT_BASELINE_RECORD } from "../../../src/state/state-records.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import {
  BACKUP_CREATE_OPTIONS,
  createS3Settings,
  stubAwsCredentials,
  TEST_BUCKET,
} from "../../support/recovery/s3-fixtures.ts";
import { S3Proxy } from "../../support/recovery/s3-proxy.ts";
import { digestStore } from "../../support/recovery/store-digest.ts";
import { startSwift } from "../../support/recovery/swift-server.ts";
import { ARCHIVE_SETTINGS, createRunner, prepareLostCluster } from "../../support/recovery/lost-cluster.ts";

const getYaml = (backup: object) =>
  `redis: { port: BASE, replicas: 1 }\n${ONE_SENTINEL_YAML}backup: ${JSON.stringify(backup)}\n`;

/** The store of a lost cluster, with a backup and a later write in the archive. */
let store: string;
let lost: { cluster: string; name: string; id: string };
/** The result of a rehearsal's restore command that ran in that cluster itself. */
let ownRestore: Awaited<ReturnType<typeof runVedetteAsync>>;

beforeAll(async () => {
  store = mkdtempSync(join(tmpdir(), "vedette-store-"));
  const cluster = await LiveCluster.createAndStart(getYaml({ ...ARCHIVE_SETTINGS, dir: store }), {
    supervisor: true,
  });
  try {
    await prepareLostCluster(createRunner(cluster.dir));
    const { backups, archive } = JSON.parse(await createRunner(cluster.dir)("backup", "list", "--json"));
    lost = { cluster: cluster.topology.name, name: archive.spans[0].name, id: backups[0].id };
    ownRestore = await runVedetteAsync(
      cluster.dir,
      "restore",
      "latest",
      "--from-cluster",
      lost.name,
      "--yes",
    );
    await cluster.runtime.supervisor.stop(5_000);
    cpSync(store, `${store}-kept`, { recursive: true });
  } finally {
    await cluster.destroy();
  }
  rmSync(store, { recursive: true, force: true });
  store = `${store}-kept`;
});
afterAll(() => rmSync(store, { recursive: true, force: true }));

function createDir(yaml?: string): string {
  const dir = mkdtempSync(join(tmpdir(), "vedette-workstation-"));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  if (yaml !== undefined) writeFileSync(join(dir, "vedette.yaml"), yaml);
  return dir;
}

/** Copies the store to a bucket that refuses every write, and points the environment to it. */
async function createReadOnlyBucket(): Promise<{ location: string }> {
  const swift = await startSwift();
  onTestFinished(() => swift.stop());
  stubAwsCredentials();
  onTestFinished(() => void vi.unstubAllEnvs());
  await swift.createBucket(TEST_BUCKET);
  const bucket = await openS3Store(createS3Settings({ endpoint: swift.endpoint }));
  for (const name of readdirSync(store).filter((each) => !each.startsWith(".")))
    await bucket.create(name, createReadStream(join(store, name)), BACKUP_CREATE_OPTIONS);
  const proxy = await S3Proxy.open(swift.endpoint);
  onTestFinished(() => proxy.close());
  proxy.intercept = ({ method }) => (["GET", "HEAD"].includes(method) ? undefined : 403);
  vi.stubEnv("AWS_ENDPOINT_URL", proxy.endpoint);
  return bucket;
}

it("lists, verifies and restores another cluster's data without an import, and changes nothing in its store", async () => {
  const before = digestStore(store);
  const cluster = await LiveCluster.createAndStart(getYaml({ dir: store }));
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  const run = createRunner(cluster.dir);
  const from = ["--from-cluster", lost.name];
  const readOrder = () => run("connect-master", "--", "GET", "order");

  expect(await run("backup", "list")).toContain(`no backups of this cluster in ${store}\n`);
  expect(await run("backup", "list", "--from-cluster", lost.cluster)).toContain(lost.id);
  await expect(run("backup", "list", "--from-cluster", "other")).rejects.toThrow(
    `specify one of ${lost.name}`,
  );
  expect(await run("backup", "verify", "--all", "--full", ...from)).toContain(lost.id);
  await run("backup", "verify", lost.id);
  await expect(run("backup", "delete", lost.id, "--yes")).rejects.toThrow("belongs to another cluster");
  await run("restore", "latest", "--keys", "*", "--yes", ...from);
  expect(await readOrder()).toBe("backed-up");

  await expect(run("restore", "--to-time", "latest", "--yes")).rejects.toThrow(
    `--from-cluster with the name of one`,
  );
  await run("restore", "--to-time", "latest", "--yes", ...from);
  expect(await readOrder()).toBe("archived");
  const record = (await cluster.runtime.store.read(RESTORE_RECORD))!;
  expect(record).toMatchObject({ source: expect.stringMatching(/^\d{4}-.*Z$/), fromCluster: lost.name });
  await cluster.runtime.store.write(RESTORE_RECORD, { ...record, phase: "install" });
  await run("down");
  await run("restore", "--resume");
  expect(await readOrder()).toBe("archived");
  await run("restore", "--commit", "--yes");
  expect(await run("restore", lost.id, "--dry-run")).toContain(`${lost.id} of ${lost.name}`);
  await run("restore", lost.id, "--yes");
  // A baseline in that store would make the supervisor save its heartbeat and credentials there.
  expect(await cluster.runtime.store.read(KEY_COUNT_BASELINE_RECORD)).toMatchObject({ location: "" });
  expect(digestStore(store)).toEqual(before);
});

it("refuses to replace the data of the cluster that --from-cluster names", () => {
  expect(ownRestore).toMatchObject({ code: 1, err: expect.stringContaining("omit --from-cluster") });
});

it("refuses --to-time latest if a chain's manifest is unreadable", async () => {
  const dir = createDir();
  cpSync(store, join(dir, "store"), { recursive: true });
  writeFileSync(join(dir, "store", "chain-29990101-000000.json"), "{");
  const args = ["--to-time", "latest", "--from-cluster", lost.name, "--store", "store", "--dry-run"];
  expect(await runVedetteAsync(dir, "restore", ...args)).toMatchObject({
    code: 1,
    err: expect.stringContaining("the end of the archive is unknown"),
  });
});

it("refuses `latest` if a newer backup has lost its data file", async () => {
  const dir = createDir();
  cpSync(store, join(dir, "store"), { recursive: true });
  const id = "dump-29990101-000000";
  const manifest = JSON.parse(readFileSync(join(store, `${lost.id}.json`), "utf8").replaceAll(lost.id, id));
  writeFileSync(
    join(dir, "store", `${id}.json`),
    JSON.stringify({ ...manifest, time: new Date().toISOString() }),
  );
  const args = ["latest", "--from-cluster", lost.name, "--store", "store", "--dry-run"];
  expect((await runVedetteAsync(dir, "restore", ...args)).err).toContain("cannot find its data file");
});

it("restores with read-only credentials, although the cluster is configured to archive into that bucket", async () => {
  const { location } = await createReadOnlyBucket();
  const cluster = await LiveCluster.create(getYaml({ ...ARCHIVE_SETTINGS, s3: { url: location } }));
  onTestFinished(() => cluster.destroy());
  const run = createRunner(cluster.dir);
  await run("up");
  await run("restore", "--to-time", "latest", "--from-cluster", lost.name, "--yes");
  await run("restore", "--commit", "--yes");
  expect(await run("connect-master", "--", "GET", "order")).toBe("archived");
});

it("reads a bucket on a workstation, before a cluster exists on hosts or Kubernetes, and without a file", async () => {
  const bucket = await createReadOnlyBucket();
  // No host and no Kubernetes cluster is reachable.
  const bin = createDir();
  for (const name of ["ssh", "kubectl"])
    writeFileSync(join(bin, name), "#!/bin/sh\nexit 255\n", { mode: 0o755 });
  vi.stubEnv("PATH", `${bin}:${process.env["PATH"]}`);
  const s3 = `name: ${lost.cluster}\nbackup: { s3: { url: "${bucket.location}" } }\n`;
  const onHosts = createDir(`${s3}hosts: [192.0.2.1, 192.0.2.2, 192.0.2.3]\n`);

  for (const [dir, ...options] of [
    [onHosts],
    [createDir(`${s3}runtime: kubernetes\n`)],
    [createDir(), "--store", bucket.location, "--from-cluster", lost.cluster],
  ] as [string, ...string[]][]) {
    const run = createRunner(dir);
    const list = await run("backup", "list", ...options);
    expect(list).toContain(lost.id);
    expect(list).not.toContain("no backups");
    expect(await run("backup", "verify", "--all", ...options)).toContain(lost.id);
    await run("backup", "download", "latest", "--out", "dump.rdb", ...options);
    expect(readFileSync(join(dir, "dump.rdb"), "latin1")).toContain("backed-up");
    expect(readdirSync(dir)).not.toContain(".vedette");
  }

  const staging = await LiveCluster.create(getYaml({}));
  onTestFinished(() => staging.destroy());
  await createRunner(onHosts)(
    "restore",
    "--to-time",
    "latest",
    "--into",
    join(staging.dir, "vedette.yaml"),
    "--yes",
  );
  expect(await createRunner(staging.dir)("connect-master", "--", "GET", "order")).toBe("archived");
  expect(readdirSync(onHosts)).not.toContain(".vedette");
});
