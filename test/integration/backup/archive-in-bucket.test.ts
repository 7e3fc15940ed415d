import { Readable } from "node:stream";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { DAY_MS } from "../../../src/base/units.ts";
import { listRecoveryWindows } from "../../../src/data/archive/format/archive-chain.ts";
import { readAofChainCatalog, writeAofChainManifest } from "../../../src/data/archive/format/chain-store.ts";
import { loadBackupOwnerIdentity } from "../../../src/data/catalog/backup-ownership.ts";
import { openS3Store } from "../../../src/data/store/open-store.ts";
import { AOF_ARCHIVE_POSITION_RECORD } from "../../../src/state/state-records.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import {
  BACKUP_CREATE_OPTIONS,
  createS3Settings,
  stubAwsCredentials,
  TEST_BUCKET,
} from "../../support/recovery/s3-fixtures.ts";
import { S3Proxy } from "../../support/recovery/s3-proxy.ts";
import { useSharedFixture } from "../../support/shared-cluster.ts";
import { startSwift } from "../../support/recovery/swift-server.ts";
import { waitFor } from "../../support/wait-timeout.ts";

beforeEach(stubAwsCredentials);
afterEach(() => vi.unstubAllEnvs());

async function startFixture() {
  stubAwsCredentials();
  const swift = await startSwift();
  await swift.createBucket(TEST_BUCKET);
  const proxy = await S3Proxy.open(swift.endpoint);
  const s3 = `{ url: "s3://${TEST_BUCKET}/shop", endpoint: "${proxy.endpoint}" }`;
  const cluster = await LiveCluster.createAndStart(
    `redis: { port: BASE, replicas: 1 }\n${ONE_SENTINEL_YAML}backup: { s3: ${s3}, pointInTime: true }\n`,
  );
  const store = await openS3Store(createS3Settings({ endpoint: swift.endpoint, prefix: "shop" }));
  return { swift, proxy, cluster, store };
}

describe("the archive in a bucket", () => {
  const getFixture = useSharedFixture(startFixture, async ({ swift, proxy, cluster }) => {
    await cluster.destroy();
    proxy.close();
    await swift.stop();
  });
  const run = (...args: string[]) => runVedetteInProcess(getFixture().cluster.dir, ...args);

  async function archive(): Promise<{ chain: string; addedBytes: number; newChainReason: string | null }> {
    const { code, out, err } = await run("backup", "archive", "--json");
    expect(code, err).toBe(0);
    return JSON.parse(out);
  }

  async function listChains() {
    const { store, cluster } = getFixture();
    return (await readAofChainCatalog(store, await loadBackupOwnerIdentity(cluster.ctx))).own;
  }

  beforeEach(async () => {
    getFixture().proxy.intercept = () => {};
    await getFixture().cluster.waitForConvergence();
    await archive();
  });

  it("needs three requests for a run with new writes", async () => {
    const { cluster, proxy } = getFixture();
    await cluster.writeReplicated("key", "1");
    proxy.requests = [];
    expect((await archive()).addedBytes).toBeGreaterThan(0);
    expect(proxy.requests.map(({ method }) => method)).toEqual(["GET", "PUT", "PUT"]);
  });

  it.each([
    [503, "GET"],
    [429, "GET"],
    [403, "GET"],
    [500, "PUT"],
  ])(
    "fails a run on status %i for a %s of the manifest, and then continues its chain",
    async (status, failing) => {
      const { cluster, proxy } = getFixture();
      const { chain } = await archive();
      await cluster.writeReplicated("key", String(status));
      proxy.intercept = ({ method, url }) =>
        method === failing && url.includes(".json") ? status : undefined;
      expect((await run("backup", "archive")).code).toBe(1);
      if (failing === "GET") expect((await run("backup", "list")).code).toBe(1);
      proxy.intercept = () => {};
      expect(await archive()).toMatchObject({ chain, newChainReason: null });
      expect(await listChains()).toMatchObject([{ ended: null }]);
      expect((await cluster.observe()).incidents ?? []).toEqual([]);
    },
  );

  it("archives while the deletion of an expired chain is stuck", async () => {
    const { cluster, proxy, store } = getFixture();
    const [active] = await listChains();
    const createOldChain = async (id: string, daysAgo: number) => {
      const base = { ...active!.base, file: `${id}.base.rdb.gz`, bytes: 1 };
      await store.create(base.file, Readable.from([Buffer.from("x")]), BACKUP_CREATE_OPTIONS);
      const from = active!.from - daysAgo * DAY_MS;
      await writeAofChainManifest(store, {
        ...active!,
        id,
        base,
        from,
        until: from + DAY_MS,
        segments: [],
        ended: "x",
      });
    };
    for (let day = 1; day <= 9; day++) await createOldChain(`chain-old-${day}`, day);
    const { promise: isReleased, resolve: release } = Promise.withResolvers<void>();
    proxy.intercept = ({ method, url }) =>
      method === "DELETE" && url.includes("chain-old") ? isReleased : undefined;
    await cluster.runtime.store.write(AOF_ARCHIVE_POSITION_RECORD, null);
    const startingRun = archive();
    const isDeleting = async () =>
      proxy.requests.some(({ method, url }) => method === "DELETE" && url.includes("chain-old"));
    await waitFor("the deletion to start", isDeleting, { timeoutMs: 30_000 });
    await cluster.writeReplicated("key", "meanwhile");
    expect((await archive()).addedBytes).toBeGreaterThan(0);
    release();
    await startingRun;
    const chains = await listChains();
    expect(chains.map(({ id }) => id)).not.toContain("chain-old-9");
    expect(listRecoveryWindows(chains)).toHaveLength(1);
  });
});
