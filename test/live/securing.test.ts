/** @module-tag extended */
import { spawnSync } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect as connectTcp } from "node:net";
import { networkInterfaces } from "node:os";
import { join, resolve } from "node:path";
import { describe, expect, it } from "vitest";
import { OPEN } from "../../src/redis/access.ts";
import { allNodes, type ClusterNode } from "../../src/topology/model.ts";
import { companions } from "../../src/topology/companions.ts";
import { vedette } from "../kit/cli.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { answerTo, plainTextTo } from "../kit/secured.ts";
import { lacks, watchedCluster } from "../kit/watched-cluster.ts";
import { seldom } from "../kit/seldom.ts";

describe("a cluster that runs", () => {
  it("gets users and TLS by one restart, and loses them by another; up asks first whom that shuts out", async () => {
    const cluster = await LiveCluster.create("security: { auth: off }");
    const run = (...args: string[]) => vedette(cluster.dir, ...args);
    const file = join(cluster.dir, "vedette.yaml");
    const open = readFileSync(file, "utf8");
    let now = cluster;
    try {
      expect(run("up").code).toBe(0);
      await cluster.settled();
      await cluster.write("kept", "1");
      writeFileSync(file, open.replace("security: { auth: off }", "security: on"));
      expect(run("up")).toMatchObject({ code: 2, err: expect.stringContaining("vedette up --finish") });
      const shown = run("status", "--json");
      expect(shown.code).toBe(0);
      const { master, findings } = JSON.parse(shown.out);
      expect(master.node).toBe("redis-master");
      expect(findings).toContainEqual(expect.objectContaining({ code: "NOT_APPLIED" }));
      expect(run("doctor").code).toBe(0);
      expect(await cluster.call("redis-master", "GET", "kept")).toBe("1");
      const secured = run("restart", "--all-at-once", "--yes");
      expect(secured.code, secured.err).toBe(0);
      now = LiveCluster.open(cluster.dir);
      await now.settled();
      for (const node of allNodes(now.topology)) {
        expect(await answerTo(node, OPEN)).toMatch(/refused/);
        expect(await answerTo(node, now.ctx.access)).toBe("PONG");
      }
      expect(await now.call(await now.master(), "GET", "kept")).toBe("1");
      writeFileSync(file, open);
      expect(run("up")).toMatchObject({
        code: 2,
        err: expect.stringContaining("it runs with security.auth acl"),
      });
      const opened = run("restart", "--all-at-once", "--yes");
      expect(opened.code, opened.err).toBe(0);
      now = LiveCluster.open(cluster.dir);
      await now.settled();
      expect(await answerTo(allNodes(now.topology)[0] as ClusterNode, OPEN, ["GET", "kept"])).toBe("1");
    } finally {
      await now.destroy();
    }
  });

  seldom(
    "takes another password everywhere, and the old one as well until it is told otherwise",
    async () => {
      const cluster = await LiveCluster.create("security: { passwordFile: secret }", 10, "local", (dir) =>
        writeFileSync(join(dir, "secret"), "first\n", { mode: 0o600 }),
      );
      const run = (...args: string[]) => vedette(cluster.dir, ...args);
      try {
        await cluster.up();
        writeFileSync(join(cluster.dir, "secret"), "second\n");
        const refused = run("restart", "redis-slave-1");
        expect(refused.err).toMatch(/`security` has changed[^]*vedette up applies the change/);
        expect(refused.code).toBe(1);
        const [node] = cluster.topology.redis.nodes;
        const of = (password: string) => answerTo(node, { ...cluster.ctx.access, password });
        expect(run("up", "--no-steward").code).toBe(0);
        await LiveCluster.open(cluster.dir).settled();
        expect([await of("first"), await of("second")]).toEqual(["PONG", "PONG"]);
        expect(run("up", "--no-steward", "--finish").code).toBe(0);
        expect([await of("first"), await of("second")]).toEqual([expect.stringMatching(/refused/), "PONG"]);
      } finally {
        await cluster.destroy();
      }
    },
  );

  it("takes over what the application may do, without a restart", async () => {
    const cluster = await LiveCluster.create("security: { auth: acl, application: { keys: ['app:*'] } }");
    const file = join(cluster.dir, "vedette.yaml");
    try {
      await cluster.up();
      const master = allNodes(cluster.topology)[0] as ClusterNode;
      const set = () => answerTo(master, cluster.ctx.accessOf("application"), ["SET", "other:1", "x"]);
      expect(await set()).toMatch(/NOPERM/);
      writeFileSync(file, readFileSync(file, "utf8").replace("['app:*']", "['app:*', 'other:*']"));
      const done = vedette(cluster.dir, "up", "--no-steward");
      expect(done.code, done.err).toBe(0);
      expect(await set()).toBe("OK");
      await cluster.kill(...cluster.redis(), ...cluster.sentinels());
      expect(vedette(cluster.dir, "up", "--no-steward").code).toBe(0);
      expect(await set()).toBe("OK");
    } finally {
      await cluster.destroy();
    }
  });
});

it("an application gets in as docs/security.md says", async () => {
  const cluster = await LiveCluster.create("security: { auth: acl, tls: on }");
  try {
    await cluster.up();
    await cluster.settled();
    const { name, stateDir, sentinel } = cluster.topology;
    const [, code = ""] = /```js\n([\s\S]*?)```/.exec(readFileSync("docs/security.md", "utf8")) ?? [];
    expect(code).toContain("enableTLSForSentinelMode");
    const ports = sentinel.nodes.map(({ port }) => port).join(", ");
    const here = code.replace("26379, 26380, 26381", ports).replace('"mymaster"', JSON.stringify(name));
    // Beside our own packages, where its import finds ioredis.
    const script = join(resolve("node_modules"), `.vedette-snippet-${process.pid}.mjs`);
    const proof =
      'console.log(await redis.set("from", "the docs"), await redis.get("from")); redis.disconnect();';
    writeFileSync(script, `${here}\n${proof}\n`);
    try {
      const env = {
        PATH: process.env["PATH"],
        REDIS_PASSWORD_FILE: join(stateDir, "secrets", "app"),
        REDIS_CA_FILE: join(stateDir, "tls", "ca.crt"),
      };
      const done = spawnSync(process.execPath, [script], { encoding: "utf8", env, timeout: 20_000 });
      expect([done.stdout, done.status], done.stderr).toEqual(["OK the docs\n", 0]);
    } finally {
      rmSync(script);
    }
  } finally {
    await cluster.destroy();
  }
});

const lan = Object.values(networkInterfaces())
  .flat()
  .find((each) => each?.family === "IPv4" && !each.internal)?.address;

it.skipIf(lan === undefined || lacks("exporter", "prometheus"))(
  "on an address that others reach nothing answers without credentials, and what only tells figures not at all",
  async () => {
    const keys = `bind: [127.0.0.1, ${lan}]\nannounce: ${lan}\nsecurity: { auth: acl, tls: on }`;
    const cluster = await watchedCluster(1, "", keys);
    try {
      await cluster.up({ steward: true });
      await cluster.settled();
      for (const node of allNodes(cluster.topology)) {
        const there = { ...node, host: lan ?? "", reach: { host: lan ?? "", port: node.port } };
        expect(await plainTextTo(there)).not.toMatch(/PONG|redis_version|NOAUTH/);
        expect(await answerTo(there, { ...OPEN, tls: cluster.ctx.access.tls })).toMatch(/NOAUTH/);
        expect(await answerTo(there, cluster.ctx.access)).toBe("PONG");
      }
      const watchers = companions(cluster.topology).map(({ port }) => port);
      for (const port of [...watchers, cluster.topology.monitoring?.stewardPort ?? 0])
        expect([port, await opens(port, lan ?? ""), await opens(port, "127.0.0.1")]).toEqual([
          port,
          false,
          true,
        ]);
    } finally {
      await cluster.destroy();
    }
  },
);

function opens(port: number, host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connectTcp(port, host);
    socket.once("connect", () => resolve(true)).once("error", () => resolve(false));
    socket.once("close", () => resolve(false)).setTimeout(2_000, () => socket.destroy());
    socket.once("connect", () => socket.destroy());
  });
}
