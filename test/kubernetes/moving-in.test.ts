import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { vedetteInline } from "../kit/cli.ts";
import { inTheEnd, KubernetesCluster } from "../kit/kubernetes-cluster.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { listAddresses } from "../kit/old-deployment.ts";
import { Writer } from "../kit/writer.ts";

/** The way from a cluster of processes that docs/kubernetes.md tells. */

/** The address at which pods reach this machine, which need not reach their Services. */
const HERE = process.env["TEST_KUBERNETES_HERE"];

function nameCache(dir: string): void {
  const file = join(dir, "vedette.yaml");
  writeFileSync(file, readFileSync(file, "utf8").replace(/^name: .*/, "name: cache"));
}

async function type(dir: string, ...args: string[]): Promise<void> {
  const done = await vedetteInline(dir, ...args, "--yes");
  expect(done.code, done.err).toBe(0);
}

it.runIf(HERE !== undefined)(
  "a cluster of processes moves in with all that it has acknowledged",
  async () => {
    const reached = `bind: [127.0.0.1, ${HERE}]\nannounce: ${HERE}\nsecurity: { auth: acl }\n`;
    const from = await LiveCluster.create(reached, 10, "local", nameCache);
    onTestFinished(() => from.destroy());
    const to = new KubernetesCluster();
    onTestFinished(() => to.destroy());
    await to.create("redis: { replicas: 2 }\n");
    await to.vedette("up");
    await from.up({ steward: true });

    const writer = new Writer(from).start();
    try {
      await writer.wroteAgain();
      const [{ host, port }] = from.topology.redis.nodes;
      process.env["REDISCLI_AUTH"] = from.ctx.access.password ?? "";
      const sentinels = ["--sentinels", listAddresses(from.topology.sentinel.nodes)];
      const replicas = ["--replicas", listAddresses(from.topology.redis.nodes.slice(1))];
      await to.vedette(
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
      for (const replica of from.redis().slice(1)) await type(from.dir, "stop", replica);
      await writer.wroteAgain();
      await inTheEnd(() => to.vedette("switchover", "--yes"), 60_000);
    } finally {
      await writer.stop();
    }
    await type(from.dir, "down");
    await to.vedette("adopt", "--finish", "--yes");
    await to.whole();
    const kept = new Set((await to.vedette("connect-master", "--", "KEYS", "w:*")).split("\n"));
    expect(writer.acknowledged.filter((n) => !kept.has(`w:${n}`))).toEqual([]);
    expect(await to.vedette("drill", "kill", "--yes")).toContain("1 of 1 drill passed");
  },
);
