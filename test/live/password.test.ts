import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Finding } from "../../src/cluster/finding.ts";
import { until } from "../../src/clock.ts";
import { connect } from "../../src/redis/client.ts";
import { exporterId, requireCompanion, urlOf } from "../../src/topology/companions.ts";
import { requireNode } from "../../src/operations/context.ts";
import { allNodes, dial } from "../../src/topology/model.ts";
import { secretFile } from "../../src/topology/security.ts";
import { vedette, vedetteInline } from "../kit/cli.ts";
import { isAlone, Neighbour } from "../kit/neighbour.ts";
import { FakeRedis } from "../kit/fake-redis.ts";
import { freePorts, LiveCluster } from "../kit/live-cluster.ts";
import { seldom } from "../kit/seldom.ts";
import { lacks } from "../kit/watched-cluster.ts";

describe("a password that nobody has named", () => {
  let cluster: LiveCluster;
  let secret: string;
  const run = (...args: string[]) => vedette(cluster.dir, ...args);
  const inline = (...args: string[]) => vedetteInline(cluster.dir, ...args);

  beforeAll(async () => {
    const port = await freePorts(7);
    const exporters = `exporters: { port: ${port} }, steward: { port: ${port + 6} }`;
    const made = await LiveCluster.create(
      `security: { auth: password }\nmonitoring: { ${exporters}, prometheus: off, grafana: off }`,
    );
    cluster = made;
    const up = run("up");
    expect(up.code, up.err).toBe(0);
    cluster = LiveCluster.open(made.dir);
    secret = readFileSync(secretFile(cluster.topology.security.password) ?? "", "utf8").trim();
    expect(up.out).toContain("clients need the password in ");
    expect(up.out + up.err).not.toContain(secret);
  }, 60_000);

  afterAll(async () => cluster?.destroy());

  it("is asked for by every node and Sentinel", async () => {
    for (const node of allNodes(cluster.topology)) {
      const ask = async (password: string | null) => {
        const redis = await connect({ ...dial(node), password, deadlineMs: 2_000 });
        return redis.call("PING").finally(() => redis.close());
      };
      await expect(ask(null)).rejects.toThrow(/NOAUTH/);
      await expect(ask("wrong")).rejects.toThrow(/WRONGPASS|invalid/);
      expect(await ask(secret)).toBe("PONG");
    }
  });

  it.skipIf(lacks("exporter"))(
    "is told by an exporter to its own node alone, whoever asks it for what",
    async () => {
      const master = cluster.topology.redis.nodes[0];
      await cluster.write("confidential", "what nobody may read");
      const url = urlOf(cluster.topology, requireCompanion(cluster.topology, exporterId(master.id)));
      const get = async (path: string, query: Record<string, string> = {}) =>
        (await fetch(`${new URL(path, url).href}?${new URLSearchParams(query).toString()}`)).text();
      const isUp = async () => /^redis_up 1$/m.test(await get("metrics").catch(() => ""));
      expect(await until(isUp, { deadlineMs: 20_000, everyMs: 100 })).toBe(true);

      const heard: string[] = [];
      const stranger = await FakeRedis.start((command, args) => {
        heard.push([command, ...args].join(" "));
        return "OK";
      });
      const { host, port } = stranger.address;
      for (const user of ["", "exporter@", "default@", "operator:x@"])
        await get("scrape", { target: `redis://${user}${host}:${port}` });
      await stranger.stop();
      expect(heard).toContain("CLIENT SETNAME redis_exporter");
      expect(heard.join("\n")).not.toContain(secret);

      const own = { target: `redis://${master.host}:${master.port}`, "check-single-keys": "confidential" };
      expect(await get("scrape", own)).toMatch(/NOAUTH/);
    },
  );

  it.skipIf(isAlone)(
    "is told by none of ours to another user, who takes the port of a node that is down",
    async () => {
      const [, another, node] = cluster.redis();
      const sentinel = cluster.sentinels().at(-1);
      if (another === undefined || node === undefined || sentinel === undefined)
        throw new Error("three of each");
      for (const id of [sentinel, node]) expect((await inline("stop", id, "--yes")).code).toBe(0);
      const neighbours = await Promise.all(
        [sentinel, node].map((id) => Neighbour.at(requireNode(cluster.topology, id).port)),
      );
      try {
        const { findings } = JSON.parse(run("status", "--json").out) as { findings: Finding[] };
        const told = findings.find(({ code }) => code === "NOT_OURS");
        expect(told?.message).toMatch(
          /and 1 more address are answered by .* of another user .*tell it their passwords/,
        );
        for (const command of ["doctor", `connect ${node} -- PING`])
          expect([command, run(...command.split(" ")).code]).toEqual([command, 1]);
        await cluster.kill(another);
        await cluster.start(another); // safe start asks Sentinels, too
        const isBack = ({ node: id, link }: { node: string; link: string | null }) =>
          id === another && link === "up";
        await cluster.eventually(`${another} is back`, ({ nodes }) => nodes.some(isBack));
      } finally {
        await Promise.all(neighbours.map((each) => each.stop()));
      }
      // Sentinels cannot ask who listens: docs/security.md tells what that means.
      const ours = neighbours.flatMap((each) => each.heard()).filter((said) => !said.includes("sentinel-"));
      expect(ours.filter((said) => said.includes(secret))).toEqual([]);
      for (const id of [sentinel, node]) expect((await inline("start", id)).code).toBe(0);
      await cluster.settled();
    },
  );

  seldom("does not stand in the way of a failover, nor of the old master's return", async () => {
    const before = await cluster.master();
    const done = run("test-failover", "--yes");
    expect(done.code, done.out + done.err).toBe(0);
    const snapshot = await cluster.settled();
    expect(snapshot.master?.node).not.toBe(before);
    expect(run("backup").code).toBe(0);
  });

  it("is in no argument list, environment of others, log, answer, or file that others may read", async () => {
    const told = [
      ["status"],
      ["config", "show"],
      ["health"],
      ["history"],
      ["ps"],
      ["backup", "list"],
      ["validate"],
    ];
    for (const args of told) {
      const { out, err } = run(...args, "--json");
      expect(out + err, args.join(" ")).not.toContain(secret);
    }
    for (const file of filesBelow(cluster.dir)) {
      if (!readFileSync(file).includes(secret)) continue;
      expect(statSync(file).mode & 0o077, file).toBe(0);
      expect(file).not.toMatch(/\.log$|history|\/plans\/|\/backups\//);
    }
    const lines = readdirSync("/proc")
      .filter((name) => /^\d+$/.test(name))
      .map(commandOf);
    expect(lines.filter((line) => line.includes(secret))).toEqual([]);
    expect(lines.filter((line) => line.includes(String(cluster.topology.redis.nodes[0].port)))).not.toEqual(
      [],
    );
  });

  it("goes with the cluster", () => {
    const path = secretFile(cluster.topology.security.password) ?? "";
    expect(run("clean", "--yes").code).toBe(0);
    expect(statSync(path, { throwIfNoEntry: false })).toBeUndefined();
  });
});

function commandOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ");
  } catch {
    return ""; // it has just ended
  }
}

function filesBelow(dir: string): string[] {
  return readdirSync(dir, { withFileTypes: true }).flatMap((entry) => {
    const path = join(dir, entry.name);
    if (entry.isDirectory()) return filesBelow(path);
    return entry.isFile() ? [path] : [];
  });
}
