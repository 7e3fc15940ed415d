import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { describe, expect, it, onTestFinished } from "vitest";
import { runVedetteAsync } from "../../support/cli.ts";
import { VALKEY_9 } from "../../support/servers/current-servers.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";

const MASTER = "redis-master";
const YAML = "security: { auth: acl }\nredis: { port: BASE, replicas: 2 }\n";

for (const server of [{ name: "the installed server", yaml: "" }, VALKEY_9])
  describe(`Sentinels that accept no hello message from clients, on ${server.name}`, () => {
    /** The Sentinels still exchange their own messages through the data nodes. */
    async function startCluster(supervisor: boolean) {
      const cluster = await LiveCluster.createAndStart(YAML + server.yaml, { supervisor });
      onTestFinished(() => cluster.destroy());
      for (const sentinel of cluster.listSentinelIds())
        for (const user of (await cluster.call(sentinel, "ACL", "USERS")) as string[])
          await cluster.call(sentinel, "ACL", "SETUSER", user, "-publish");
      const writer = new TrackingWriter(cluster).start();
      onTestFinished(() => writer.stop());
      await writer.waitForWrite();
      const expectOneMasterChange = async (isLossless: boolean) => {
        await cluster.waitForConvergence();
        await writer.waitForWrite();
        await writer.stop();
        expect(await writer.findLostWrites(isLossless)).toEqual([]);
        expect(await cluster.countMasterChanges()).toBe(1);
      };
      return { cluster, expectOneMasterChange };
    }

    it("complete a switchover, which reports the fallback", async () => {
      const { cluster, expectOneMasterChange } = await startCluster(false);
      const { code, out, err } = await runVedetteAsync(cluster.dir, "switchover", "--yes");
      expect(code, err).toBe(0);
      expect(out + err).toContain("did not accept the new master");
      await expectOneMasterChange(true);
    });

    it("complete a crash failover", async () => {
      const { cluster, expectOneMasterChange } = await startCluster(true);
      await cluster.runtime.control.injectFault(MASTER, "kill");
      await cluster.waitFor("a new master", ({ master }) => master !== null && master.node !== MASTER);
      await expectOneMasterChange(false);
    });

    it("know the new master when the shutdown hook returns", async () => {
      const { cluster, expectOneMasterChange } = await startCluster(false);
      await promisify(execFile)("sh", [
        "assets/node-runner.sh",
        cluster.runtime.paths.redis(MASTER),
        "switchover",
      ]);
      expect((await cluster.observe()).master?.node).toMatch(/^redis-slave/);
      await expectOneMasterChange(true);
    });
  });
