import { once } from "node:events";
import { createServer, type Server } from "node:net";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { systemClock, until } from "../../src/clock.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { askWrites } from "../../src/operations/inspect/writes.ts";
import type { RedisNode } from "../../src/topology/model.ts";
import { vedetteInline } from "../kit/cli.ts";
import { freePorts, LiveCluster, OPEN_DOORS } from "../kit/live-cluster.ts";
import { OldServer } from "../kit/old-server.ts";
import { Patient } from "../kit/patient.ts";
import { lacks } from "../kit/watched-cluster.ts";

// The findings that advice.test.ts and doctor.test.ts do not cover: each fault is made, seen as just this finding, and gone after its advice.
let cluster: LiveCluster;
let patient: Patient;

beforeAll(async () => {
  cluster = await LiveCluster.started(OPEN_DOORS);
  await cluster.settled();
});
afterAll(() => cluster?.destroy());

beforeEach(async () => {
  patient = await Patient.come(cluster, ["STEWARD_DOWN"]);
});

async function type(...args: string[]): Promise<void> {
  const { code, err } = await vedetteInline(cluster.dir, ...args);
  expect(code, `vedette ${args.join(" ")}: ${err}`).toBe(0);
}

/** Takes a port. A process that was killed is gone a moment before its sockets are. */
async function occupying(port: number): Promise<Server> {
  const attempt = async () => {
    const server = createServer().listen(port, "127.0.0.1");
    return once(server, "listening").then(
      () => server,
      () => null,
    );
  };
  const server = await until(attempt, { deadlineMs: 10_000 });
  if (server === null) throw new Error(`port ${port} does not get free`);
  return server;
}

/** Without a steward, of which the tests know. */
const up = () => type("up", "--no-steward");

it("a healthy cluster has advice alone", async () => {
  const found = (await patient.look()).filter(({ code }) => code !== "STEWARD_DOWN");
  expect(found.map(({ code, severity }) => `${severity} ${code}`)).toEqual(
    ["ONE_HOST", "EVICTION", "NO_BACKUP", "NO_WRITE_FENCE"].map((code) => `info ${code}`),
  );
});

it("advice can be dismissed, with a reason that is kept, and nothing else", async () => {
  const told = async (command: string) => (await vedetteInline(cluster.dir, command)).out;
  expect(await vedetteInline(cluster.dir, "dismiss", "ONE_HOST")).toMatchObject({ code: 2 });
  expect(await vedetteInline(cluster.dir, "dismiss", "NO_SUCH", "--reason", "x")).toMatchObject({ code: 2 });
  await type("dismiss", "one_host", "--reason", "the second one comes in May");
  const warning = await vedetteInline(cluster.dir, "dismiss", "STEWARD_DOWN", "--reason", "it is a test");
  expect(warning).toMatchObject({ code: 1, err: expect.stringContaining("it is no advice") });
  expect(await told("status")).not.toContain("ONE_HOST");
  expect(await told("doctor")).toMatch(/dismissed: ONE_HOST, by .*: the second one comes in May/);
  await type("dismiss", "ONE_HOST", "--undo");
  expect(await told("status")).toContain("ONE_HOST");
});

it("status begins with whether clients can write, which is asked of the master; health waits for it", async () => {
  const status = async () => (await vedetteInline(cluster.dir, "status")).out.split("\n")[0];
  const serving = (...args: string[]) => vedetteInline(cluster.dir, "health", "--serving", ...args);
  expect(await status()).toMatch(/ writes OK$/);
  const master = await cluster.master();
  await cluster.call(master, "CONFIG", "SET", "min-replicas-to-write", "9");
  expect(await status()).toMatch(/NO WRITES: the master .* refuses them: fewer replicas are in sync/);
  expect(await serving("--wait", "1s")).toMatchObject({
    code: 1,
    out: expect.stringMatching(/^FAIL +writes/),
  });
  const waiting = serving("--wait", "60s");
  await cluster.call(master, "CONFIG", "SET", "min-replicas-to-write", "0");
  expect(await waiting).toMatchObject({ code: 0 });
  expect(await cluster.call(master, "DBSIZE")).toBe(0);
});

it("takes a replica that is named master, and a master that has paused its writers, for no writes", async () => {
  const snapshot = await cluster.look();
  const [master, replica] = cluster.topology.redis.nodes as [RedisNode, RedisNode];
  const askedOf = ({ id, host, port }: RedisNode) =>
    askWrites(cluster.ctx, { ...snapshot, master: { ...snapshot.master!, node: id, host, port } });
  expect(await askedOf(master)).toMatchObject({ ok: true });
  expect(await askedOf(replica)).toMatchObject({
    ok: false,
    reason: expect.stringContaining("it is a replica now"),
  });

  // Not the cluster's own: Sentinels would take one that holds back their hello for down.
  const paused = await OldServer.start();
  onTestFinished(() => paused.stop());
  const { port } = paused;
  const guest = { host: master.host, port, copied: true } as NonNullable<Snapshot["guest"]>;
  const asked = () =>
    askWrites(cluster.ctx, { ...snapshot, guest, master: { ...snapshot.master!, node: null, port } });
  expect(await asked()).toMatchObject({ ok: true });
  await paused.call("CLIENT", "PAUSE", "60000", "WRITE");
  expect(await asked()).toMatchObject({ ok: false, reason: expect.stringContaining("does not answer") });
});

describe("Sentinels", () => {
  it("SENTINELS_DISAGREE, when one was told another master by hand", async () => {
    const { name, redis } = cluster.topology;
    const id = "redis-sentinel-2";
    await cluster.call(id, "SENTINEL", "REMOVE", name);
    const { host, port } = redis.nodes[1] ?? redis.nodes[0];
    await cluster.call(id, "SENTINEL", "MONITOR", name, host, String(port), "2");
    const found = await patient.finds("SENTINELS_DISAGREE");
    const [, call = ""] =
      /vedette connect (\S+ -- SENTINEL REMOVE \S+), then vedette restart/.exec(found.action) ?? [];
    expect(call).toBe(`${id} -- SENTINEL REMOVE ${name}`);
    await cluster.call(id, "SENTINEL", "REMOVE", name);
    await type("restart", id);
    await patient.isWell();
  });

  it("SENTINEL_TILT, after one was paused", async () => {
    const id = "redis-sentinel-3";
    await cluster.runtime.fault(id, "hang");
    await patient.shows(`SENTINEL_DOWN ${id}`);
    await systemClock.sleep(2_100); // allow-sleep: a clock that has jumped by two seconds is what makes it
    await cluster.runtime.fault(id, "continue");
    expect((await patient.shows(`SENTINEL_TILT ${id}`)).action).toContain("vedette status --watch");
    await patient.isWell();
  });

  it("SENTINEL_MISSES_PEER and SENTINEL_MISSES_REPLICA, after it was told to forget them", async () => {
    const id = "redis-sentinel-1";
    // They would find it again within half a second.
    for (const each of cluster.sentinels())
      await cluster.call(each, "SENTINEL", "DEBUG", "publish-period", "8000", "info-period", "8000");
    await cluster.call(id, "SENTINEL", "RESET", cluster.topology.name);
    await patient.finds(`SENTINEL_MISSES_PEER ${id}`);
    await patient.finds(`SENTINEL_MISSES_REPLICA ${id}`);
    await up(); // which gives them their periods back
    await patient.isWell();
  });
});

describe("the master", () => {
  it("MASTER_NOT_NAMED, when somebody has exchanged roles by hand", async () => {
    const [{ port }, other] = cluster.topology.redis.nodes;
    expect(await cluster.master()).toBe("redis-master");
    await cluster.call(other?.id ?? "", "REPLICAOF", "NO", "ONE");
    await cluster.call("redis-master", "REPLICAOF", "127.0.0.1", String(other?.port));
    const found = await patient.finds(`MASTER_NOT_NAMED ${other?.id}`);
    expect(found.action).toBe(`vedette restart ${other?.id}`);
    await cluster.call("redis-master", "REPLICAOF", "NO", "ONE");
    expect(await vedetteInline(cluster.dir, "stop", other?.id ?? "")).toMatchObject({
      code: 2,
      err: expect.stringContaining("answers as master, though no majority"),
    });
    await type("restart", other?.id ?? "");
    await cluster.eventually("it follows again", ({ nodes }) => nodes[1]?.follows?.port === port);
    await patient.isWell();
  });

  it("MASTER_DOWN, until the Sentinels have replaced it", async () => {
    const old = await cluster.master();
    await cluster.kill(old);
    expect((await patient.shows(`MASTER_DOWN ${old}`)).action).toBe("vedette status --watch");
    await cluster.movedFrom(old);
    await patient.finds(`NODE_DOWN ${old}`);
    await up();
    await patient.isWell();
  });
});

describe("the whole cluster", () => {
  it("PAUSED, on request", async () => {
    await type("pause", "--for", "5m");
    expect((await patient.finds("PAUSED")).severity).toBe("info");
    await type("resume");
    await patient.isWell();
  });

  it("NOT_STARTED, and nothing else", async () => {
    await type("down", "--yes");
    const all = await patient.look();
    expect(all.map(({ code, action }) => [code, action])).toEqual([["NOT_STARTED", "vedette up"]]);
    await up();
    await patient.isWell();
  });
});

describe.skipIf(lacks("exporter", "proxy"))("a small cluster with others beside it", () => {
  let small: LiveCluster;
  let looking: Patient;
  beforeAll(async () => {
    const port = await freePorts(5);
    small = await LiveCluster.started(
      `redis: { port: BASE, replicas: 0, config: { appendonly: no, save: "" } }
sentinel: { port: SENTINELS, count: 1, quorum: 1 }
monitoring: { exporters: { port: ${port} }, steward: { port: ${port + 2} }, prometheus: off, grafana: off }
proxy: { writePort: ${port + 3}, readPort: ${port + 4} }
${OPEN_DOORS}`,
    );
    looking = await Patient.come(small, ["STEWARD_DOWN"]);
  });
  afterAll(() => small?.destroy());

  const processOf = async (id: string) =>
    (await small.runtime.companions.inspect()).find(({ node }) => node === id);
  const smallUp = async () => {
    const { code, err } = await vedetteInline(small.dir, "up", "--no-steward");
    expect(code, err).toBe(0);
  };

  it("is told what it does without: FEW_SENTINELS, NO_REPLICAS, EVICTION, PERSISTENCE_OFF", async () => {
    const codes = (await looking.look()).map(({ code }) => code);
    expect(codes).toEqual(
      expect.arrayContaining(["FEW_SENTINELS", "NO_REPLICAS", "EVICTION", "PERSISTENCE_OFF"]),
    );
  });

  it.each([
    ["COMPANION_DOWN", "redis-exporter-master"],
    ["PROXY_DOWN", "redis-proxy"],
  ])("%s %s, when it was killed", async (code, id) => {
    process.kill((await processOf(id))?.pid ?? NaN, "SIGKILL");
    const found = await looking.shows(`${code} ${id}`);
    expect(found.action).toBe("vedette up");
    await smallUp();
    await looking.isWell();
    // The kernel closes a dead process's sockets a moment after it is gone: they are nobody else's.
    process.kill((await processOf(id))?.pid ?? NaN, "SIGKILL");
    await smallUp();
    expect((await processOf(id))?.state).toBe("running");
  });

  it("COMPANION_BLOCKED and COMPANION_MISSING, PROXY_MISSING", async () => {
    const [exporter, proxy] = ["redis-exporter-master", "redis-proxy"];
    const { url = "" } = (await processOf(exporter)) ?? {};
    for (const id of [exporter, proxy]) await small.runtime.stop(id, "kill", 5_000);
    const squatter = await occupying(Number(new URL(url).port));
    const blocked = await looking.finds(`COMPANION_BLOCKED ${exporter}`);
    expect(blocked.action).toContain("monitoring.exporters.port");
    squatter.close();
    const path = process.env["PATH"];
    process.env["PATH"] = "/nowhere";
    try {
      expect((await looking.finds(`PROXY_MISSING ${proxy}`)).action).toContain("install it");
      expect((await looking.finds(`COMPANION_MISSING ${exporter}`)).severity).toBe("info");
    } finally {
      process.env["PATH"] = path;
    }
    await smallUp();
    await looking.isWell();
  });
});
