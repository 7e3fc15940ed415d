import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { runVedetteInProcess } from "../support/cli.ts";
import { retryUntilResolved, KubernetesCluster } from "../support/kubernetes/kubernetes-cluster.ts";
import { LiveCluster } from "../support/live-cluster.ts";
import { formatAddressList } from "../support/servers/external-deployment.ts";
import { TrackingWriter } from "../support/load/tracking-writer.ts";

/** Tests the migration from a local-process cluster to Kubernetes, as described in `docs/guides/migration.md`. */

/** The address at which pods can reach the test host. The test host does not need to reach their Services. */
const TEST_HOST_ADDRESS = process.env["TEST_KUBERNETES_HERE"];

function renameClusterToCache(dir: string): void {
  const file = join(dir, "vedette.yaml");
  writeFileSync(file, readFileSync(file, "utf8").replace(/^name: .*/, "name: cache"));
}

async function runCommand(dir: string, ...args: string[]): Promise<void> {
  const result = await runVedetteInProcess(dir, ...args, "--yes");
  expect(result.code, result.err).toBe(0);
}

it.runIf(TEST_HOST_ADDRESS !== undefined)(
  "migrates a local-process cluster to Kubernetes without losing acknowledged writes",
  async () => {
    const networkConfig = `bind: [127.0.0.1, ${TEST_HOST_ADDRESS}]\nannounce: ${TEST_HOST_ADDRESS}\nsecurity: { auth: acl }\n`;
    const source = await LiveCluster.create(networkConfig, 10, "local", renameClusterToCache);
    onTestFinished(() => source.destroy());
    const target = new KubernetesCluster();
    onTestFinished(() => target.destroy());
    await target.create();
    await target.vedette("up");
    await source.up({ supervisor: true });

    const writer = new TrackingWriter(source).start();
    try {
      await writer.waitForWrite();
      const [{ host, port }] = source.topology.redis.nodes;
      process.env["REDISCLI_AUTH"] = source.ctx.access.password ?? "";
      const sentinels = ["--sentinels", formatAddressList(source.topology.sentinel.nodes)];
      const replicas = ["--replicas", formatAddressList(source.topology.redis.nodes.slice(1))];
      await target.vedette(
        "adopt",
        `${host}:${port}`,
        ...sentinels,
        ...replicas,
        "--user",
        "operator",
        "--accept",
        "user:app",
        "--yes",
      );
      delete process.env["REDISCLI_AUTH"];
      for (const replica of source.listDataNodeIds().slice(1)) await runCommand(source.dir, "stop", replica);
      await writer.waitForWrite();
      await retryUntilResolved(() => target.vedette("switchover", "--yes"), 60_000);
    } finally {
      await writer.stop();
    }
    await runCommand(source.dir, "down");
    await target.vedette("adopt", "--commit", "--yes");
    await target.waitUntilHealthy();
    const migratedKeys = new Set((await target.vedette("connect-master", "--", "KEYS", "w:*")).split("\n"));
    expect(writer.acknowledged.filter((n) => !migratedKeys.has(`w:${n}`))).toEqual([]);
    expect(await target.vedette("drill", "kill", "--yes")).toContain("1 of 1 drill passed");
  },
);
