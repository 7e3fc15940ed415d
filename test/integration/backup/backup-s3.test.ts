import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import type { BackupManifest } from "../../../src/data/catalog/backup-manifest.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { TEST_BUCKET, stubAwsCredentials } from "../../support/recovery/s3-fixtures.ts";
import { useSharedFixture } from "../../support/shared-cluster.ts";
import { startSwift, type SwiftServer } from "../../support/recovery/swift-server.ts";
import { withBackupLine } from "../../support/recovery/backup-yaml.ts";

beforeEach(stubAwsCredentials);
afterEach(() => vi.unstubAllEnvs());

async function startClusterWithBucket(): Promise<{ swift: SwiftServer; cluster: LiveCluster }> {
  const swift = await startSwift();
  await swift.createBucket(TEST_BUCKET);
  const cluster = await LiveCluster.create();
  const s3 = `{ url: "s3://${TEST_BUCKET}/redis", endpoint: "${swift.endpoint}" }`;
  const file = join(cluster.dir, "vedette.yaml");
  writeFileSync(file, withBackupLine(readFileSync(file, "utf8"), `backup: { s3: ${s3} }`));
  await cluster.up();
  return { swift, cluster };
}

describe("backups in an S3 bucket", () => {
  const getFixture = useSharedFixture(startClusterWithBucket, async ({ swift, cluster }) => {
    await cluster.destroy();
    await swift.stop();
  });
  let cluster: LiveCluster;
  const run = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);

  beforeEach(async () => {
    cluster = getFixture().cluster;
    await cluster.waitForConvergence();
    await cluster.call(await cluster.getMaster(), "SET", "kept", "value");
    await cluster.waitFor("every replica has caught up", ({ nodes }) =>
      nodes.every(({ role, lagBytes }) => role === "master" || lagBytes === 0),
    );
  });

  it("creates, lists, verifies, restores and deletes backups in the bucket, and stores none locally", async () => {
    const created = await run("backup", "--json");
    expect(created.code, created.err).toBe(0);
    const { id } = JSON.parse(created.out) as BackupManifest;
    const { backups } = JSON.parse((await run("backup", "list", "--json")).out) as {
      backups: { target: string }[];
    };
    expect(backups).toMatchObject([{ id, verified: true, keys: 1, target: `s3://${TEST_BUCKET}/redis` }]);
    expect(readdirSync(cluster.dir)).not.toContain("backups");
    expect((await run("backup", "verify", "--all")).code).toBe(0);
    await cluster.call(await cluster.getMaster(), "FLUSHALL");
    const restored = await run("restore", "latest", "--yes");
    expect(restored.code, restored.err).toBe(0);
    await cluster.waitForConvergence();
    expect(await cluster.call(await cluster.getMaster(), "GET", "kept")).toBe("value");
    expect((await run("restore", "--commit", "--yes")).code).toBe(0);
    expect((await run("backup", "delete", id, "--force", "--yes")).code).toBe(0);
    expect((await run("backup", "list")).out).toContain(`no backups in s3://${TEST_BUCKET}/redis`);
  });

  it("reports bad credentials, buckets and URLs without revealing the secret key", async () => {
    vi.stubEnv("AWS_SECRET_ACCESS_KEY", "wrong-secret");
    const refused = await run("backup");
    expect([refused.code, refused.err]).toEqual([
      1,
      expect.stringMatching(/s3:\/\/vedette-backups.*credentials/),
    ]);
    expect(refused.err).not.toContain("wrong-secret");
    stubAwsCredentials();
    expect(await run("backup", "--store", "s3://no-such-bucket/x")).toMatchObject({
      code: 1,
      err: expect.stringContaining("no-such-bucket"),
    });
    expect(await run("backup", "--store", "ftp://x")).toMatchObject({ code: 2 });
    expect(await run("restore", "latest", "--yes")).toMatchObject({
      code: 1,
      err: expect.stringContaining("no verified backup"),
    });
    expect(await cluster.call(await cluster.getMaster(), "GET", "kept")).toBe("value");
  });
});
