import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { listRecoveryWindows } from "../../../src/data/archive/format/archive-chain.ts";
import { readAofChainCatalog } from "../../../src/data/archive/format/chain-store.ts";
import { loadBackupOwnerIdentity } from "../../../src/data/catalog/backup-ownership.ts";
import type { BackupManifest } from "../../../src/data/catalog/backup-manifest.ts";
import { DirectoryBackupStore } from "../../../src/data/store/directory-store.ts";
import { readAllTypes, writeAllTypes, type CommandClient } from "../../support/recovery/all-types.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { CURRENT_SERVERS, REDIS_8 } from "../../support/servers/current-servers.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { listProcessesUsingDir } from "../../support/processes.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const TOPOLOGY = `redis: { port: BASE, replicas: 1 }\n${ONE_SENTINEL_YAML}security: { auth: acl }\n`;
/** A TTL (ms) that is long enough for a backup to start before it expires, even on a busy host. */
const TTL_MS = 8_000;

async function run(cluster: LiveCluster, ...args: string[]): Promise<string> {
  const { code, out, err } = await runVedetteInProcess(cluster.dir, ...args);
  expect(code, `${args.join(" ")}\n${out}${err}`).toBe(0);
  return out;
}

async function waitUntilAfter(time: number): Promise<void> {
  await waitFor(`the time ${time} to pass`, async () => Date.now() > time, { timeoutMs: 30_000 });
}

for (const server of CURRENT_SERVERS)
  describe(`backups on ${server.name}`, () => {
    const getCluster = useSharedCluster(() =>
      LiveCluster.createAndStart(
        `${TOPOLOGY}${server.yaml}backup: { pointInTime: true, archiveInterval: 1h }\n`,
      ),
    );
    let cluster: LiveCluster;
    let master: CommandClient;
    let storeDir: string;
    let storeCount = 0;

    const createClient = (node: string): CommandClient => ({
      call: (command, ...args) => cluster.call(node, command, ...args.map(String)),
    });
    const runOnStore = (...args: string[]) => run(cluster, ...args, "--store", storeDir);
    /**
     * Writes a marker key and waits for it to replicate, which implies that all earlier writes have
     * replicated.
     */
    const waitForReplication = () => cluster.writeReplicated("replicated", "1");

    beforeEach(async () => {
      cluster = getCluster();
      await cluster.waitForConvergence();
      master = createClient(await cluster.getMaster());
      await master.call("FLUSHALL");
      storeDir = join(cluster.dir, `store-${storeCount++}`);
    });

    async function backUp(...args: string[]): Promise<BackupManifest> {
      await waitForReplication();
      return JSON.parse(await runOnStore("backup", "--json", ...args)) as BackupManifest;
    }

    async function restore(...args: string[]): Promise<void> {
      await runOnStore("restore", ...args, "--yes");
      await run(cluster, "restore", "--commit", "--yes");
      await cluster.runtime.supervisor.stop(5_000);
      // The restore started the supervisor, whose first archive run outlives it and would block the next test's.
      const isArchiveIdle = async () =>
        !listProcessesUsingDir(cluster.dir).join().includes(" backup archive");
      await waitFor("the archiver to exit", isArchiveIdle, {
        timeoutMs: 60_000,
        describeState: () => listProcessesUsingDir(cluster.dir),
      });
      await cluster.waitForConvergence();
    }

    async function expectOnEveryNode(contents: Record<string, unknown>): Promise<void> {
      for (const node of cluster.listDataNodeIds())
        expect(await readAllTypes(createClient(node)), node).toEqual(contents);
    }

    /** Writes hashes with a field that expires at `time`, in both encodings, and 30 hashes that expire entirely. */
    async function writeExpiringFields(time: number): Promise<void> {
      const script = `
        local function write(key, value, persistent)
          redis.call('HSET', key, 'volatile', value)
          if persistent then redis.call('HSET', key, 'persistent', value) end
          redis.call('HPEXPIREAT', key, ARGV[1], 'FIELDS', 1, 'volatile')
        end
        write('small', 'x', true)
        write('large', string.rep('x', 200), true)
        for i = 1, 30 do write('session:' .. i, 'x', false) end`;
      await master.call("EVAL", script, 0, time);
    }

    it("restores every data type, and counts only the types with a digest as compared", async () => {
      const keys = await writeAllTypes(master);
      const unknown = server === REDIS_8 ? ["types:array", "types:vectorset"] : [];
      expect(keys).toEqual(expect.arrayContaining(["types:hash-field-ttl", ...unknown]));
      const contents = await readAllTypes(master);
      const { expected, verified } = await backUp("--full");
      const sampled = expected.samples.map(({ key }) => key);
      expect(sampled.filter((key) => unknown.includes(key))).toEqual([]);
      expect(verified).toMatchObject({ ok: true, samples: sampled.length });
      await runOnStore("backup", "verify", "latest", "--full");
      await writeAllTypes(master, "two");
      await restore("latest");
      await expectOnEveryNode(contents);
    });

    it("recovers every data type to a point in time", async () => {
      await writeAllTypes(master, "in the base");
      await waitForReplication();
      await runOnStore("backup", "archive");
      await writeAllTypes(master, "in the increment");
      await writeExpiringFields(Date.now() + 2_500);
      const contents = await readAllTypes(master);
      await waitForReplication();
      const time = Math.ceil(Date.now() / 1000) * 1000;
      await waitUntilAfter(time + 1_000);
      await writeAllTypes(master, "too late");
      await waitForReplication();
      const isArchived = async () => {
        await runOnStore("backup", "archive");
        const { own } = await readAofChainCatalog(
          new DirectoryBackupStore(storeDir),
          await loadBackupOwnerIdentity(cluster.ctx),
        );
        return listRecoveryWindows(own).some(({ until: end }) => end > time + 1_000);
      };
      await waitFor("the archive to reach the last write", isArchived, {
        timeoutMs: 30_000,
        intervalMs: 500,
      });
      await restore("--to-time", new Date(time).toISOString());
      await expectOnEveryNode(contents);
      expect(await master.call("HKEYS", "small")).toEqual(["persistent"]);
    });

    it("verifies and restores a backup after its hash fields and keys have expired", async () => {
      const time = Date.now() + TTL_MS;
      await writeExpiringFields(time);
      await master.call("SET", "string", "x", "PXAT", time);
      const first = await backUp("--full");
      expect(first.expected.keys).toEqual({ db0: 34 });
      await waitUntilAfter(time);
      await runOnStore("restore", "latest", "--dry-run");
      await runOnStore("backup", "verify", "latest", "--full");

      await waitFor("the master to have three keys", async () => (await master.call("DBSIZE")) === 3, {
        timeoutMs: 30_000,
        describeState: () => master.call("DBSIZE"),
      });
      await backUp();
      const shown = JSON.parse(await runOnStore("backup", "show", first.id, "--json")) as BackupManifest;
      expect(shown.fall, "expiry is not a drop in the key count").toBeNull();

      await master.call("FLUSHALL");
      await restore(first.id, "--keep-expired");
      expect(await master.call("HKEYS", "small")).toEqual(["persistent"]);
      expect(await master.call("HKEYS", "large")).toEqual(["persistent"]);
      expect(await master.call("GET", "string")).toBe("x");
    });

    it("creates valid backups from a replica and from the master while hash fields expire continuously", async () => {
      const script = `
        for key = 1, 10 do for field = 1, 300 do
          redis.call('HSET', 'steady:' .. key, field, 'x')
          redis.call('HPEXPIRE', 'steady:' .. key, field * 200 + key * 20, 'FIELDS', 1, field)
        end end`;
      await master.call("EVAL", script, 0);
      for (const node of cluster.listDataNodeIds())
        expect((await backUp("--from", node)).verified).toMatchObject({ ok: true });
    });

    it("reports a field TTL that differs from the source's", async () => {
      await writeExpiringFields(Date.now() + 3_600_000);
      const manifest = await backUp();
      for (const { fieldTtls } of manifest.expected.samples) if (fieldTtls) fieldTtls.digest = "other";
      writeFileSync(join(storeDir, `${manifest.id}.json`), JSON.stringify(manifest));
      const { code, out } = await runVedetteInProcess(
        cluster.dir,
        "backup",
        "verify",
        manifest.id,
        "--store",
        storeDir,
      );
      expect([code, out]).toEqual([1, expect.stringContaining("VERIFICATION FAILED")]);
      expect(readFileSync(join(storeDir, `${manifest.id}.json`), "utf8")).toContain("different field TTLs");
    });

    it("restores a backup created by the Redis version on the PATH", async () => {
      const old = await LiveCluster.createAndStart(TOPOLOGY);
      onTestFinished(() => old.destroy());
      const oldMaster = await old.getMaster();
      // Redis 7.0 prints this score as 0.10000000000000001, and later versions print 0.1.
      await old.call(oldMaster, "ZADD", "scores", "0.1", "member");
      await old.writeReplicated("replicated", "1");
      const { id } = JSON.parse(await run(old, "backup", "--json", "--store", storeDir)) as BackupManifest;
      await restore(id);
      expect(await master.call("ZSCORE", "scores", "member")).toBe("0.1");
    });
  });
