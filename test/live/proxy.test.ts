import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createConnection, createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { connect as tlsConnect } from "node:tls";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { until } from "../../src/clock.ts";
import type { Diagnosis } from "../../src/cluster/doctor/diagnosis.ts";
import { behindProxy, leadsToMaster } from "../../src/operations/inspect/proxied.ts";
import { explain } from "../../src/errors.ts";
import { beforeSwitchover, switchover } from "../../src/operations/switchover.ts";
import type { Access } from "../../src/redis/access.ts";
import { connect, type RedisConnection } from "../../src/redis/client.ts";
import { checkPatienceMs, PROXY } from "../../src/topology/proxy.ts";
import { vedetteInline, vedetteRunning } from "../kit/cli.ts";
import { FEW_CLIENTS, freePorts, LiveCluster } from "../kit/live-cluster.ts";
import { secretsOf } from "../kit/secured.ts";
import { IS_ALL } from "../kit/seldom.ts";
import { lacks } from "../kit/watched-cluster.ts";

const DEADLINE = { deadlineMs: 30_000, everyMs: 50 };

const TLS = "{ auth: acl, tls: on, clientCertificates: required }";

let cluster: LiveCluster;
let port: number;
let masterId = "";
const run = (...args: string[]) => vedetteInline(cluster.dir, ...args);

/** Its tests share a cluster with this `security`, and begin when the proxy leads to the master. */
function withProxy(security: string, moreYaml = ""): void {
  beforeAll(async () => {
    port = await freePorts(2);
    const proxy = `proxy: { writePort: ${port}, readPort: ${port + 1}, check: 1s }`;
    cluster = await LiveCluster.started(`${FEW_CLIENTS}security: ${security}\n${proxy}\n${moreYaml}`, {
      steward: true,
    });
  }, 60_000);
  afterAll(async () => cluster?.destroy());
  beforeEach(async () => {
    await cluster.settled();
    await leads();
    masterId = await cluster.master();
  });
}

async function leads(): Promise<void> {
  expect(await until(() => leadsToMaster(cluster.ctx), DEADLINE)).toBe(true);
}

/** As an application, which may do no more than it needs. */
function through(at = port, access: Access = cluster.ctx.accessOf("application")): Promise<RedisConnection> {
  return connect({ host: "127.0.0.1", port: at, ...access, deadlineMs: 2_000 });
}

/** The port of whoever answers. */
async function whoAnswers(at = port): Promise<number> {
  const redis = await through(at, cluster.ctx.access);
  try {
    return Number(/^tcp_port:(\d+)/m.exec(String(await redis.call("INFO", "server")))?.[1]);
  } finally {
    redis.close();
  }
}

async function masterPort(): Promise<number> {
  return cluster.topology.redis.nodes.find(({ id }) => id === masterId)?.port ?? 0;
}

async function ended(redis: RedisConnection): Promise<boolean> {
  let gone = false;
  redis.onClose(() => (gone = true));
  return (await until(async () => gone, DEADLINE)) === true;
}

async function proxyPid(): Promise<number> {
  const seen = (await cluster.runtime.companions.inspect()).find(({ node }) => node === PROXY);
  return seen?.pid ?? 0;
}

describe.skipIf(lacks("proxy"))("the proxy of a cluster with users and TLS", () => {
  withProxy(TLS);

  it("leads to the master, and for reading to a replica", async () => {
    expect(await whoAnswers()).toBe(await masterPort());
    expect(await until(async () => (await whoAnswers(port + 1)) !== (await masterPort()), DEADLINE)).toBe(
      true,
    );
    const redis = await through();
    expect(await redis.call("SET", "through", "the proxy")).toBe("OK");
    redis.close();
    expect(await cluster.call(masterId, "GET", "through")).toBe("the proxy");
  });

  it("lets nobody in whom the nodes would not", async () => {
    const { tls, username } = cluster.ctx.accessOf("application");
    const ping = async (access: Access) => {
      const redis = await through(port, access);
      try {
        return String(await redis.call("PING"));
      } finally {
        redis.close();
      }
    };
    expect(await ping(cluster.ctx.accessOf("application"))).toBe("PONG");
    await expect(ping({ username, password: "x", tls })).rejects.toThrow(/WRONGPASS/);
    const { cert: _, key: __, ...unnamed } = tls ?? {};
    await expect(ping({ ...cluster.ctx.accessOf("application"), tls: unnamed })).rejects.toThrow();
    await expect(ping({ ...cluster.ctx.accessOf("application"), tls: null })).rejects.toThrow();
  });

  it("keeps no place for those who do not say who they are", async () => {
    const idle = await through();
    const silent = createConnection(port, "127.0.0.1").on("error", () => {});
    // Through the handshake, and then nothing: a certificate is no name.
    const { tls } = cluster.ctx.access;
    const greeted = tlsConnect({ port, host: "127.0.0.1", ...tls, checkServerIdentity: () => undefined });
    greeted.on("error", () => {});
    expect(await until(async () => silent.closed && greeted.closed, DEADLINE)).toBe(true);
    // A client that has said who it is may be silent for as long as it likes.
    expect(await idle.call("PING")).toBe("PONG");
    idle.close();
  });

  it("comes back when strangers have had all places of the master and of a Sentinel, which the steward ends", async () => {
    const { port: to = 0 } = cluster.topology.redis.nodes.find(({ id }) => id === masterId) ?? {};
    const [, before = ""] = (await cluster.call(masterId, "CONFIG", "GET", "maxclients")) as string[];
    await cluster.call(masterId, "CONFIG", "SET", "maxclients", "60");
    const [sentinel] = cluster.topology.sentinel.nodes;
    const silent = [to, sentinel.port].flatMap((each) =>
      Array.from({ length: 60 }, () => createConnection(each, "127.0.0.1").on("error", () => {})),
    );
    expect(await until(async () => silent.every(({ closed }) => closed), DEADLINE)).toBe(true);
    await cluster.call(masterId, "CONFIG", "SET", "maxclients", before);
    await leads();
  });

  it("keeps secrets to its owner", async () => {
    const dir = join(cluster.topology.stateDir, "proxy");
    const modes = readdirSync(dir).map((name) => [
      name,
      (statSync(join(dir, name)).mode & 0o077).toString(8),
    ]);
    expect(modes.length).toBeGreaterThan(4);
    expect(modes.filter(([, others]) => others !== "0")).toEqual([]);
    const command = execFileSync("ps", ["-o", "args=", "-ww", "-p", String(await proxyPid())], {
      encoding: "utf8",
    });
    expect(command).toContain("haproxy.cfg");
    for (const secret of secretsOf(cluster)) {
      expect(command).not.toContain(secret);
      expect(command).not.toContain(Buffer.from(secret).toString("hex"));
    }
  });

  it("moves with the master, shows nobody a node that only reads, and leaves nobody behind", async () => {
    const idle = await through();
    const errors: string[] = [];
    let written = 0;
    const end = new AbortController();
    const client = async () => {
      let redis: RedisConnection | null = null;
      while (!end.signal.aborted)
        try {
          redis ??= await through();
          await redis.call("SET", "moving", "1");
          written += 1;
        } catch (error) {
          errors.push(explain(error));
          redis?.close();
          redis = null;
        }
      redis?.close();
    };
    const clients = Promise.all([client(), client(), client()]);
    const moved = await switchover(
      cluster.ctx,
      { to: null, reason: "a test", by: "test" },
      AbortSignal.timeout(30_000),
    );
    expect(moved.to).not.toBe(masterId);
    expect(await ended(idle)).toBe(true);
    await leads();
    expect(await whoAnswers()).not.toBe(await masterPort());
    const before = written;
    expect(await until(async () => written > before + 100, DEADLINE)).toBe(true);
    end.abort();
    await clients;
    expect(errors.length).toBeGreaterThan(0);
    expect(errors.filter((each) => /READONLY|NOREPLICAS/.test(each))).toEqual([]);
  });

  it("ends the connections to a frozen master, and leads to its successor", async () => {
    const [idle, reading] = [await through(), await through(port + 1)];
    const pid = (await cluster.runtime.inspect()).find(({ node }) => node === masterId)?.pid ?? 0;
    process.kill(pid, "SIGSTOP");
    try {
      expect(await ended(idle)).toBe(true);
      await leads();
      expect(await whoAnswers()).not.toBe(await masterPort());
    } finally {
      process.kill(pid, "SIGCONT");
      reading.close();
    }
  });
});

// These are not about TLS, with which each check is a handshake with every node and Sentinel: most of what they would cost.
describe.skipIf(lacks("proxy"))("the proxy of a cluster with users", () => {
  withProxy(IS_ALL ? TLS : "{ auth: acl }", "supervise: { restrictApplication: on }\n");

  it("leaves places to whoever runs the cluster when an application takes all of a node", async () => {
    const [, before = ""] = (await cluster.call(masterId, "CONFIG", "GET", "maxclients")) as string[];
    await cluster.call(masterId, "CONFIG", "SET", "maxclients", "60");
    const at = await masterPort();
    const taken = await Promise.allSettled(Array.from({ length: 60 }, () => through(at)));
    expect(taken.map(({ status }) => status)).toContain("rejected");
    // A check of the proxy that ends leaves a place, too, which is not what is promised.
    const madeRoom = async () => /ended \d+ connections that took the places of others/.test(cluster.logs());
    expect(await until(madeRoom, DEADLINE)).toBe(true);
    const inside = await until(() => through(at, cluster.ctx.access).catch(() => null), DEADLINE);
    expect(await inside?.call("CONFIG", "SET", "maxclients", before)).toBe("OK");
    inside?.close();
    for (const each of taken) if (each.status === "fulfilled") each.value.close();
  });

  it("turns away newcomers alone when it has no files left, and its checks go on", async () => {
    const { pid: steward } = await cluster.runtime.steward();
    // A process that the steward starts has the steward's limits.
    expect(spawnSync("prlimit", ["--pid", String(steward), "--nofile=256:256"]).status).toBe(0);
    const before = await proxyPid();
    process.kill(before, "SIGKILL");
    await until(async () => ![0, before].includes(await proxyPid()), DEADLINE);
    await leads();
    const inside: RedisConnection[] = [];
    const refused = async () => {
      const redis = await through().catch(() => null);
      if (redis !== null) inside.push(redis);
      return redis === null || inside.length > 130;
    };
    await until(refused, { ...DEADLINE, everyMs: 1 });
    try {
      expect(inside.length).toBeGreaterThan(40);
      expect(inside.length).toBeLessThan(80);
      let gone = 0;
      for (const redis of inside) redis.onClose(() => (gone += 1));
      // Two checks that find no place, each as patient as a check may be.
      const lost = async () => gone > 0;
      expect(await until(lost, { deadlineMs: 3 * checkPatienceMs(cluster.topology.sentinel) })).toBeNull();
    } finally {
      for (const redis of inside) redis.close();
      await cluster.runtime.killSteward();
      await cluster.runtime.startSteward();
      process.kill(await proxyPid(), "SIGKILL");
    }
  });

  it("leaves its clients where they are while nodes take other ports, and leads to those afterwards", async () => {
    const idle = await through();
    const base = await freePorts(10);
    const file = join(cluster.dir, "vedette.yaml");
    const text = readFileSync(file, "utf8");
    writeFileSync(
      file,
      text.replaceAll(/\bport: \d+(\d)\b/g, (_, last) => `port: ${base + Number(last)}`),
    );
    const up = vedetteRunning(cluster.dir, "up");
    const done = once(up, "exit");
    const said: string[] = [];
    up.stderr?.on("data", (chunk: Buffer) => said.push(chunk.toString()));
    const isReplaced = async () => said.join("").includes("redis-proxy started");
    expect(await until(isReplaced, { ...DEADLINE, everyMs: 5 })).toBe(true);
    expect(await idle.call("PING")).toBe("PONG");
    expect(await done).toEqual([0, null]);
    cluster = LiveCluster.open(cluster.dir);
    await cluster.settled();
    await leads();
    idle.close();
  });

  it("does not keep a move from its end when a Sentinel has told the old master first", async () => {
    const request = { to: null, reason: "a test", by: "test" };
    const isAllowed = () =>
      beforeSwitchover(cluster.ctx, null).then(
        () => true,
        () => false,
      );
    expect(await until(isAllowed, DEADLINE)).toBe(true); // the last move may have been a moment ago
    const moving = switchover(cluster.ctx, request, AbortSignal.timeout(30_000));
    const others = cluster.redis().filter((id) => id !== masterId);
    const promoted = async () =>
      (await Promise.all(others.map((id) => cluster.call(id, "ROLE").catch(() => "")))).some((role) =>
        String(role).startsWith("master"),
      );
    expect(await until(promoted, { ...DEADLINE, everyMs: 1 })).toBe(true);
    // As it does at the end of what it tells one (sentinelSendSlaveOf); the proxy needs longer than this for its next checks.
    const ends = () =>
      cluster.call(masterId, "CLIENT", "KILL", "TYPE", "normal").then(
        () => true,
        () => false, // the move ends clients, too, us among them
      );
    expect(await until(ends, { ...DEADLINE, everyMs: 1 })).toBe(true);
    expect((await moving).to).not.toBe(masterId);
    expect(await cluster.master()).not.toBe(masterId);
  });

  it("passes a drill", async () => {
    const done = await run("drill", "kill", "--through", "proxy", "--yes", "--json", "-");
    expect(done.code, done.err).toBe(0);
    const suite = JSON.parse(done.out) as { through: string; scenarios: { runs: { writes: object }[] }[] };
    expect(suite.through).toBe("proxy");
    // A write that the dead master took and did not answer is written again: that may be twice, and is not lost.
    expect(suite.scenarios[0]?.runs[0]?.writes).toMatchObject({ lost: 0 });
  });

  it("goes on as it was while somebody else has its new port", async () => {
    const file = join(cluster.dir, "vedette.yaml");
    const text = readFileSync(file, "utf8");
    const squatter = createServer().listen(0, "127.0.0.1");
    await once(squatter, "listening");
    const { port: taken } = squatter.address() as AddressInfo;
    const before = await proxyPid();
    writeFileSync(file, text.replace(`writePort: ${port}`, `writePort: ${taken}`));
    const up = await run("up");
    const health = await run("health");
    squatter.close();
    writeFileSync(file, text); // what a person does who reads that
    expect((await run("up")).code).toBe(0);
    expect(up.code, up.err).toBe(0);
    expect(up.err).toContain(`redis-proxy goes on as it was: port ${taken} is taken by`);
    expect(health).toMatchObject({
      code: 1,
      out: expect.stringContaining(`is still at ${IS_ALL ? "rediss" : "redis"}://127.0.0.1:${port}, `),
    });
    expect(await proxyPid()).toBe(before);
    await leads();
  });

  it("is found out when it hangs, and started again once it is killed", async () => {
    const pid = await proxyPid();
    process.kill(pid, "SIGSTOP");
    const found = (
      JSON.parse((await run("doctor", "--json")).out) as { findings: Diagnosis[] }
    ).findings.find(({ code }) => code === "PROXY_LEADS_NOWHERE");
    process.kill(pid, "SIGKILL");
    expect(found).toMatchObject({ severity: "error", action: expect.stringContaining(`kill -9 ${pid}`) });
    await leads();
    expect((await run("doctor", "--json")).out).not.toContain("PROXY_LEADS_NOWHERE");
  });

  it("is started again by the steward, and led nobody to a master that the Sentinels do not name", async () => {
    const impostor = cluster.redis().find((id) => id !== masterId) ?? "";
    const role = async () => ((await cluster.call(impostor, "ROLE")) as unknown[])[0];
    // Sentinels would make it follow again within seconds, which may be too soon.
    await cluster.call(impostor, "ACL", "SETUSER", "sentinel", "-slaveof");
    await cluster.call(impostor, "REPLICAOF", "NO", "ONE");
    try {
      expect(await role()).toBe("master");
      const written = await throughRestart();
      expect(await role()).toBe("master");
      expect(await cluster.call(impostor, "EXISTS", ...written)).toBe(0);
      expect(await cluster.call(masterId, "EXISTS", ...written)).toBe(written.length);
    } finally {
      await cluster.call(impostor, "REPLICAOF", "127.0.0.1", String(await masterPort()));
      await cluster.call(impostor, "ACL", "SETUSER", "sentinel", "+slaveof");
    }
  });

  /** Kills the proxy, and writes through it until it is there again and some writes longer: which keys were written. */
  async function throughRestart(): Promise<string[]> {
    const before = await proxyPid();
    process.kill(before, "SIGKILL");
    const written: string[] = [];
    const enough = async () => {
      const pid = await proxyPid();
      const redis = await through().catch(() => null);
      if (redis === null) return false;
      const key = `after ${before}: ${written.length}`;
      if ((await redis.call("SET", key, "x").catch(() => null)) === "OK") written.push(key);
      redis.close();
      return pid > 0 && pid !== before && written.length >= 40;
    };
    expect(await until(enough, { ...DEADLINE, everyMs: 10 })).toBe(true);
    return written;
  }
});

it.skipIf(lacks("proxy"))("a proxy moves with the master without waiting for its next checks", async () => {
  const port = await freePorts(1);
  const yaml = "redis: { port: BASE, replicas: 1 }\nsecurity: { auth: acl }\n";
  const cluster = await LiveCluster.started(
    `${yaml}proxy: { writePort: ${port}, readPort: off, check: 10s }\n`,
  );
  onTestFinished(() => cluster.destroy());
  const runIdOf = async (id: string) =>
    (await cluster.settled()).nodes.find(({ node }) => node === id)?.runId ?? "";
  await cluster.settled();
  expect(await until(() => leadsToMaster(cluster.ctx), DEADLINE)).toBe(true);
  // Its first check finds no replica, as happens by chance where both are started at once.
  await cluster.kill("redis-slave-1");
  await cluster.kill(PROXY);
  await cluster.runtime.companions.start(PROXY);
  expect(await until(() => leadsToMaster(cluster.ctx), DEADLINE)).toBe(true);
  await cluster.start("redis-slave-1");
  await cluster.settled();
  for (const next of ["redis-slave-1", "redis-master"]) {
    const moved = await vedetteInline(cluster.dir, "switchover", "--to", next, "--yes");
    expect(moved.code, moved.err).toBe(0);
    // A Sentinel may end the connection of one who asks (sentinelSendSlaveOf), but the first answer is the new master's.
    const first = await until(() => behindProxy(cluster.ctx), { deadlineMs: 1_500 });
    expect(first?.runId).toBe(await runIdOf(next));
  }
});

it.skipIf(lacks("proxy"))(
  "of two who start the proxy at once, one does: nobody would ever end the other",
  async () => {
    const cluster = await LiveCluster.create(`proxy: { writePort: ${await freePorts(1)}, readPort: off }\n`);
    const { companions } = cluster.runtime;
    onTestFinished(() => cluster.destroy());
    await companions.prepare();
    const started = await Promise.all([companions.start(PROXY), companions.start(PROXY)]);
    expect(started.map(({ already }) => already)).toEqual([false, true]);
  },
);
