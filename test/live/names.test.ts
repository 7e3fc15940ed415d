/** @module-tag extended */
import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { can } from "../../src/cluster/can.ts";
import { findings } from "../../src/cluster/findings.ts";
import { vedetteInline } from "../kit/cli.ts";
import { LiveCluster, OPEN_DOORS } from "../kit/live-cluster.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";

/** Without a steward: what is proven is proven of records, safe start and Sentinels. */
const shared = sharedCluster(() => LiveCluster.started(OPEN_DOORS));
let cluster: LiveCluster;
beforeEach(async () => {
  cluster = LiveCluster.open(shared().dir); // where the topology has it by now
  await cluster.settled();
});

async function typed(command: string, expected = 0): Promise<string> {
  const { code, err } = await vedetteInline(cluster.dir, ...command.split(" "));
  expect(code, `${command}: ${err}`).toBe(expected);
  return err;
}

const worst = async () => findings(cluster.topology, await cluster.look())[0];

it("nodes that change addresses with one another keep their places, their data and their epochs", async () => {
  await cluster.failOver();
  await cluster.start("redis-master");
  await cluster.settled();
  await cluster.write("kept", "1");
  const before = await cluster.look();
  const ids = () => Promise.all(cluster.sentinels().map((id) => cluster.call(id, "SENTINEL", "MYID")));
  const own = await ids();

  const file = join(cluster.dir, "vedette.yaml");
  const [first, second, third] = cluster.topology.redis.nodes.map(({ port }) => port);
  const [one, two] = cluster.topology.sentinel.nodes.map(({ port }) => port);
  const redis = `nodes: { redis-master: { port: ${second} }, redis-slave-1: { port: ${third} }, redis-slave-2: { port: ${first} } }`;
  const sentinels = `nodes: { redis-sentinel-1: { port: ${two} }, redis-sentinel-2: { port: ${one} } }`;
  const text = readFileSync(file, "utf8");
  writeFileSync(
    file,
    text.replace(/^redis: \{/m, `redis: { ${redis},`).replace(/^sentinel: \{/m, `sentinel: { ${sentinels},`),
  );

  cluster = LiveCluster.open(cluster.dir);
  expect(await worst()).toMatchObject({
    code: "ELSEWHERE",
    action: expect.stringMatching(/^vedette up applies/),
  });
  expect(await typed("switchover --yes", 1)).toContain("the addresses in vedette.yaml have changed");
  expect(await typed("up", 2)).toMatch(
    /nodes take one another's places; nothing was touched[^]*vedette restart --all-at-once applies the change/,
  );
  await typed("restart --all-at-once --yes");

  const after = await cluster.settled();
  expect(after.master?.node).toBe(before.master?.node);
  expect(after.master?.port).not.toBe(before.master?.port);
  expect(after.epoch).toBe(before.epoch);
  expect(await cluster.call(await cluster.master(), "GET", "kept")).toBe("1");
  expect(await ids()).toEqual(own);
});

describe("a server that is none of the cluster's and copies its master", () => {
  let stranger: ChildProcess;
  let port: number;
  beforeEach(async () => {
    port = Math.min(...cluster.topology.redis.nodes.map((node) => node.port)) + 9; // claimed with the others
    const { host = "", port: of } = (await cluster.look()).master ?? {};
    const args = ["--port", `${port}`, "--replicaof", host, `${of}`, "--replica-priority", "1"];
    stranger = spawn("redis-server", [...args, "--save", "", "--dir", cluster.dir, "--bind", "127.0.0.1"], {
      stdio: "ignore",
    });
    await found("FOREIGN_REPLICA");
  });
  afterEach(async () => {
    if (stranger.exitCode !== null || stranger.signalCode !== null) return;
    stranger.kill("SIGKILL");
    await once(stranger, "exit");
  });

  const found = async (code: string) => {
    await cluster.eventually(code, (now) =>
      findings(cluster.topology, now).some((finding) => finding.code === code),
    );
    return findings(cluster.topology, await cluster.look()).find((finding) => finding.code === code);
  };

  const promoted = async () => {
    await cluster.call("redis-sentinel-1", "SENTINEL", "FAILOVER", cluster.topology.name);
    const move = { operation: "switchover", to: null, lastMoveAt: Date.now() } as const;
    await cluster.eventually(
      "it is master, and can be left",
      (now) => now.master?.port === port && can(cluster.topology, now, move) === null,
    );
  };
  const redis = (command: string) =>
    execFileSync("redis-cli", ["-p", String(port), ...command.split(" ")], { encoding: "utf8" }).trim();

  it("is told of before it is promoted, and can be left and overruled with all that it took", async () => {
    expect(await typed("test-failover --yes", 1)).toContain("the next failover would promote it first");
    await promoted();
    expect(redis("SET taken 1")).toBe("OK");
    const home = (await found("MASTER_UNKNOWN"))?.action ?? "";
    expect(home).toMatch(/^vedette switchover --to redis-/);
    await typed(`${home.replace("vedette ", "")} --yes`);
    expect(home).toContain(await cluster.master());
    expect(await cluster.call(await cluster.master(), "GET", "taken")).toBe("1");
    expect(redis("CONFIG GET min-replicas-to-write")).toBe("min-replicas-to-write\n0"); // as it was

    await promoted();
    for (const up of ["up", "up --force-master redis-slave-2 --yes"])
      expect(await typed(up, up === "up" ? 2 : 1)).toContain("vedette switchover --to");
    await typed("down");
    expect(await typed("up", 2)).toContain(`its master is 127.0.0.1:${port}, which is not in vedette.yaml`);
    await typed("up --force-master redis-slave-2 --yes");
    expect(await cluster.master()).toBe("redis-slave-2");
    expect(await cluster.call("redis-slave-2", "GET", "taken")).toBe("1");
    expect(redis("ROLE")).toMatch(/^master/); // nobody has touched it
    const { aside } = await cluster.runtime.data.room("redis-slave-1");
    expect(
      aside.map((dir) => readdirSync(dir)),
      "what it held before it copied the forced one",
    ).toEqual([expect.arrayContaining(["appendonlydir"])]);
  });
});
