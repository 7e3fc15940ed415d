import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createConnection, createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { connect as tlsConnect } from "node:tls";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { pollUntil } from "../../../src/base/clock.ts";
import type { Diagnosis } from "../../../src/features/diagnostics/doctor/diagnosis.ts";
import {
  getProxyWriteAddress,
  identifyProxyBackend,
  isProxyRoutingToMaster,
} from "../../../src/engine/proxy-probe.ts";
import { describeError } from "../../../src/base/errors.ts";
import { prepareSwitchover, switchover } from "../../../src/features/failover/switchover/switchover.ts";
import type { ConnectionCredentials } from "../../../src/redis/access.ts";
import { connect, type RedisConnection } from "../../../src/redis/connection.ts";
import { getProxyCheckTimeoutMs, PROXY_ID } from "../../../src/config/settings/proxy-settings.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LOW_MAXCLIENTS_YAML, reserveTestPorts, LiveCluster } from "../../support/live-cluster.ts";
import { listClusterSecrets } from "../../support/attacks/access-probes.ts";
import { inspectAuxServices } from "../../../src/runtimes/interface/aux-service-host.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const POLL_OPTIONS = { timeoutMs: 30_000, intervalMs: 50 };

const TLS_SECURITY = "{ auth: acl, tls: on, clientCertificates: required }";

let cluster: LiveCluster;
let port: number;
let masterId = "";
const run = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);

/**
 * Registers hooks that start a shared cluster with the given `security` setting. Each test starts once the
 * proxy routes to the master.
 */
function setUpProxyCluster(security: string): void {
  beforeAll(async () => {
    port = await reserveTestPorts(2);
    const proxy = `proxy: { writePort: ${port}, readPort: ${port + 1}, checkInterval: 1s }`;
    cluster = await LiveCluster.createAndStart(`${LOW_MAXCLIENTS_YAML}security: ${security}\n${proxy}\n`, {
      supervisor: true,
    });
  }, 60_000);
  afterAll(async () => cluster?.destroy());
  beforeEach(async () => {
    await cluster.waitForConvergence();
    await waitForProxyRouting();
    masterId = await cluster.getMaster();
  });
}

async function waitForProxyRouting(): Promise<void> {
  await waitFor("the proxy to route to the master", () => isProxyRoutingToMaster(cluster.ctx), {
    ...POLL_OPTIONS,
    describeState: () => cluster.collectLogs(),
  });
}

/**
 * Connects to a local port. By default, connects to the proxy's write port as the least-privileged
 * application user.
 */
function connectTo(
  targetPort = port,
  access: ConnectionCredentials = cluster.ctx.getAccess("application"),
): Promise<RedisConnection> {
  return connect({ host: "127.0.0.1", port: targetPort, ...access, timeoutMs: 2_000 });
}

/** Returns the port of the Redis node that serves a connection to the given proxy port. */
async function getBackendPort(proxyPort = port): Promise<number> {
  const redis = await connectTo(proxyPort, cluster.ctx.access);
  try {
    return Number(/^tcp_port:(\d+)/m.exec(String(await redis.call("INFO", "server")))?.[1]);
  } finally {
    redis.close();
  }
}

async function getMasterPort(): Promise<number> {
  return cluster.topology.redis.nodes.find(({ id }) => id === masterId)?.port ?? 0;
}

async function waitForClose(redis: RedisConnection): Promise<void> {
  let isClosed = false;
  redis.onClose(() => (isClosed = true));
  await waitFor("the proxy to close the connection", async () => isClosed, POLL_OPTIONS);
}

async function getProxyPid(): Promise<number> {
  const status = (await inspectAuxServices(cluster.runtime.auxServices)).find(
    ({ node }) => node === PROXY_ID,
  );
  return status?.pid ?? 0;
}

describe("proxy with ACL users and TLS", () => {
  setUpProxyCluster(TLS_SECURITY);

  it("routes the write port to the master and the read port to a replica", async () => {
    expect(await getBackendPort()).toBe(await getMasterPort());
    await waitFor(
      "the read port to reach a replica",
      async () => (await getBackendPort(port + 1)) !== (await getMasterPort()),
      { ...POLL_OPTIONS, describeState: () => getBackendPort(port + 1) },
    );
    const redis = await connectTo();
    expect(await redis.call("SET", "through", "the proxy")).toBe("OK");
    redis.close();
    expect(await cluster.call(masterId, "GET", "through")).toBe("the proxy");
  });

  it("rejects the same clients that the nodes reject", async () => {
    const { tls, username } = cluster.ctx.getAccess("application");
    const ping = async (access: ConnectionCredentials) => {
      const redis = await connectTo(port, access);
      try {
        return String(await redis.call("PING"));
      } finally {
        redis.close();
      }
    };
    expect(await ping(cluster.ctx.getAccess("application"))).toBe("PONG");
    await expect(ping({ username, password: "x", tls })).rejects.toThrow(/WRONGPASS/);
    const { cert: _, key: __, ...tlsWithoutCertificate } = tls ?? {};
    await expect(
      ping({ ...cluster.ctx.getAccess("application"), tls: tlsWithoutCertificate }),
    ).rejects.toThrow();
    await expect(ping({ ...cluster.ctx.getAccess("application"), tls: null })).rejects.toThrow();
  });

  it("closes connections that do not authenticate", async () => {
    const idle = await connectTo();
    const plainSocket = createConnection(port, "127.0.0.1").on("error", () => {});
    // Complete the TLS handshake and then send nothing. A client certificate does not count as
    // authentication.
    const { tls } = cluster.ctx.access;
    const tlsSocket = tlsConnect({ port, host: "127.0.0.1", ...tls, checkServerIdentity: () => undefined });
    tlsSocket.on("error", () => {});
    await waitFor("the proxy to close both connections", async () => plainSocket.closed && tlsSocket.closed, {
      ...POLL_OPTIONS,
      describeState: () => ({ plain: plainSocket.closed, tls: tlsSocket.closed }),
    });
    // An authenticated client may stay idle indefinitely.
    expect(await idle.call("PING")).toBe("PONG");
    idle.close();
  });

  it("recovers after the supervisor closes unauthenticated connections that fill all slots of the master and a Sentinel", async () => {
    const { port: redisPort = 0 } = cluster.topology.redis.nodes.find(({ id }) => id === masterId) ?? {};
    const [, before = ""] = (await cluster.call(masterId, "CONFIG", "GET", "maxclients")) as string[];
    await cluster.call(masterId, "CONFIG", "SET", "maxclients", "60");
    const [sentinel] = cluster.topology.sentinel.nodes;
    const idleSockets = [redisPort, sentinel.port].flatMap((targetPort) =>
      Array.from({ length: 60 }, () => createConnection(targetPort, "127.0.0.1").on("error", () => {})),
    );
    await waitFor(
      "the proxy to close the idle connections",
      async () => idleSockets.every(({ closed }) => closed),
      { ...POLL_OPTIONS, describeState: () => idleSockets.map(({ closed }) => closed) },
    );
    await cluster.call(masterId, "CONFIG", "SET", "maxclients", before);
    await waitForProxyRouting();
  });

  it("makes its files accessible only to their owner and keeps secrets out of its command line", async () => {
    const dir = join(cluster.topology.stateDir, "proxy");
    const modes = readdirSync(dir).map((name) => [
      name,
      (statSync(join(dir, name)).mode & 0o077).toString(8),
    ]);
    expect(modes.length).toBeGreaterThan(4);
    expect(modes.filter(([, others]) => others !== "0")).toEqual([]);
    const command = execFileSync("ps", ["-o", "args=", "-ww", "-p", String(await getProxyPid())], {
      encoding: "utf8",
    });
    expect(command).toContain("haproxy.cfg");
    for (const secret of listClusterSecrets(cluster)) {
      expect(command).not.toContain(secret);
      expect(command).not.toContain(Buffer.from(secret).toString("hex"));
    }
  });

  it("follows a switchover, closes connections to the old master, and never returns READONLY errors", async () => {
    const idle = await connectTo();
    const errors: string[] = [];
    let writeCount = 0;
    const controller = new AbortController();
    const runClient = async () => {
      let redis: RedisConnection | null = null;
      while (!controller.signal.aborted)
        try {
          redis ??= await connectTo();
          await redis.call("SET", "moving", "1");
          writeCount += 1;
        } catch (error) {
          errors.push(describeError(error));
          redis?.close();
          redis = null;
        }
      redis?.close();
    };
    const clients = Promise.all([runClient(), runClient(), runClient()]);
    const moved = await switchover(
      cluster.ctx,
      { to: null, reason: "a test", by: "test" },
      AbortSignal.timeout(30_000),
    );
    expect(moved.to).not.toBe(masterId);
    await waitForClose(idle);
    await waitForProxyRouting();
    expect(await getBackendPort()).not.toBe(await getMasterPort());
    const before = writeCount;
    await waitFor("100 more writes", async () => writeCount > before + 100, {
      ...POLL_OPTIONS,
      describeState: () => writeCount - before,
    });
    controller.abort();
    await clients;
    expect(errors.length).toBeGreaterThan(0);
    expect(errors.filter((message) => /READONLY|NOREPLICAS/.test(message))).toEqual([]);
  });

  it("closes connections to a frozen master and routes to the new master", async () => {
    const [idle, reading] = [await connectTo(), await connectTo(port + 1)];
    const pid = (await cluster.runtime.nodes.inspect()).find(({ node }) => node === masterId)?.pid ?? 0;
    process.kill(pid, "SIGSTOP");
    try {
      await waitForClose(idle);
      await waitForProxyRouting();
      expect(await getBackendPort()).not.toBe(await getMasterPort());
    } finally {
      process.kill(pid, "SIGCONT");
      reading.close();
    }
  });
});

describe("operating the proxy", () => {
  setUpProxyCluster(TLS_SECURITY);

  it("rejects only new connections at its file descriptor limit, and keeps running health checks", async () => {
    const { pid: supervisorPid } = await cluster.runtime.supervisor.getStatus();
    // The restarted proxy inherits the supervisor's resource limits.
    expect(spawnSync("prlimit", ["--pid", String(supervisorPid), "--nofile=256:256"]).status).toBe(0);
    const before = await getProxyPid();
    process.kill(before, "SIGKILL");
    await waitFor("the proxy to restart", async () => ![0, before].includes(await getProxyPid()), {
      ...POLL_OPTIONS,
      describeState: getProxyPid,
    });
    await waitForProxyRouting();
    const connections: RedisConnection[] = [];
    const isLimitReached = async () => {
      const redis = await connectTo().catch(() => null);
      if (redis !== null) connections.push(redis);
      return redis === null || connections.length > 130;
    };
    await waitFor("the proxy to refuse a connection", isLimitReached, {
      ...POLL_OPTIONS,
      intervalMs: 1,
      describeState: () => `${connections.length} connections`,
    });
    try {
      expect(connections.length).toBeGreaterThan(40);
      expect(connections.length).toBeLessThan(80);
      let closedCount = 0;
      for (const redis of connections) redis.onClose(() => (closedCount += 1));
      // Wait long enough for two health checks to time out, as they would if they had no file descriptors
      // left.
      const hasLostConnection = async () => closedCount > 0;
      expect(
        await pollUntil(hasLostConnection, {
          timeoutMs: 3 * getProxyCheckTimeoutMs(cluster.topology.sentinel),
        }),
      ).toBeNull();
    } finally {
      for (const redis of connections) redis.close();
      await cluster.runtime.supervisor.kill();
      await cluster.runtime.supervisor.start();
      process.kill(await getProxyPid(), "SIGKILL");
    }
  });

  it("does not block a switchover if a Sentinel reconfigures the old master first", async () => {
    const request = { to: null, reason: "a test", by: "test" };
    const isAllowed = () =>
      prepareSwitchover(cluster.ctx, null).then(
        () => true,
        () => false,
      );
    await waitFor("a switchover to be allowed", isAllowed, {
      ...POLL_OPTIONS,
      describeState: () => prepareSwitchover(cluster.ctx, null),
    }); // the previous switchover may be too recent
    const pendingSwitchover = switchover(cluster.ctx, request, AbortSignal.timeout(30_000));
    const others = cluster.listDataNodeIds().filter((id) => id !== masterId);
    const isReplicaPromoted = async () =>
      (await Promise.all(others.map((id) => cluster.call(id, "ROLE").catch(() => "")))).some((role) =>
        String(role).startsWith("master"),
      );
    await waitFor("a replica to be promoted", isReplicaPromoted, { ...POLL_OPTIONS, intervalMs: 1 });
    // Kill the clients, as Sentinel does when it reconfigures a node (sentinelSendSlaveOf). This happens
    // before the proxy's next health checks.
    const tryKillClients = () =>
      cluster.call(masterId, "CLIENT", "KILL", "TYPE", "normal").then(
        () => true,
        () => false, // the switchover also closes client connections, including this one
      );
    await waitFor("the old master to close its client connections", tryKillClients, {
      ...POLL_OPTIONS,
      intervalMs: 1,
    });
    expect((await pendingSwitchover).to).not.toBe(masterId);
    expect(await cluster.getMaster()).not.toBe(masterId);
  });

  it("passes the kill drill without losing writes", async () => {
    const result = await run("drill", "kill", "--through", "proxy", "--yes", "--json");
    expect(result.code, result.err).toBe(0);
    const suite = JSON.parse(result.out) as { through: string; scenarios: { runs: { writes: object }[] }[] };
    expect(suite.through).toBe("proxy");
    // A write that the killed master applied but did not acknowledge is retried. It may be duplicated, but it
    // is not lost.
    expect(suite.scenarios[0]?.runs[0]?.writes).toMatchObject({ lost: 0 });
  });

  it("keeps running on its old port if the new port is in use", async () => {
    const file = join(cluster.dir, "vedette.yaml");
    const text = readFileSync(file, "utf8");
    const foreignListener = createServer().listen(0, "127.0.0.1");
    await once(foreignListener, "listening");
    const { port: busyPort } = foreignListener.address() as AddressInfo;
    const before = await getProxyPid();
    writeFileSync(file, text.replace(`writePort: ${port}`, `writePort: ${busyPort}`));
    const up = await run("up");
    const health = await run("health");
    foreignListener.close();
    writeFileSync(file, text); // revert the change, as a user would after the warning
    expect((await run("up")).code).toBe(0);
    expect(up.code, up.err).toBe(0);
    expect(up.err).toContain(
      `redis-proxy keeps its previous configuration: port ${busyPort} is already in use by`,
    );
    expect(health).toMatchObject({
      code: 1,
      out: expect.stringContaining(`is still listening on rediss://127.0.0.1:${port} instead of `),
    });
    expect(await getProxyPid()).toBe(before);
    await waitForProxyRouting();
  });

  it("is reported by doctor when it hangs, and is restarted after it is killed", async () => {
    const pid = await getProxyPid();
    process.kill(pid, "SIGSTOP");
    const found = (
      JSON.parse((await run("doctor", "--json")).out) as { findings: Diagnosis[] }
    ).findings.find(({ code }) => code === "PROXY_NOT_ROUTING");
    process.kill(pid, "SIGKILL");
    expect(found).toMatchObject({ severity: "error", action: expect.stringContaining(`kill -9 ${pid}`) });
    await waitForProxyRouting();
    expect((await run("doctor", "--json")).out).not.toContain("PROXY_NOT_ROUTING");
  });

  it("is restarted by the supervisor and never routes to a master that the Sentinels do not report", async () => {
    const falseMaster = cluster.listDataNodeIds().find((id) => id !== masterId) ?? "";
    const getRole = async () => ((await cluster.call(falseMaster, "ROLE")) as unknown[])[0];
    // Deny `SLAVEOF` to the Sentinels. They would otherwise demote the node within seconds, possibly before
    // the test ends.
    await cluster.call(falseMaster, "ACL", "SETUSER", "sentinel", "-slaveof");
    await cluster.call(falseMaster, "REPLICAOF", "NO", "ONE");
    try {
      expect(await getRole()).toBe("master");
      const written = await writeDuringProxyRestart();
      expect(await getRole()).toBe("master");
      expect(await cluster.call(falseMaster, "EXISTS", ...written)).toBe(0);
      expect(await cluster.call(masterId, "EXISTS", ...written)).toBe(written.length);
    } finally {
      await cluster.call(falseMaster, "REPLICAOF", "127.0.0.1", String(await getMasterPort()));
      await cluster.call(falseMaster, "ACL", "SETUSER", "sentinel", "+slaveof");
    }
  });

  /**
   * Kills the proxy and writes through it until it has restarted and 40 writes have succeeded. Returns the
   * keys written.
   */
  async function writeDuringProxyRestart(): Promise<string[]> {
    const before = await getProxyPid();
    process.kill(before, "SIGKILL");
    const written: string[] = [];
    const writeAndCheckDone = async () => {
      const pid = await getProxyPid();
      const redis = await connectTo().catch(() => null);
      if (redis === null) return false;
      const key = `after ${before}: ${written.length}`;
      if ((await redis.call("SET", key, "x").catch(() => null)) === "OK") written.push(key);
      redis.close();
      return pid > 0 && pid !== before && written.length >= 40;
    };
    await waitFor("40 writes through the restarted proxy", writeAndCheckDone, {
      ...POLL_OPTIONS,
      intervalMs: 10,
      describeState: () => `${written.length} writes`,
    });
    return written;
  }
});

it("routes to the new master after a switchover without waiting for the next health check", async () => {
  const port = await reserveTestPorts(1);
  const yaml = "redis: { port: BASE, replicas: 1 }\nsecurity: { auth: acl }\n";
  const cluster = await LiveCluster.createAndStart(
    `${yaml}proxy: { writePort: ${port}, readPort: off, checkInterval: 10s }\n`,
  );
  onTestFinished(() => cluster.destroy());
  const getRunId = async (id: string) =>
    (await cluster.waitForConvergence()).nodes.find(({ node }) => node === id)?.runId ?? "";
  await cluster.waitForConvergence();
  await waitFor("the proxy to route to the master", () => isProxyRoutingToMaster(cluster.ctx), {
    ...POLL_OPTIONS,
    describeState: () => cluster.collectLogs(),
  });
  // Make the proxy's first health check find no replica, which can happen when both start at the same time.
  await cluster.kill("redis-slave-1");
  await cluster.kill(PROXY_ID);
  await cluster.runtime.auxServices!.start(PROXY_ID);
  await waitFor("the proxy to route to the master", () => isProxyRoutingToMaster(cluster.ctx), {
    ...POLL_OPTIONS,
    describeState: () => cluster.collectLogs(),
  });
  await cluster.start("redis-slave-1");
  await cluster.waitForConvergence();
  for (const next of ["redis-slave-1", "redis-master"]) {
    const moved = await runVedetteInProcess(cluster.dir, "switchover", "--to", next, "--yes");
    expect(moved.code, moved.err).toBe(0);
    // Retry, because a Sentinel may close the connection (sentinelSendSlaveOf). The first reply must come
    // from the new master.
    // allow-poll: the limit must not stretch to the next health check, and the assertion fails on a timeout
    const first = await pollUntil(
      () => identifyProxyBackend(cluster.ctx, getProxyWriteAddress(cluster.ctx)!),
      { timeoutMs: 1_500 },
    );
    expect(first?.runId).toBe(await getRunId(next));
  }
});

it("starts only one proxy process on concurrent start requests", async () => {
  const cluster = await LiveCluster.create(
    `proxy: { writePort: ${await reserveTestPorts(1)}, readPort: off }\n`,
  );
  const auxServices = cluster.runtime.auxServices!;
  onTestFinished(() => cluster.destroy());
  await auxServices.prepare();
  const started = await Promise.all([auxServices.start(PROXY_ID), auxServices.start(PROXY_ID)]);
  expect(started.map(({ alreadyRunning }) => alreadyRunning)).toEqual([false, true]);
});
