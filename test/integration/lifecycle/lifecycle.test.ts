import { execFileSync } from "node:child_process";
import { createPasswordAccess } from "../../support/fixtures/security-fixtures.ts";
import { NO_CREDENTIALS } from "../../../src/redis/access.ts";
import { once } from "node:events";
import {
  chmodSync,
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { afterEach, describe, expect, it } from "vitest";
import type { Finding } from "../../../src/cluster/finding.ts";
import { withNodeConnection } from "../../../src/engine/context.ts";
import { getProcessIdentity } from "../../../src/state/process-identity.ts";
import {
  waitForHealthSuccess,
  runVedetteSync,
  runVedetteWithOpenFd,
  runVedetteInProcess,
  spawnVedette,
} from "../../support/cli.ts";
import {
  LiveCluster,
  LONG_DOWN_AFTER_YAML,
  NO_AUTH_YAML,
  ONE_SENTINEL_YAML,
} from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

/** A minimal cluster, for tests that do not depend on which node is the master. */
const MINIMAL_CLUSTER =
  "redis: { port: BASE, replicas: 1 }\nsentinel: { port: SENTINELS, count: 1, downAfter: 20s }\n";

let cluster: LiveCluster;
afterEach(() => cluster.destroy());

async function listRunningNodes(): Promise<string[]> {
  return (await cluster.runtime.nodes.inspect()).filter((each) => each.pid !== null).map((each) => each.node);
}

function editConfig(change: (text: string) => string): void {
  const file = join(cluster.dir, "vedette.yaml");
  writeFileSync(file, change(readFileSync(file, "utf8")));
}

function listOpenFiles(pid: number | null): string[] {
  const dir = `/proc/${pid}/fd`;
  return readdirSync(dir).flatMap((file) => {
    try {
      return [readlinkSync(join(dir, file))];
    } catch {
      return []; // closed since the directory was listed
    }
  });
}

function readNodeConf(node: string): string {
  const path = node.includes("sentinel") ? `sentinel/${node}/sentinel.conf` : `redis/${node}/redis.conf`;
  return readFileSync(join(cluster.topology.stateDir, path), "utf8");
}

describe("vedette up and vedette down", () => {
  it("starts a healthy cluster, changes nothing on a second up, and stops everything on down", async () => {
    cluster = await LiveCluster.create();
    const first = runVedetteSync(cluster.dir, "up");
    expect(first.code, first.err).toBe(0);
    for (const node of [...cluster.topology.redis.nodes, ...cluster.topology.sentinel.nodes]) {
      expect(first.out).toContain(`${node.host}:${node.port}`);
    }
    const status = runVedetteSync(cluster.dir, "status", "--json");
    expect(status.code, status.out).toBe(0);
    expect(JSON.parse(status.out)).toMatchObject({
      schema: 1,
      master: { node: "redis-master" },
      quorum: { ok: true, reachable: 3 },
    });
    await waitForHealthSuccess(cluster.dir);
    const before = await cluster.runtime.nodes.inspect();
    const again = runVedetteSync(cluster.dir, "up");
    expect(again.code, again.err).toBe(0);
    expect((await cluster.runtime.nodes.inspect()).map((each) => each.pid)).toEqual(
      before.map((each) => each.pid),
    );
    const down = runVedetteSync(cluster.dir, "down");
    expect(down.code, down.err).toBe(0);
    expect(await listRunningNodes()).toEqual([]);
    expect((await cluster.runtime.supervisor.getStatus()).running).toBe(false);
    expect(runVedetteSync(cluster.dir, "down").code).toBe(0);
    expect(runVedetteSync(cluster.dir, "health").code).toBe(1);
  });

  it("reports a port in use and its owner before starting anything", async () => {
    cluster = await LiveCluster.create();
    const replica = cluster.topology.redis.nodes[2];
    const server: Server = createServer().listen(replica?.port, "127.0.0.1");
    await once(server, "listening");
    try {
      const refused = await runVedetteInProcess(cluster.dir, "up");
      expect(refused.code).toBe(1);
      expect(refused.err).toContain(`redis-slave-2 needs 127.0.0.1:${replica?.port}`);
      expect(refused.err).toContain(`(pid ${process.pid})`);
      expect(await listRunningNodes()).toEqual([]);
      expect(
        existsSync(cluster.topology.stateDir) ? readdirSync(cluster.topology.stateDir) : [],
      ).not.toContain("redis");
    } finally {
      server.close();
    }
  });

  it("completes an interrupted up with the next up, or reverts it with down", async () => {
    cluster = await LiveCluster.create();
    for (const nextCommand of ["up", "down"]) {
      const interrupted = spawnVedette(cluster.dir, "up");
      const exited = once(interrupted, "exit");
      await waitFor("four running nodes", async () => (await listRunningNodes()).length >= 4, {
        timeoutMs: 20_000,
        intervalMs: 2,
        describeState: listRunningNodes,
      });
      interrupted.kill(nextCommand === "up" ? "SIGINT" : "SIGKILL");
      await exited;
      const next = await runVedetteInProcess(cluster.dir, nextCommand);
      expect(next.code, next.err).toBe(0);
      if (nextCommand === "up") await cluster.waitForConvergence();
      await runVedetteInProcess(cluster.dir, "down");
      expect(await listRunningNodes()).toEqual([]);
    }
  });

  it("completes a restart after its output is closed and the terminal hangs up", async () => {
    cluster = await LiveCluster.createAndStart(MINIMAL_CLUSTER);
    const before = (await cluster.runtime.nodes.inspect()).map(({ pid }) => pid);
    const restart = spawnVedette(cluster.dir, "restart", "--all-at-once", "--yes");
    const exited = once(restart, "exit");
    await once(restart.stderr as Readable, "data"); // the first node has stopped
    restart.stdout?.destroy();
    restart.stderr?.destroy();
    restart.kill("SIGHUP");
    expect(await exited).toEqual([0, null]);
    const after = (await cluster.runtime.nodes.inspect()).map(({ pid }) => pid);
    expect(after).toHaveLength(before.length);
    for (const pid of after) expect([null, ...before]).not.toContain(pid);
  });

  it("refuses a second operation and names the lease holder", async () => {
    cluster = await LiveCluster.create();
    const lease = await cluster.runtime.stateDirectory.acquireLease("a long operation", "change");
    const refused = await runVedetteInProcess(cluster.dir, "up");
    expect(refused.code).toBe(1);
    expect(refused.err).toContain("`a long operation`");
    expect(refused.err).toContain(`pid ${process.pid}`);
    expect(await listRunningNodes()).toEqual([]);
    await lease.release();
  });

  it("works with one Sentinel, no replica and paths that need quoting, and inherits no file descriptors", async () => {
    cluster = await LiveCluster.create(
      "redis: { port: BASE, replicas: 0 }\nsentinel: { count: 1, port: SENTINELS }\nstateDir: \"odd 'state' dir\"",
    );
    const lock = openSync(join(cluster.dir, "lock"), "w");
    const up = runVedetteWithOpenFd(lock, cluster.dir, "up");
    closeSync(lock);
    expect(up.code, up.err).toBe(0);
    const { pid } = await cluster.runtime.supervisor.getStatus();
    for (const processId of [pid, ...(await cluster.runtime.nodes.inspect()).map((node) => node.pid)])
      expect(listOpenFiles(processId)).not.toContain(join(cluster.dir, "lock"));
    expect(await cluster.call("redis-master", "SET", "a", "b")).toBe("OK");
    await runVedetteInProcess(cluster.dir, "down");
    const [master] = cluster.topology.redis.nodes;
    expect(readdirSync(master?.dataDir ?? "")).not.toContain("dump.rdb"); // an unused RDB would cost seconds per GB
    expect((await runVedetteInProcess(cluster.dir, "up")).code).toBe(0);
    expect(await cluster.call("redis-master", "GET", "a")).toBe("b");
  });

  it("keeps data across down and up with persistence and replica-serve-stale-data disabled", async () => {
    const config = 'appendonly: no, save: "", replica-serve-stale-data: no';
    cluster = await LiveCluster.create(`${ONE_SENTINEL_YAML}redis: { port: BASE, config: { ${config} } }`);
    expect((await runVedetteInProcess(cluster.dir, "up")).code).toBe(0);
    await cluster.call("redis-master", "SET", "kept", "yes");
    const down = await runVedetteInProcess(cluster.dir, "down");
    expect(down.code, down.err).toBe(0);
    expect(await listRunningNodes()).toEqual([]);
    const up = await runVedetteInProcess(cluster.dir, "up");
    expect(up.code, up.err).toBe(0);
    expect(await cluster.call(await cluster.getMaster(), "GET", "kept")).toBe("yes");
  });
});

it("refuses a changed dataDir on a stopped cluster until the data has been moved", async () => {
  cluster = await LiveCluster.createAndStart(MINIMAL_CLUSTER);
  await cluster.writeReplicated("kept", "yes");
  expect((await runVedetteInProcess(cluster.dir, "down")).code).toBe(0);
  editConfig((text) => text.replace("replicas: 1", "replicas: 1, dataDir: data"));
  const refused = await runVedetteInProcess(cluster.dir, "up", "--no-supervisor");
  expect(refused.code).toBe(2);
  expect(refused.err).toContain("these nodes would not load their existing data");
  // Move the data as the error message advises.
  const moves = [...refused.err.matchAll(/its data is in (\S+), but it would load data from (\S+)$/gm)];
  expect(moves).toHaveLength(2);
  const [[, firstFrom = "", firstTo = ""] = []] = moves;
  const command = /`(mkdir -p .*)`/.exec(refused.err)?.[1] ?? "false";
  mkdirSync(firstTo, { recursive: true }); // an empty directory is replaced
  for (const [, from = "", to = ""] of moves)
    execFileSync("sh", ["-c", command.replace(firstFrom, from).replace(firstTo, to)]);
  const up = await runVedetteInProcess(cluster.dir, "up", "--no-supervisor");
  expect(up.code, up.err).toBe(0);
  cluster = LiveCluster.open(cluster.dir);
  expect(await cluster.call("redis-master", "GET", "kept")).toBe("yes");
});

describe("single-node commands", () => {
  it("stops and starts a replica, and switches over before restarting the master", async () => {
    cluster = await LiveCluster.createAndStart(LONG_DOWN_AFTER_YAML);
    expect((await runVedetteInProcess(cluster.dir, "stop", "redis-slave-1")).code).toBe(0);
    expect(await listRunningNodes()).not.toContain("redis-slave-1");
    expect((await runVedetteInProcess(cluster.dir, "status")).code).toBe(1);
    expect((await runVedetteInProcess(cluster.dir, "start", "redis-slave-1")).code).toBe(0);
    await cluster.waitForConvergence();
    // Turn off the AOF manually. The node loads only the AOF at its next start, so a plain restart would lose
    // the following write.
    await cluster.call("redis-master", "CONFIG", "SET", "appendonly", "no");
    await cluster.writeReplicated("late", "yes");
    const restarted = await runVedetteInProcess(cluster.dir, "restart", "redis-master");
    expect(restarted, restarted.err).toMatchObject({ code: 0 });
    const status = (await cluster.observe()).nodes.find(({ node }) => node === "redis-master");
    expect(status).toMatchObject({ role: "replica", link: "up" });
    expect(await cluster.call("redis-master", "GET", "late")).toBe("yes");
    const unknown = await runVedetteInProcess(cluster.dir, "start", "redis-slave-9");
    expect(unknown.code).toBe(2);
    expect(unknown.err).toContain("redis-slave-2");
  });
});

it("retries the shutdown of a replica that is writing its AOF after a full resync", async () => {
  cluster = await LiveCluster.createAndStart(MINIMAL_CLUSTER);
  await cluster.waitForConvergence();
  const [master = "", replica = ""] = cluster.listDataNodeIds();
  await cluster.call(master, "EVAL", "for i=1,3000 do redis.call('SET',i,i) end", "0");
  // Valkey 9 would use a received file as the base of its AOF, without a rewrite.
  await cluster.call(replica, "CONFIG", "SET", "repl-diskless-load", "swapdb");
  await cluster.call(replica, "CONFIG", "SET", "rdb-key-save-delay", "1000"); // the AOF rewrite takes 3 s
  await cluster.call(replica, "REPLICAOF", "NO", "ONE");
  await cluster.call(replica, "SET", "own", "history"); // forces a full resync
  const { port } = cluster.topology.redis.nodes[0];
  await cluster.call(replica, "REPLICAOF", "127.0.0.1", String(port));
  const isRewritingAof = async () =>
    /aof_enabled:1[^]*aof_rewrite_in_progress:1/.test(
      String(await cluster.call(replica, "INFO", "persistence")),
    );
  await waitFor("the replica to rewrite its AOF", isRewritingAof, {
    timeoutMs: 20_000,
    intervalMs: 5,
    describeState: () => cluster.call(replica, "INFO", "persistence"),
  });
  expect(await cluster.runtime.control.stop(replica, "graceful", 20_000)).toMatchObject({
    outcome: "graceful",
  });
});

describe("configuration changes", () => {
  it("reverts a change while part of it is waiting for a restart", async () => {
    cluster = await LiveCluster.createAndStart(
      `redis: { port: BASE, replicas: 0 }\n${ONE_SENTINEL_YAML}profile: cache`,
    );
    const { dir } = cluster;
    const up = (...args: string[]) => runVedetteInProcess(dir, "up", "--no-supervisor", ...args);
    const readPolicy = () => cluster?.call("redis-master", "CONFIG", "GET", "maxmemory-policy");
    const readLimits = () => cluster?.call("redis-master", "CONFIG", "GET", "client-output-buffer-limit");
    const originalLimits = await readLimits();
    const edit =
      "config: { maxmemory-policy: noeviction, databases: 32, client-output-buffer-limit: pubsub 9mb 0 0 }, ";
    editConfig((text) => text.replace("redis: { ", `$&${edit}`));
    expect((await up()).code).toBe(0);
    expect(await readPolicy()).toContain("noeviction");
    expect(await readLimits()).not.toEqual(originalLimits);
    expect((await up()).err).toMatch(/databases .* requires a restart/);

    editConfig((text) => text.replace(edit, ""));
    expect((await up("--accept", "eviction")).code).toBe(0);
    expect(await readPolicy()).toContain("allkeys-lru");
    expect(await readLimits()).toEqual(originalLimits);
  });

  it("applies a change live, and keeps what Redis and Sentinel wrote to their configuration files", async () => {
    cluster = await LiveCluster.createAndStart("profile: cache");
    const promoted = await cluster.forceFailover();
    const knownReplicaLine =
      /^sentinel known-replica .*$/m.exec(readNodeConf("redis-sentinel-1"))?.[0] ?? "nothing";
    editConfig((text) =>
      text
        .replace("downAfter: 20s", "downAfter: 2500ms")
        .replace("redis: { ", "redis: { config: { maxmemory: 100mb, hz: 20 }, "),
    );
    const up = await runVedetteInProcess(cluster.dir, "up", "--no-supervisor");
    expect(up.code, up.err).toBe(0);
    expect(up.err).toContain("→ 100mb on 2 nodes, no interruption");
    expect(await cluster.call(promoted, "CONFIG", "GET", "maxmemory")).toEqual([
      "maxmemory",
      String(100 * 1024 * 1024),
    ]);
    const master = (await cluster.call(
      "redis-sentinel-2",
      "SENTINEL",
      "MASTER",
      cluster.topology.name,
    )) as string[];
    expect(master[master.indexOf("down-after-milliseconds") + 1]).toBe("2500");
    expect(await cluster.getMaster()).toBe(promoted);
    expect(readNodeConf("redis-sentinel-1")).toContain(knownReplicaLine);
    expect(readNodeConf(promoted)).not.toMatch(/^replicaof/m);
    expect(readNodeConf("redis-master")).toMatch(/^replicaof/m);
    expect((await runVedetteInProcess(cluster.dir, "up", "--no-supervisor")).err).not.toContain(
      "no interruption",
    );

    await cluster.call(promoted, "SET", "large", "x".repeat(8 * 1024 * 1024));
    editConfig((text) => text.replace("maxmemory: 100mb", "maxmemory: 4mb"));
    for (const command of ["up", "restart"]) {
      const refused = await runVedetteInProcess(cluster.dir, command);
      expect(refused.code).toBe(2);
      expect(refused.err).toMatch(new RegExp(`${promoted} will immediately evict .* MiB of keys`));
    }
    expect(await cluster.call(promoted, "EXISTS", "large")).toBe(1);
    // With `noeviction`, no confirmation is needed because no keys are evicted.
    editConfig((text) => text.replace("maxmemory: 4mb", "maxmemory: 4mb, maxmemory-policy: noeviction"));
    expect((await runVedetteInProcess(cluster.dir, "up", "--no-supervisor")).code).toBe(0);
    expect(await cluster.call(promoted, "EXISTS", "large")).toBe(1);
    editConfig((text) => text.replace(", maxmemory-policy: noeviction", ""));
    expect(
      (await runVedetteInProcess(cluster.dir, "up", "--no-supervisor", "--accept", "eviction")).code,
    ).toBe(0);
    expect(await cluster.call(promoted, "EXISTS", "large")).toBe(0);
  });

  it("stops a removed node, keeps its data, and removes it from the Sentinels", async () => {
    cluster = await LiveCluster.createAndStart(
      "# the default durability:\nredis: { port: BASE, replicas: 2 }\n",
    );
    const removedPid = (await cluster.runtime.nodes.inspect()).find(
      (each) => each.node === "redis-slave-2",
    )?.pid;
    editConfig((text) => text.replace("replicas: 2", "replicas: 1"));
    expect(await runVedetteInProcess(cluster.dir, "up", "--yes")).toMatchObject({
      code: 2,
      err: expect.stringContaining("from fenced to async"),
    });
    const up = await runVedetteInProcess(cluster.dir, "up", "--no-supervisor", "--accept", "durability");
    expect(up.code, up.err).toBe(0);
    expect(up.err).toContain("redis-slave-2 stopped");
    expect(getProcessIdentity(removedPid ?? 0)).toBeNull();
    const reopened = LiveCluster.open(cluster.dir);
    const { sentinels } = await reopened.observe();
    expect(sentinels.map(({ replicas }) => replicas.length)).toEqual(sentinels.map(() => 1));
    expect(existsSync(join(cluster.topology.stateDir, "redis", "redis-slave-2", "data"))).toBe(true);
  });

  it("reports all errors in an invalid configuration, and changes nothing", async () => {
    cluster = await LiveCluster.create(NO_AUTH_YAML);
    editConfig((text) => `${text}redsi: {}\nprofile: cash\n`);
    const refused = await runVedetteInProcess(cluster.dir, "up");
    expect(refused.code).toBe(2);
    expect(refused.err).toMatch(/vedette\.yaml:\d+:\d+ .*redsi[\s\S]*vedette\.yaml:\d+:\d+ .*profile/);
    expect(existsSync(cluster.topology.stateDir)).toBe(false);
  });

  it("refuses to start or restart nodes with a setting that would break them, and keeps the cluster running", async () => {
    cluster = await LiveCluster.createAndStart(MINIMAL_CLUSTER);
    editConfig((text) => text.replace("redis: { ", "redis: { config: { maxmemory: lots }, "));
    const startCommands = [
      ["up"],
      ["restart"],
      ["restart", "redis-slave-1"],
      ["reinit", "redis-slave-1", "--yes"],
    ];
    for (const command of startCommands) {
      const refused = await runVedetteInProcess(cluster.dir, ...command);
      expect(refused, command.join(" ")).toMatchObject({ code: 2 });
      expect(refused.err).toMatch(
        /^vedette: vedette\.yaml:\d+:\d+ redis\.config\.maxmemory: .*memory value/m,
      );
    }
    editConfig((text) => text.replace("config: { maxmemory: lots }", "dataDir: elsewhere"));
    const refused = await runVedetteInProcess(cluster.dir, "restart");
    expect(refused.code).toBe(2);
    expect(refused.err).toContain("these nodes would not load their existing data");
    expect(await listRunningNodes()).toHaveLength(3);
  });
});

describe("nodes with individual settings", () => {
  it("shows hidden and passwordless nodes, and repairs changed ACLs with a restart", async () => {
    const secret = join(mkdtempSync(join(tmpdir(), "vedette-secret-")), "secret");
    writeFileSync(secret, "s3cret\n", { mode: 0o600 });
    const hidden = "nodes: { redis-slave-2: { config: { replica-announced: no } } }";
    cluster = await LiveCluster.createAndStart(
      `redis: { port: BASE, replicas: 2, ${hidden} }\nsecurity: { auth: password, passwordFile: ${secret} }\n`,
    );
    const status = await runVedetteInProcess(cluster.dir, "status");
    expect(status.out).toMatch(/^redis-slave-2 +replica, hidden /m);
    const { nodes, findings } = JSON.parse((await runVedetteInProcess(cluster.dir, "status", "--json")).out);
    expect(nodes[2]).toMatchObject({ node: "redis-slave-2", role: "replica", hidden: true });
    const problems = (findings as Finding[]).filter(({ severity }) => severity !== "info");
    expect(problems.map(({ code }) => code)).toEqual(["SUPERVISOR_DOWN"]);

    for (const node of ["redis-slave-1", "redis-sentinel-1"]) {
      await cluster.call(node, "ACL", "SETUSER", "default", "nopass");
      const health = await runVedetteInProcess(cluster.dir, "health");
      expect(health.code).toBe(1);
      expect(health.out).toMatch(new RegExp(`${node}.*ANONYMOUS_ACCESS`));
      expect((await runVedetteInProcess(cluster.dir, "restart", node)).code).toBe(0);
      await cluster.waitFor(`${node} requires authentication again`, ({ nodes, sentinels }) =>
        [...nodes, ...sentinels].every(({ allowsAnonymous, pid }) => pid !== null && !allowsAnonymous),
      );
    }

    // Simulates an ACL rule left over from an earlier configuration. `up` now refuses such rules.
    await cluster.call("redis-slave-1", "ACL", "SETUSER", "default", "-replicaof", "-config|set");
    await cluster.call("redis-slave-1", "CONFIG", "REWRITE");
    expect((await runVedetteInProcess(cluster.dir, "restart", "redis-slave-1")).code).toBe(0);
    await cluster.waitForConvergence();
    await cluster.call("redis-slave-1", "CONFIG", "SET", "hz", "11");

    // Redis has written its users to `redis.conf`, and would refuse to start with both those and an ACL file.
    const users = join(cluster.dir, "users.acl");
    writeFileSync(users, "user default on >s3cret ~* &* +@all\nuser app on nopass ~* +@read\n");
    chmodSync(cluster.dir, 0o755); // the servers of root have another user
    editConfig((text) =>
      text.replace("nodes: { ", `nodes: { redis-slave-1: { config: { aclfile: ${users} } }, `),
    );
    const restart = await runVedetteInProcess(cluster.dir, "restart", "redis-slave-1");
    expect(restart.code, restart.err).toBe(0);
    await cluster.waitForConvergence();
    expect(await cluster.call("redis-slave-1", "ACL", "USERS")).toEqual(["app", "default"]);
  });
});

describe("password authentication", () => {
  it("protects every node, keeps the password out of argv, output and readable files, and fails health on NOAUTH", async () => {
    const secret = `s3cret-#${Math.random()}`;
    const secretFile = join(mkdtempSync(join(tmpdir(), "vedette-secret-")), "secret");
    writeFileSync(secretFile, `${secret}\n`, { mode: 0o600 });
    cluster = await LiveCluster.create(`security: { auth: password, passwordFile: ${secretFile} }`);
    const up = await runVedetteInProcess(cluster.dir, "up");
    expect(up.code, up.err).toBe(0);
    for (const node of [...cluster.topology.redis.nodes, ...cluster.topology.sentinel.nodes]) {
      const anonymousPing = withNodeConnection({ ...cluster.ctx, access: NO_CREDENTIALS }, node, (redis) =>
        redis.call("PING"),
      );
      await expect(anonymousPing, node.id).rejects.toThrow(/NOAUTH/);
    }
    expect(readAllCommandLines()).not.toContain(secret);
    expect(listExposedPaths(cluster.topology.stateDir)).toEqual([]);
    for (const command of [
      ["status"],
      ["config", "show"],
      ["status", "--json"],
      ["render", "--out", "rendered"],
    ]) {
      const shown = await runVedetteInProcess(cluster.dir, ...command);
      expect(shown.out + shown.err, command.join(" ")).not.toContain("s3cret");
    }
    const authenticatedCtx = { ...cluster.ctx, access: createPasswordAccess(secret) };
    const replica = cluster.topology.redis.nodes[1];
    if (replica === undefined) throw new Error("the cluster has no replica");
    await withNodeConnection(authenticatedCtx, replica, (redis) =>
      redis.call("CONFIG", "SET", "requirepass", "another"),
    );
    const health = await runVedetteInProcess(cluster.dir, "health");
    expect(health.code).toBe(1);
    expect(health.out).toContain("NODE_AUTH");
    await withNodeConnection(
      { ...authenticatedCtx, access: createPasswordAccess("another") },
      replica,
      (redis) => redis.call("CONFIG", "SET", "requirepass", secret),
    );
    chmodSync(secretFile, 0o644);
    const withExposedFile = await runVedetteInProcess(cluster.dir, "status");
    expect(withExposedFile.code).toBe(1);
    expect(withExposedFile.err).toContain("chmod 600");
    expect(await runVedetteInProcess(cluster.dir, "up")).toMatchObject({ code: 2 });
  });
});

describe("vedette clean", () => {
  it("deletes everything except backups", async () => {
    cluster = await LiveCluster.createAndStart(MINIMAL_CLUSTER);
    mkdirSync(cluster.topology.backup.dir, { recursive: true });
    const result = await runVedetteInProcess(cluster.dir, "clean", "--yes");
    expect(result.code, result.err).toBe(0);
    expect(existsSync(cluster.topology.stateDir)).toBe(false);
    expect(existsSync(cluster.topology.backup.dir)).toBe(true);
  });
});

function readAllCommandLines(): string {
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .map((pid) => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ");
      } catch {
        return "";
      }
    })
    .join("\n");
}

/**
 * Returns the state directory and its secret and configuration files if group or others can access them. All
 * of them must be private.
 */
function listExposedPaths(dir: string): string[] {
  const secrets = readdirSync(dir, { recursive: true, encoding: "utf8" })
    .filter((name) => /(secret|\.conf|\.rendered|start\.env)$/.test(name))
    .map((name) => join(dir, name));
  return [dir, ...secrets].filter((path) => (statSync(path).mode & 0o077) !== 0);
}
