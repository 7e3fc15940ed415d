import { once } from "node:events";
import { readdirSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, expect, it, onTestFinished, vi } from "vitest";
import { ArchiveFixture } from "../../../test/support/recovery/archive-fixture.ts";
import { createManifestFixture } from "../../../test/support/recovery/backup-manifest.ts";
import { createSilentIo } from "../../../test/support/cli.ts";
import {
  createS3Settings,
  expectVedetteError,
  stubAwsCredentials,
} from "../../../test/support/recovery/s3-fixtures.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { writeAofChainManifest } from "../../data/archive/format/chain-store.ts";
import { openS3Store } from "../../data/store/open-store.ts";
import { assertNoBackupsLeftBehind, recordClusterDeletion, type ClusterSite } from "./left-behind-backups.ts";

afterEach(() => vi.unstubAllEnvs());

/** Creates a store with one backup of a cluster that ran at the site. */
async function setUp() {
  const { dir, store, origin, chain, cluster } = new ArchiveFixture();
  const { topology } = cluster;
  const manifest = createManifestFixture("dump-20260102-030405", { cluster: topology.name, origin });
  await store.replace(`${manifest.id}.json`, JSON.stringify(manifest));
  const site: ClusterSite = { ...origin, topology, openStore: async () => store };
  const log = vi.fn<(line: string) => void>();
  const io = { ...createSilentIo(), log };
  return {
    dir,
    store,
    chain,
    topology,
    log,
    name: `${topology.name}-${origin.id.slice(0, 8)}`,
    start: (changes: Partial<ClusterSite> = {}, options: CliOptions = {}, hasData = false) =>
      assertNoBackupsLeftBehind({ io, options }, { ...site, ...changes }, async () => hasData),
    clean: (changes: Partial<ClusterSite> = {}) => recordClusterDeletion({ io }, { ...site, ...changes }),
  };
}

it("names the newest data, and advises the commands that restore it", async () => {
  const { store, chain, name, start } = await setUp();
  await store.replace("dump-20260103-000000.json", "{");
  const { message, next } = await expectVedetteError(start());
  expect(message).toContain(`${name} (the newest is dump-20260102-030405,`);
  expect(next).toContain(`vedette restore latest --from-cluster ${name}`);

  await writeAofChainManifest(store, chain);
  await store.replace(`credentials-${chain.origin?.id}.json`, "{}");
  expect((await expectVedetteError(start())).next).toMatch(
    new RegExp(
      `up --credentials-from ${name} --identity FILE.*restore --to-time latest --from-cluster ${name}`,
    ),
  );
});

it("accepts another site, a replacement, a standby, a forced start and nodes that have data", async () => {
  const { topology, log, start } = await setUp();
  await start({ host: "other" });
  await start({ directory: "/other" });
  await start({ topology: { ...topology, name: "other" } });
  await start({ topology: { ...topology, standby: { of: "other" } } });
  await start({}, { credentialsFrom: topology.name });
  await start({}, { forceMaster: "redis-master" });
  await start({}, {}, true);
  expect(log).not.toHaveBeenCalled();
});

it("accepts a new cluster after a deletion, until the old one stores more data", async () => {
  const { store, chain, start, clean } = await setUp();
  await clean();
  await start();
  await writeAofChainManifest(store, chain);
  await expect(start()).rejects.toThrow(chain.id);
});

it("writes nothing when a rehearsal at another site is deleted", async () => {
  const { dir, clean } = await setUp();
  const before = readdirSync(dir);
  await clean({ host: "spare" });
  expect(readdirSync(dir)).toEqual(before);
});

it("only warns if the store does not respond", async () => {
  stubAwsCredentials();
  const { log, start, clean } = await setUp();
  const server = createServer(() => {});
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const openStore = () => openS3Store(createS3Settings({ endpoint }), { requestTimeoutMs: 50 });
  await start({ openStore });
  await clean({ openStore });
  expect(log.mock.calls.flat()).toEqual([
    expect.stringContaining("warning: cannot check"),
    expect.stringContaining("warning: the deletion was not recorded"),
  ]);
});
