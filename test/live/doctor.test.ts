import { spawnSync } from "node:child_process";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Context } from "../../src/operations/context.ts";
import { restartNode } from "../../src/operations/one-node.ts";
import { connect, type RedisConnection } from "../../src/redis/client.ts";
import { dial } from "../../src/topology/model.ts";
import { busily } from "../kit/busily.ts";
import { vedette, vedetteInline } from "../kit/cli.ts";
import { filtering, noFirewall } from "../kit/firewall.ts";
import { LiveCluster, OPEN_DOORS } from "../kit/live-cluster.ts";
import { Patient } from "../kit/patient.ts";
import { noSlowDisk, slowly } from "../kit/slow-disk.ts";

let cluster: LiveCluster;
let patient: Patient;

beforeAll(async () => {
  cluster = await LiveCluster.started(
    `redis: { port: BASE, replicas: 2, config: { enable-debug-command: local } }\n${OPEN_DOORS}`,
    { steward: true },
  );
  await cluster.settled();
});
afterAll(() => cluster.destroy());

describe("a healthy cluster", () => {
  it("has advice only, and a steward that is gone is started again by --fix", async () => {
    await Patient.come(cluster);
    await cluster.runtime.killSteward();
    expect((await vedetteInline(cluster.dir, "doctor")).code).toBe(1);
    const asked = await vedetteInline(cluster.dir, "doctor", "--fix");
    expect(asked.err).toContain("start Vedette's supervisor (steward)");
    expect(asked.code, "nobody said yes").toBe(2);
    expect((await cluster.runtime.steward()).running).toBe(false);
    const fixed = vedette(cluster.dir, "doctor", "--fix", "--yes", "--json");
    expect(fixed.code).toBe(0);
    expect(JSON.parse(fixed.out)).toMatchObject({
      healthy: true,
      fixed: ["start Vedette's supervisor (steward)"],
    });
    expect((await cluster.runtime.steward()).running).toBe(true);
    // The following tests are about what a doctor sees, and not about what a steward mends.
    await cluster.runtime.stopSteward(10_000);
    patient = await Patient.come(cluster, ["STEWARD_DOWN"]);
  });

  it("walks the checklist for production", async () => {
    const walked = await vedetteInline(cluster.dir, "doctor", "--production", "--json");
    expect(walked.code).toBe(1);
    const { ready, items } = JSON.parse(walked.out) as {
      ready: boolean;
      items: { item: string; result: string }[];
    };
    expect(ready).toBe(false);
    const results = Object.fromEntries(items.map(({ item, result }) => [item, result]));
    expect(results).toMatchObject({
      authentication: "fail",
      limits: "pass",
      pooling: "pass",
      logs: "unseen",
      "application-overload": "unseen",
    });
    expect((await vedetteInline(cluster.dir, "doctor", "--production", "--fix")).code).toBe(2);
  });
});

describe("settings that are not the topology's", () => {
  it.each([
    ["SETTING_DRIFT redis-slave-1", "redis-slave-1", ["maxmemory", "100mb"]],
    ["SETTING_DRIFT redis-slave-2", "redis-slave-2", ["replica-announce-port", "7000"]],
    ["AOF_OFF redis-slave-1", "redis-slave-1", ["appendonly", "no"]],
    ["MASTER_LOGIN_WRONG redis-slave-1", "redis-slave-1", ["masterauth", "left over"]],
    ["MASTER_PRIORITY_ZERO redis-master", "redis-master", ["replica-priority", "0"]],
  ])("%s", async (finding, node, set) => {
    await cluster.call(node, "CONFIG", "SET", ...set);
    const found = await patient.shows(finding);
    expect(found.action).toContain("vedette doctor --fix");
    await patient.mend(found);
    await patient.isWell();
  });

  it("SETTING_DRIFT redis-slave-1, of which nobody can tell whether it or the others are right", async () => {
    await cluster.call("redis-slave-1", "CONFIG", "SET", "timeout", "90");
    const found = await patient.shows("SETTING_DRIFT redis-slave-1", /as all other nodes do: timeout is 90/);
    expect(found).toMatchObject({
      remedy: null,
      action: expect.stringContaining("what is right of timeout"),
    });
    await cluster.call("redis-slave-1", "CONFIG", "SET", "timeout", "0");
    await patient.isWell();
  });

  it.each([
    ["quorum", () => ["SET", cluster.topology.name, "quorum", "3"]],
    ["address for others", () => ["CONFIG", "SET", "announce-port", "7000"]],
  ])("SENTINEL_SETTING redis-sentinel-2: %s", async (_, set) => {
    await cluster.call("redis-sentinel-2", "SENTINEL", ...set());
    await patient.mend(await patient.finds("SENTINEL_SETTING redis-sentinel-2"));
    await patient.isWell();
  });

  it("CONFIG_UNSAVED redis-sentinel-3", async () => {
    const dir = cluster.runtime.paths.sentinel("redis-sentinel-3");
    renameSync(dir, `${dir}.away`);
    await cluster.call("redis-sentinel-3", "SENTINEL", "FLUSHCONFIG").catch(() => null);
    const found = await patient.shows("CONFIG_UNSAVED redis-sentinel-3");
    expect(found.action).toContain("vedette restart redis-sentinel-3");
    renameSync(`${dir}.away`, dir);
    await restartNode(cluster.ctx, "redis-sentinel-3");
    await patient.isWell();
  });
});

it.skipIf(noFirewall !== null)(
  "REPLICA_LINK_DOWN redis-slave-2, by a firewall and by protected mode",
  async () => {
    // An address of this machine that nobody else uses, so that a rule can keep this replica away and no other.
    const source = "127.0.0.99";
    const [{ port }] = cluster.topology.redis.nodes;
    await cluster.call("redis-slave-2", "CONFIG", "SET", "bind-source-addr", source);
    await filtering(
      `INPUT -s ${source} -p tcp --dport ${port} -j REJECT --reject-with tcp-reset`,
      async () => {
        await cluster.call("redis-master", "CLIENT", "KILL", "TYPE", "replica");
        const found = await patient.finds("REPLICA_LINK_DOWN redis-slave-2", /Connection refused/);
        expect(found.action).toContain("firewall");
      },
    );
    // Protected mode takes 127.0.0.1 alone for this machine.
    const denied = await patient.finds("REPLICA_LINK_DOWN redis-slave-2", /protected mode/);
    expect(denied.action).toContain("security");
    await cluster.call("redis-slave-2", "CONFIG", "SET", "bind-source-addr", "");
    await patient.isWell();
  },
);

describe("what clients do", () => {
  it("WRITES_AT_REPLICA redis-slave-1", async () => {
    await busily(
      cluster,
      "redis-slave-1",
      (redis) => redis.callAll([["SET", "a", "b"]]),
      () => patient.shows("WRITES_AT_REPLICA redis-slave-1"),
      5,
    );
    await patient.isWell();
  });

  it("CONNECTION_CHURN redis-master", async () => {
    const [node] = cluster.topology.redis.nodes;
    await busily(
      cluster,
      "redis-master",
      async () => (await connect({ ...dial(node), deadlineMs: 5_000 })).close(),
      () => patient.shows("CONNECTION_CHURN redis-master"),
    );
    await patient.isWell();
  });

  it("SLOW_COMMANDS redis-slave-1", async () => {
    await cluster.call("redis-slave-1", "DEBUG", "SLEEP", "0.8");
    const found = await patient.shows("SLOW_COMMANDS redis-slave-1");
    expect(found).toMatchObject({ severity: "info", evidence: { command: "DEBUG" } });
    expect(found.action).toContain("SLOWLOG RESET");
    await cluster.call("redis-slave-1", "SLOWLOG", "RESET");
    await patient.isWell();
  });

  it("NODE_UNREACHABLE redis-slave-2, in a script without an end", async () => {
    await cluster.call("redis-slave-2", "CONFIG", "SET", "lua-time-limit", "100"); // it says BUSY after 5 s otherwise
    const endless = cluster.call("redis-slave-2", "EVAL", "while true do end", "0").catch(() => null);
    const found = await patient.shows("NODE_UNREACHABLE redis-slave-2", /BUSY/);
    expect(found.action).toContain("vedette restart redis-slave-2");
    await restartNode(cluster.ctx, "redis-slave-2");
    await endless;
    await patient.isWell();
  });

  it("BIG_KEYS of a replica", async () => {
    // In parts, none of which is a slow command.
    for (let n = 0; n < 44; n += 1) await cluster.call("redis-master", "RPUSH", "big", "x".repeat(2 ** 18));
    const found = await patient.shows("BIG_KEYS redis-slave-1");
    expect(found.message).toMatch(/"big" in db0, 1\d/);
    await cluster.call("redis-master", "UNLINK", "big");
    await patient.isWell();
  });

  it("LOGINS_REFUSED redis-master", async () => {
    await cluster.call("redis-master", "AUTH", "nobody", "wrong").catch(() => null);
    const found = await patient.shows("LOGINS_REFUSED redis-master");
    expect(found.message).toContain("nobody");
    expect(found.action).toContain("ACL LOG RESET");
    await cluster.call("redis-master", "ACL", "LOG", "RESET");
    await patient.isWell();
  });
});

describe("the machine", () => {
  it("FILE_LIMIT redis-slave-1", async () => {
    const pid = (await cluster.look()).nodes[1]?.pid;
    const limited = spawnSync("prlimit", ["--pid", String(pid), "--nofile=1000:"]);
    expect(limited.status).toBe(0);
    const found = await patient.shows("FILE_LIMIT redis-slave-1");
    expect(found.action).toContain("vedette restart redis-slave-1");
    await restartNode(cluster.ctx, "redis-slave-1");
    await cluster.settled();
    await patient.isWell();
  });

  it("SERVICE_BROKEN, after an upgrade has moved Node.js", async () => {
    const before = process.env["XDG_CONFIG_HOME"];
    const home = join(cluster.dir, "config");
    const units = join(home, "systemd", "user");
    const install = () => vedette(cluster.dir, "service", "install", "--user", "--out", units);
    process.env["XDG_CONFIG_HOME"] = home;
    try {
      mkdirSync(units, { recursive: true });
      expect(install()).toMatchObject({ code: 0 });
      await patient.isWell();
      const unit = join(units, `vedette-${cluster.topology.name}.service`);
      writeFileSync(unit, readFileSync(unit, "utf8").replaceAll(process.execPath, "/opt/node-18/bin/node"));
      const found = await patient.shows("SERVICE_BROKEN");
      expect(found.message).toContain("/opt/node-18/bin/node, which is not there");
      expect(install()).toMatchObject({ code: 0 });
      await patient.isWell();
    } finally {
      if (before === undefined) delete process.env["XDG_CONFIG_HOME"];
      else process.env["XDG_CONFIG_HOME"] = before;
    }
  });

  it("CLOCK_SKEW, by the clock of who looks", async () => {
    const { clock } = cluster.ctx;
    const ahead: Context = { ...cluster.ctx, clock: { ...clock, now: () => clock.now() + 5_000 } };
    const skewed = (await patient.look(ahead)).filter(({ code }) => code === "CLOCK_SKEW");
    expect(skewed.map(({ node }) => node)).toEqual(cluster.redis());
    await patient.isWell();
  });

  it.each([
    ["OVERCOMMIT_OFF", "proc/sys/vm/overcommit_memory", "0", "1"],
    [
      "HUGE_PAGES",
      "sys/kernel/mm/transparent_hugepage/enabled",
      "[always] madvise never",
      "always [madvise] never",
    ],
    ["SOMAXCONN_LOW", "proc/sys/net/core/somaxconn", "128", "511"],
  ])("%s", async (finding, file, bad, good) => {
    const root = mkdtempSync(join(tmpdir(), "vedette-host-"));
    const say = (text: string) => {
      mkdirSync(dirname(join(root, file)), { recursive: true });
      writeFileSync(join(root, file), `${text}\n`);
    };
    say(good);
    const looking = await Patient.come(cluster, ["STEWARD_DOWN"], { root });
    say(bad);
    const found = await looking.shows(finding);
    expect(found.severity).toBe("info");
    say(good);
    await looking.isWell();
    rmSync(root, { recursive: true });
  });
});

describe("backups", () => {
  it("NO_BACKUP, BACKUP_UNVERIFIED, BACKUP_OLD and BACKUP_IN_FUTURE", async () => {
    expect((await patient.look()).map(({ code }) => code)).toContain("NO_BACKUP");
    expect((await vedetteInline(cluster.dir, "backup")).code).toBe(0);
    const backed = await Patient.come(cluster, ["STEWARD_DOWN"]);
    const { backupDir } = cluster.topology;
    const [name = ""] = readdirSync(backupDir).filter((each) => /^dump-.*\.json$/.test(each));
    const manifest = join(backupDir, name);
    const written = JSON.parse(readFileSync(manifest, "utf8")) as { time: string; verified: object | null };
    const change = (to: Partial<typeof written>) =>
      writeFileSync(manifest, JSON.stringify({ ...written, ...to }));

    change({ verified: null });
    const unproven = await backed.shows("BACKUP_UNVERIFIED");
    expect(unproven.action).toContain("vedette backup verify --all");
    expect((await vedetteInline(cluster.dir, "backup", "verify", "--all")).code).toBe(0);
    await backed.isWell();

    const later = {
      id: "dump-20990101-000000",
      file: "dump-20990101-000000.rdb",
      time: "2099-01-01T00:00:00.000Z",
    };
    writeFileSync(join(backupDir, `${later.id}.json`), JSON.stringify({ ...written, ...later }));
    writeFileSync(join(backupDir, later.file), "");
    const ahead = await backed.shows("BACKUP_IN_FUTURE");
    expect(ahead.action).toContain(`vedette backup delete ${later.id}`);
    expect((await vedetteInline(cluster.dir, "backup", "prune")).out).toMatch(
      /dump-2099.* dated later than now/,
    );
    expect((await vedetteInline(cluster.dir, "backup", "show", "latest")).out).toContain(
      name.slice(0, -".json".length),
    );
    expect((await vedetteInline(cluster.dir, "backup", "delete", later.id, "--yes")).code).toBe(0);
    await backed.isWell();

    change({ time: new Date(Date.now() - 9 * 86_400_000).toISOString() });
    const old = await backed.shows("BACKUP_OLD");
    expect(old.message).toContain("9 days ago");
    expect((await vedetteInline(cluster.dir, "backup")).code).toBe(0);
    await backed.isWell();
  });
});

// The last: it is told of for ten minutes.
describe("a disk", () => {
  it.skipIf(noSlowDisk !== null)("DISK_SLOW redis-slave-1", async () => {
    const now = await Patient.come(cluster, ["STEWARD_DOWN"]); // a backup has been made
    const pid = (await cluster.look()).nodes[1]?.pid ?? NaN;
    const write = (redis: RedisConnection, n: number) =>
      redis.callAll([
        ["SET", "slow", n],
        ["BLPOP", "nothing", 0.05],
      ]);
    await busily(cluster, "redis-master", write, () =>
      slowly(pid, 4_000, () => now.shows("DISK_SLOW redis-slave-1")),
    );
    const { clock } = cluster.ctx;
    const later: Context = { ...cluster.ctx, clock: { ...clock, now: () => clock.now() + 601_000 } };
    expect((await now.look(later)).map(({ code }) => code)).not.toContain("DISK_SLOW");
  });
});
