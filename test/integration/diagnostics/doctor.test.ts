import { spawnSync } from "node:child_process";
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import type { Context } from "../../../src/engine/context.ts";
import { restartNode } from "../../../src/features/lifecycle/node-operations.ts";
import { connect, type RedisConnection } from "../../../src/redis/connection.ts";
import { getConnectTarget } from "../../../src/config/topology.ts";
import { withBackgroundLoad } from "../../support/load/background-load.ts";
import { runVedetteSync, runVedetteInProcess } from "../../support/cli.ts";
import { withFirewallRule, firewallSkipReason } from "../../support/faults/firewall.ts";
import { LiveCluster, NO_AUTH_YAML } from "../../support/live-cluster.ts";
import { DoctorHarness } from "../../support/clusters/doctor-harness.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { slowDiskSkipReason, withSlowFsync } from "../../support/faults/slow-disk.ts";

let cluster: LiveCluster;
let harness: DoctorHarness;

// No supervisor runs, because it would repair the faults that the tests expect `doctor` to report.
const getCluster = useSharedCluster(() =>
  LiveCluster.createAndStart(
    `redis: { port: BASE, replicas: 2, config: { enable-debug-command: local } }\n${NO_AUTH_YAML}`,
  ),
);
beforeEach(async () => {
  if (harness?.cluster === getCluster()) return;
  cluster = getCluster();
  await cluster.waitForConvergence();
  harness = await DoctorHarness.create(cluster, ["SUPERVISOR_DOWN"]);
});

describe("vedette doctor on a cluster that evicts keys", () => {
  const write = (script: string) =>
    cluster.getMaster().then((master) => cluster.call(master, "EVAL", script, "0"));
  const setPolicy = async (policy: string) => {
    for (const node of cluster.listDataNodeIds())
      await cluster.call(node, "CONFIG", "SET", "maxmemory-policy", policy);
  };
  const listCodes = async () => (await harness.listFindings()).map(({ code }) => code);

  it("warns about job queues, but not about similar keys or with noeviction", async () => {
    onTestFinished(async () => {
      await setPolicy("noeviction");
      await cluster.call(await cluster.getMaster(), "FLUSHALL");
    });
    await setPolicy("allkeys-lru");
    await write(
      "redis.call('SADD', 'queues', 'a'); for i = 1, 3000 do redis.call('SET', 'bull:price:' .. i, 1) end",
    );
    expect(await listCodes()).not.toContain("JOBS_EVICTABLE");

    await write(`redis.call('SADD', 'queues', 'default'); redis.call('LPUSH', 'queue:default', '{}')
      redis.call('HSET', 'bull:mail:meta', 'version', 'bullmq:5'); redis.call('SADD', 'rq:queues', 'rq:queue:default')
      redis.call('SELECT', 5); redis.call('SADD', '_kombu.binding.celery', 'celery')`);
    await harness.waitForFinding("JOBS_EVICTABLE", /BullMQ, Celery, RQ and Sidekiq, but evicts keys/);
    await setPolicy("noeviction");
    expect(await listCodes()).not.toContain("JOBS_EVICTABLE");
  });
});

describe("vedette doctor on a healthy cluster", () => {
  it("reports only advice, and restarts a dead supervisor with --fix", async () => {
    await cluster.runtime.supervisor.start();
    await DoctorHarness.create(cluster);
    await cluster.runtime.supervisor.kill();
    expect((await runVedetteInProcess(cluster.dir, "doctor")).code).toBe(1);
    const unconfirmed = await runVedetteInProcess(cluster.dir, "doctor", "--fix");
    expect(unconfirmed.err).toContain("start the supervisor");
    expect(unconfirmed.code, "the fix was not confirmed").toBe(2);
    expect((await cluster.runtime.supervisor.getStatus()).running).toBe(false);
    const fixed = runVedetteSync(cluster.dir, "doctor", "--fix", "--yes", "--json");
    const { findings } = JSON.parse(fixed.out) as { findings: { code: string; severity: string }[] };
    const problems = findings.filter(({ severity }) => severity !== "info");
    expect(problems.filter(({ code }) => code !== "VERSION_OUTDATED")).toEqual([]);
    expect(fixed.code).toBe(problems.length === 0 ? 0 : 1);
    expect(JSON.parse(fixed.out)).toMatchObject({
      healthy: problems.length === 0,
      fixed: ["start the supervisor"],
    });
    expect((await cluster.runtime.supervisor.getStatus()).running).toBe(true);
    await cluster.runtime.supervisor.stop(10_000);
    await harness.waitForBaseline();
  });

  it("evaluates the production checklist", async () => {
    const checklist = await runVedetteInProcess(cluster.dir, "doctor", "--production", "--json");
    expect(checklist.code).toBe(1);
    const { ready, items } = JSON.parse(checklist.out) as {
      ready: boolean;
      items: { item: string; result: string }[];
    };
    expect(ready).toBe(false);
    const results = Object.fromEntries(items.map(({ item, result }) => [item, result]));
    expect(results).toMatchObject({
      authentication: "fail",
      limits: "pass",
      pooling: "pass",
      logs: "unverified",
    });
    expect((await runVedetteInProcess(cluster.dir, "doctor", "--production", "--fix")).code).toBe(2);
  });
});

describe("configuration drift", () => {
  it.each([
    ["SETTING_DRIFT redis-slave-1", "redis-slave-1", ["maxmemory", "100mb"]],
    ["AOF_OFF redis-slave-1", "redis-slave-1", ["appendonly", "no"]],
    ["REPLICATION_AUTH_MISMATCH redis-slave-1", "redis-slave-1", ["masterauth", "left over"]],
  ])("reports and fixes %s", async (label, node, setting) => {
    await cluster.call(node, "CONFIG", "SET", ...setting);
    const finding = await harness.waitForOnlyFinding(label);
    expect(finding.action).toContain("vedette doctor --fix");
    await harness.applyRemedy(finding);
    await harness.waitForBaseline();
  });

  it.each([
    ["quorum", () => ["SET", cluster.topology.name, "quorum", "3"]],
    ["announced address", () => ["CONFIG", "SET", "announce-port", "7000"]],
  ])("reports and fixes SENTINEL_SETTING: %s", async (_, getArgs) => {
    await cluster.call("redis-sentinel-2", "SENTINEL", ...getArgs());
    await harness.applyRemedy(await harness.waitForFinding("SENTINEL_SETTING redis-sentinel-2"));
    await harness.waitForBaseline();
  });

  it("reports CONFIG_UNSAVED when a Sentinel cannot write its configuration file", async () => {
    const dir = cluster.runtime.paths.sentinel("redis-sentinel-3");
    renameSync(dir, `${dir}.away`);
    chmodSync(`${dir}.away`, 0o700); // a server of root follows the directory through its descriptor
    await cluster.call("redis-sentinel-3", "SENTINEL", "FLUSHCONFIG").catch(() => null);
    const finding = await harness.waitForOnlyFinding("CONFIG_UNSAVED redis-sentinel-3");
    expect(finding.action).toContain("vedette restart redis-sentinel-3");
    renameSync(`${dir}.away`, dir);
    await restartNode(cluster.ctx, "redis-sentinel-3");
    await harness.waitForBaseline();
  });
});

it.skipIf(firewallSkipReason !== null)(
  "reports REPLICA_LINK_DOWN caused by a firewall or by protected mode",
  async () => {
    // An otherwise unused loopback address, so that a firewall rule can block only this replica.
    const source = "127.0.0.99";
    const [{ port }] = cluster.topology.redis.nodes;
    await cluster.call("redis-slave-2", "CONFIG", "SET", "bind-source-addr", source);
    await withFirewallRule(
      `INPUT -s ${source} -p tcp --dport ${port} -j REJECT --reject-with tcp-reset`,
      async () => {
        await cluster.call("redis-master", "CLIENT", "KILL", "TYPE", "replica");
        const finding = await harness.waitForFinding("REPLICA_LINK_DOWN redis-slave-2", /Connection refused/);
        expect(finding.action).toContain("firewall");
      },
    );
    // Later servers treat every loopback address as local.
    if ((await cluster.observe()).nodes[0]?.version?.startsWith("7.0.")) {
      const denied = await harness.waitForFinding("REPLICA_LINK_DOWN redis-slave-2", /protected mode/);
      expect(denied.action).toContain("security");
    }
    await cluster.call("redis-slave-2", "CONFIG", "SET", "bind-source-addr", "");
    await harness.waitForBaseline();
  },
);

it.skipIf(firewallSkipReason !== null)("reports REPLICA_LAGS caused by packet loss", async () => {
  const clients = String(await cluster.call("redis-master", "CLIENT", "LIST", "TYPE", "replica"));
  const [, replicaPort, masterPort] = /addr=\S+:(\d+) laddr=\S+:(\d+)/.exec(clients) ?? [];
  const keys = Array.from({ length: 40 }, (_, n) => `large:${n}`);
  await withFirewallRule(
    `INPUT -p tcp --sport ${masterPort} --dport ${replicaPort} -m statistic --mode random --probability 0.6 -j DROP`,
    async () => {
      for (const key of keys) await cluster.call("redis-master", "SET", key, "x".repeat(2 ** 20));
      const readLagMessage = async () =>
        (await harness.listFindings()).find(({ code }) => code === "REPLICA_LAGS")?.message;
      await expect
        .poll(readLagMessage, { timeout: 30_000, interval: 200 })
        .toContain("the replica or the network cannot keep up with the write rate");
    },
  );
  await cluster.call("redis-master", "UNLINK", ...keys);
  // A new connection does not wait for the retransmission timeout, which the lost packets have increased.
  await cluster.call("redis-master", "CLIENT", "KILL", "TYPE", "replica");
  await harness.waitForBaseline();
});

describe("client behavior", () => {
  it("reports WRITES_AT_REPLICA when a client writes to a replica", async () => {
    await withBackgroundLoad(
      cluster,
      "redis-slave-1",
      (redis) => redis.callPipelined([["SET", "a", "b"]]),
      () => harness.waitForOnlyFinding("WRITES_AT_REPLICA redis-slave-1"),
      5,
    );
    await harness.waitForBaseline();
  });

  it("reports CONNECTION_CHURN when clients reconnect constantly", async () => {
    const [node] = cluster.topology.redis.nodes;
    await withBackgroundLoad(
      cluster,
      "redis-master",
      async () => (await connect({ ...getConnectTarget(node), timeoutMs: 5_000 })).close(),
      () => harness.waitForOnlyFinding("CONNECTION_CHURN redis-master"),
    );
    await harness.waitForBaseline();
  });

  it("reports SLOW_COMMANDS from the slow log", async () => {
    await cluster.call("redis-slave-1", "DEBUG", "SLEEP", "0.8");
    const finding = await harness.waitForOnlyFinding("SLOW_COMMANDS redis-slave-1");
    expect(finding).toMatchObject({ severity: "info", evidence: { command: "DEBUG" } });
    expect(finding.action).toContain("SLOWLOG RESET");
    await cluster.call("redis-slave-1", "SLOWLOG", "RESET");
    await harness.waitForBaseline();
  });

  it("reports NODE_UNREACHABLE for a node that runs an endless script", async () => {
    // by default, Redis replies `BUSY` only after 5 s
    await cluster.call("redis-slave-2", "CONFIG", "SET", "lua-time-limit", "100");
    const endless = cluster.call("redis-slave-2", "EVAL", "while true do end", "0").catch(() => null);
    const finding = await harness.waitForOnlyFinding("NODE_UNREACHABLE redis-slave-2", /BUSY/);
    expect(finding.action).toContain("vedette restart redis-slave-2");
    await restartNode(cluster.ctx, "redis-slave-2");
    await endless;
    await harness.waitForBaseline();
  });

  it("reports ACL_DENIALS after a failed authentication", async () => {
    await cluster.call("redis-master", "AUTH", "nobody", "wrong").catch(() => null);
    const finding = await harness.waitForOnlyFinding("ACL_DENIALS redis-master");
    expect(finding.message).toContain("nobody");
    expect(finding.action).toContain("ACL LOG RESET");
    await cluster.call("redis-master", "ACL", "LOG", "RESET");
    await harness.waitForBaseline();
  });
});

describe("host problems", () => {
  it("reports FILE_LIMIT when a node's open file limit is too low", async () => {
    const pid = (await cluster.observe()).nodes[1]?.pid;
    const { uid, gid } = statSync(`/proc/${pid}`);
    const limited = spawnSync("prlimit", ["--pid", String(pid), "--nofile=1000:"], { uid, gid });
    expect(limited.status).toBe(0);
    const finding = await harness.waitForOnlyFinding("FILE_LIMIT redis-slave-1");
    expect(finding.action).toContain("vedette restart redis-slave-1");
    await restartNode(cluster.ctx, "redis-slave-1");
    await cluster.waitForConvergence();
    await harness.waitForBaseline();
  });

  it("reports SERVICE_BROKEN after an upgrade has moved Node.js", async () => {
    const before = process.env["XDG_CONFIG_HOME"];
    const home = join(cluster.dir, "config");
    const units = join(home, "systemd", "user");
    const install = () => runVedetteSync(cluster.dir, "service", "install", "--user-unit", "--out", units);
    process.env["XDG_CONFIG_HOME"] = home;
    try {
      mkdirSync(units, { recursive: true });
      expect(install()).toMatchObject({ code: 0 });
      await harness.waitForBaseline();
      const unit = join(units, `vedette-${cluster.topology.name}.service`);
      writeFileSync(unit, readFileSync(unit, "utf8").replaceAll(process.execPath, "/opt/node-18/bin/node"));
      const finding = await harness.waitForOnlyFinding("SERVICE_BROKEN");
      expect(finding.message).toContain("/opt/node-18/bin/node, which does not exist");
      expect(install()).toMatchObject({ code: 0 });
      await harness.waitForBaseline();
    } finally {
      if (before === undefined) delete process.env["XDG_CONFIG_HOME"];
      else process.env["XDG_CONFIG_HOME"] = before;
    }
  });

  it("reports CLOCK_SKEW relative to the observer's clock", async () => {
    const { clock } = cluster.ctx;
    const ctxAhead: Context = { ...cluster.ctx, clock: { ...clock, now: () => clock.now() + 5_000 } };
    const skewed = (await harness.listFindings(ctxAhead)).filter(({ code }) => code === "CLOCK_SKEW");
    expect(skewed.map(({ node }) => node)).toEqual(cluster.listDataNodeIds());
    await harness.waitForBaseline();
  });

  it.each([
    ["OVERCOMMIT_OFF", "proc/sys/vm/overcommit_memory", "0", "1"],
    [
      "HUGE_PAGES",
      "sys/kernel/mm/transparent_hugepage/enabled",
      "[always] madvise never",
      "always [madvise] never",
    ],
  ])("reports %s from the kernel setting", async (code, file, bad, good) => {
    const root = mkdtempSync(join(tmpdir(), "vedette-host-"));
    const writeKernelSetting = (text: string) => {
      mkdirSync(dirname(join(root, file)), { recursive: true });
      writeFileSync(join(root, file), `${text}\n`);
    };
    writeKernelSetting(good);
    const hostHarness = await DoctorHarness.create(cluster, ["SUPERVISOR_DOWN"], { root });
    writeKernelSetting(bad);
    const finding = await hostHarness.waitForOnlyFinding(code);
    expect(finding.severity).toBe("info");
    writeKernelSetting(good);
    await hostHarness.waitForBaseline();
    rmSync(root, { recursive: true });
  });
});

describe("backup problems", () => {
  it("reports NO_BACKUP, BACKUP_UNVERIFIED and BACKUP_IN_FUTURE", async () => {
    expect((await harness.listFindings()).map(({ code }) => code)).toContain("NO_BACKUP");
    expect((await runVedetteInProcess(cluster.dir, "backup")).code).toBe(0);
    const backupHarness = await DoctorHarness.create(cluster, ["SUPERVISOR_DOWN"]);
    const backupDir = cluster.topology.backup.dir;
    const [name = ""] = readdirSync(backupDir).filter((each) => /^dump-.*\.json$/.test(each));
    const manifest = join(backupDir, name);
    const written = JSON.parse(readFileSync(manifest, "utf8")) as object;

    writeFileSync(manifest, JSON.stringify({ ...written, verified: null }));
    const unverified = await backupHarness.waitForOnlyFinding("BACKUP_UNVERIFIED");
    expect(unverified.action).toContain("vedette backup verify --all");
    expect((await runVedetteInProcess(cluster.dir, "backup", "verify", "--all")).code).toBe(0);
    await backupHarness.waitForBaseline();

    const futureBackup = {
      id: "dump-20990101-000000",
      file: "dump-20990101-000000.rdb",
      time: "2099-01-01T00:00:00.000Z",
    };
    writeFileSync(
      join(backupDir, `${futureBackup.id}.json`),
      JSON.stringify({ ...written, ...futureBackup }),
    );
    writeFileSync(join(backupDir, futureBackup.file), "");
    const futureFinding = await backupHarness.waitForOnlyFinding("BACKUP_IN_FUTURE");
    expect(futureFinding.action).toContain(`vedette backup delete ${futureBackup.id}`);
    expect((await runVedetteInProcess(cluster.dir, "backup", "prune")).out).toMatch(
      /dump-2099.* timestamp in the future/,
    );
    expect((await runVedetteInProcess(cluster.dir, "backup", "show", "latest")).out).toContain(
      name.slice(0, -".json".length),
    );
    expect((await runVedetteInProcess(cluster.dir, "backup", "delete", futureBackup.id, "--yes")).code).toBe(
      0,
    );
    await backupHarness.waitForBaseline();
  });
});

// This test must run last, because the finding persists for ten minutes.
describe("disk problems", () => {
  it.skipIf(slowDiskSkipReason !== null)(
    "reports DISK_SLOW for ten minutes after a slow disk write",
    async () => {
      const diskHarness = await DoctorHarness.create(cluster, ["SUPERVISOR_DOWN"]); // new baseline, because a backup now exists
      const pid = (await cluster.observe()).nodes[1]?.pid ?? NaN;
      const write = (redis: RedisConnection, n: number) =>
        redis.callPipelined([
          ["SET", "slow", n],
          ["BLPOP", "nothing", 0.05],
        ]);
      await withBackgroundLoad(cluster, "redis-master", write, () =>
        withSlowFsync(pid, 4_000, () => diskHarness.waitForOnlyFinding("DISK_SLOW redis-slave-1")),
      );
      const { clock } = cluster.ctx;
      const ctxLater: Context = { ...cluster.ctx, clock: { ...clock, now: () => clock.now() + 601_000 } };
      expect((await diskHarness.listFindings(ctxLater)).map(({ code }) => code)).not.toContain("DISK_SLOW");
    },
  );
});
