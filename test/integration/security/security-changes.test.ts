import { spawnSync } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect as connectTcp } from "node:net";
import { networkInterfaces } from "node:os";
import { join, resolve } from "node:path";
import { describe, expect, it } from "vitest";
import { NO_CREDENTIALS } from "../../../src/redis/access.ts";
import { listAllNodes, type ClusterNode } from "../../../src/config/topology.ts";
import { listAuxServices } from "../../../src/config/aux-services.ts";
import { runVedetteSync } from "../../support/cli.ts";
import { readGuideExamples } from "../../support/client-examples/client-guides.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { tryNodeCommand, sendPlaintextProbe } from "../../support/attacks/access-probes.ts";
import { createMonitoredCluster } from "../../support/clusters/monitored-cluster.ts";

describe("changing the security settings of a running cluster", () => {
  it("refuses an edited password file in up and restart, and applies it with restart --all-at-once", async () => {
    const cluster = await LiveCluster.create(
      "security: { auth: password, passwordFile: secret }",
      10,
      "local",
      (dir) => writeFileSync(join(dir, "secret"), "first\n", { mode: 0o600 }),
    );
    const run = (...args: string[]) => runVedetteSync(cluster.dir, ...args);
    try {
      await cluster.up();
      writeFileSync(join(cluster.dir, "secret"), "second\n");
      for (const command of [["up"], ["up", "--dry-run"], ["restart"], ["restart", "redis-slave-1"]])
        expect(run(...command)).toMatchObject({
          code: 2,
          err: expect.stringMatching(/a password in `security` changed[^]*vedette restart --all-at-once/),
        });
      const [node] = cluster.topology.redis.nodes;
      const pingWithPassword = (password: string) =>
        tryNodeCommand(node, { ...cluster.ctx.access, password });
      expect(await pingWithPassword("first")).toBe("PONG");
      expect(run("restart", "--all-at-once", "--yes").code).toBe(0);
      expect([await pingWithPassword("first"), await pingWithPassword("second")]).toEqual([
        expect.stringMatching(/refused/),
        "PONG",
      ]);
    } finally {
      await cluster.destroy();
    }
  });

  it("applies changed application permissions without a restart", async () => {
    const cluster = await LiveCluster.create("security: { auth: acl, application: { keys: ['app:*'] } }");
    const file = join(cluster.dir, "vedette.yaml");
    try {
      await cluster.up();
      const master = listAllNodes(cluster.topology)[0] as ClusterNode;
      const trySet = () =>
        tryNodeCommand(master, cluster.ctx.getAccess("application"), ["SET", "other:1", "x"]);
      expect(await trySet()).toMatch(/NOPERM/);
      writeFileSync(file, readFileSync(file, "utf8").replace("['app:*']", "['app:*', 'other:*']"));
      const result = runVedetteSync(cluster.dir, "up", "--no-supervisor");
      expect(result.code, result.err).toBe(0);
      expect(await trySet()).toBe("OK");
      await cluster.kill(...cluster.listDataNodeIds(), ...cluster.listSentinelIds());
      expect(runVedetteSync(cluster.dir, "up", "--no-supervisor").code).toBe(0);
      expect(await trySet()).toBe("OK");
    } finally {
      await cluster.destroy();
    }
  });
});

it("accepts a client that connects with the example code in docs/guides/clients.md", async () => {
  const cluster = await LiveCluster.create("security: { auth: acl, tls: on }");
  try {
    await cluster.up();
    await cluster.waitForConvergence();
    const { name, stateDir, sentinel } = cluster.topology;
    const code = readGuideExamples().get("ioredis") ?? "";
    expect(code).toContain("enableTLSForSentinelMode");
    const snippet = code
      .replaceAll(/port: (\d+)/g, (_, port) => `port: ${sentinel.nodes[Number(port) - 26379]?.port}`)
      .replace('"shop"', JSON.stringify(name))
      .replaceAll("/srv/shop/.vedette/shop", stateDir);
    // Write the script into the project's `node_modules` so that it can import ioredis.
    const script = join(resolve("node_modules"), `.vedette-snippet-${process.pid}.mjs`);
    const verification =
      'await replica.ping(); console.log(await redis.set("from", "the docs"), await redis.get("from")); redis.disconnect(); replica.disconnect();';
    writeFileSync(script, `${snippet}\n${verification}\n`);
    try {
      const env = {
        PATH: process.env["PATH"],
        REDIS_PASSWORD: readFileSync(join(stateDir, "secrets", "app"), "utf8").trim(),
      };
      const result = spawnSync(process.execPath, [script], { encoding: "utf8", env, timeout: 20_000 });
      expect([result.stdout, result.status], result.stderr).toEqual(["OK the docs\n", 0]);
    } finally {
      rmSync(script);
    }
  } finally {
    await cluster.destroy();
  }
});

const lanAddress = Object.values(networkInterfaces())
  .flat()
  .find((iface) => iface?.family === "IPv4" && !iface.internal)?.address;

it.skipIf(lanAddress === undefined)(
  "requires credentials on an external address, and binds the monitoring ports only to loopback",
  async () => {
    const yaml = `bind: [127.0.0.1, ${lanAddress}]\nannounce: ${lanAddress}\nsecurity: { auth: acl, tls: on }`;
    const cluster = await createMonitoredCluster(1, "", yaml);
    try {
      await cluster.up({ supervisor: true });
      await cluster.waitForConvergence();
      for (const node of listAllNodes(cluster.topology)) {
        const externalNode = {
          ...node,
          host: lanAddress ?? "",
          connectAddress: { host: lanAddress ?? "", port: node.port },
        };
        expect(await sendPlaintextProbe(externalNode)).not.toMatch(/PONG|redis_version|NOAUTH/);
        expect(
          await tryNodeCommand(externalNode, { ...NO_CREDENTIALS, tls: cluster.ctx.access.tls }),
        ).toMatch(/NOAUTH/);
        expect(await tryNodeCommand(externalNode, cluster.ctx.access)).toBe("PONG");
      }
      const auxServicePorts = listAuxServices(cluster.topology).map(({ port }) => port);
      for (const port of [...auxServicePorts, cluster.topology.monitoring?.supervisorPort ?? 0])
        expect([port, await canConnect(port, lanAddress ?? ""), await canConnect(port, "127.0.0.1")]).toEqual(
          [port, false, true],
        );
    } finally {
      await cluster.destroy();
    }
  },
);

function canConnect(port: number, host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connectTcp(port, host);
    socket.once("connect", () => resolve(true)).once("error", () => resolve(false));
    socket.once("close", () => resolve(false)).setTimeout(2_000, () => socket.destroy());
    socket.once("connect", () => socket.destroy());
  });
}
