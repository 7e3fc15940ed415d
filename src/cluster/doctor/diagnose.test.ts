import { describe, expect, it } from "vitest";
import { cluster, NOW, seedCluster } from "../../../test/kit/cluster.ts";
import {
  type Look,
  auth,
  diagnosed,
  log,
  only,
  rates,
  seen,
  settings,
  tls,
  withMaster,
  withReplica,
} from "../../../test/kit/diagnosed.ts";
import { GOOD_HOST } from "../../../test/kit/examination.ts";
import { cannotFail } from "./host.ts";

const MB = 2 ** 20;

describe("a healthy cluster", () => {
  it("has advice only", () => {
    expect(diagnosed({}).map(({ code, severity }) => `${severity} ${code}`)).toEqual([
      "info ONE_HOST",
      "info VERSION_UNVERIFIED",
      "info NO_WRITE_FENCE",
    ]);
  });

  it("tells of every finding a risk and an action", () => {
    for (const found of diagnosed({ built: seedCluster().steward({ running: false, pid: null }) })) {
      expect(found.risk).not.toBe("");
      expect(found.action).not.toBe("");
    }
  });
});

describe("a replica without a link", () => {
  const down = () => withReplica({ link: "down", lagSeconds: 4 });

  it("has a master whose name is not known", () => {
    const found = only({ built: down(), replica: { unknownMaster: "db.invalid" } });
    expect(found).toMatchObject({ code: "REPLICA_LINK_DOWN", remedy: null });
    expect(found.message).toMatch(/the host name db\.invalid is not known here$/);
  });

  it("speaks plain text to a cluster with TLS, and is mended", () => {
    const look: Look = {
      built: down(),
      topology: tls,
      master: { settings: settings({ port: "0" }) },
      replica: { settings: settings({ port: "0", "tls-replication": "no" }) },
    };
    expect(diagnosed(look).find(({ code }) => code === "REPLICA_LINK_DOWN")).toMatchObject({
      action: "vedette doctor --fix",
      remedy: { do: "set-config", node: "redis-slave-1", settings: [["tls-replication", "yes"]] },
    });
  });

  it("is mended where its own login is wrong, and only there", () => {
    expect(only({ built: down() }).remedy).toBeNull();
    expect(only({ built: down(), replica: { masterLogin: false } }).remedy).toEqual({
      do: "use-passwords",
      node: "redis-slave-1",
    });
  });

  it("because the master closes it again and again", () => {
    const line =
      "Client id=7 addr=127.0.0.1:6380 flags=S db=0 scheduled to be closed ASAP for overcoming of output buffer limits.";
    const look = {
      built: withReplica({ link: "sync" }),
      master: {
        log: [...log(line), ...log(line, 20_000)],
        settings: settings({ "client-output-buffer-limit": "normal 0 0 0 slave 1048576 0 0 pubsub 0 0 0" }),
      },
    } satisfies Look;
    expect(seen(look)).toEqual(["error SYNC_LOOP redis-slave-1"]);
    expect(only(look).message).toContain("2 times in 10 min");
    expect(only(look).message).toContain("1048576 0 0");
    expect(seen({ ...look, built: withReplica({ link: "up" }) })).toEqual([]);
    expect(seen({ ...look, master: { log: log(line.replace("flags=S", "flags=N")) } })).toEqual([
      "warning REPLICA_SYNCING redis-slave-1",
    ]);
  });
});

describe("a replica that lags", () => {
  const built = () => withReplica({ lagBytes: 50e6, lagSeconds: 1 });
  const message = (look: Look) => only({ built: built(), ...look }).message;

  it("was busy", () => {
    const slow = [{ time: NOW - 10_000, ms: 4_000, command: "KEYS" }];
    const found = diagnosed({ built: built(), replica: { slow } }).find(
      ({ code }) => code === "REPLICA_LAGS",
    );
    expect(found?.message).toContain("busy with KEYS for 4 s");
  });

  it("reads more slowly than clients write", () => {
    expect(message({ master: { replicaBuffers: [{ host: "127.0.0.1", bytes: 48e6 }] } })).toContain(
      "48 MB wait at the master",
    );
  });

  it("has a slow disk, or nothing that can be told", () => {
    expect(message({ replica: { figures: { aof_delayed_fsync: 3 } } })).toContain("3 delayed fsyncs");
    expect(message({})).toMatch(/limits: 10 MB, 10 s\)$/);
  });
});

describe("who gets in", () => {
  it("is nobody in plain text, where there is TLS", () => {
    const nodes = cluster().master("redis-master").sentinels(3);
    const look: Look = { built: nodes, topology: tls };
    expect(seen({ ...look, master: { settings: settings({ port: "6379" }) } })).toContain(
      "error PLAIN_TEXT_OPEN redis-master",
    );
    expect(seen({ ...look, master: { settings: settings({ port: "0" }) } })).not.toContain(
      "error PLAIN_TEXT_OPEN redis-master",
    );
  });

  it("is told of before the failover that shows it", () => {
    expect(
      only({ topology: auth, master: { masterLogin: false, settings: settings({ masterauth: "" }) } }),
    ).toMatchObject({ code: "MASTER_LOGIN_WRONG", remedy: { do: "use-passwords", node: "redis-master" } });
    expect(
      seen({ built: seedCluster().operation("rotate password"), master: { masterLogin: false } }),
    ).toEqual([]);
  });

  it("is nobody with a password that was changed where it is kept alone", () => {
    const names = ["operator", "app", "replication", "sentinel", "exporter", "backup"];
    const users = names.map((name) => ({ name, open: false, mark: "", refused: name === "app" }));
    const strict = { users, pendingUsers: ["app"] };
    const built = cluster().master("redis-master").replica("redis-slave-1").sentinels(3);
    const found = only({ built, topology: auth, master: strict, replica: strict });
    expect(found).toMatchObject({
      code: "PASSWORD_NOT_IN_FORCE",
      severity: "error",
      node: null,
      remedy: null,
    });
    expect(found.message).toMatch(/^redis-master and redis-slave-1 do not let app in with the password in /);
  });

  it("counts who was refused within the hour", () => {
    const refusal = {
      reason: "auth",
      what: "AUTH",
      user: "app",
      count: 3,
      time: NOW - 60_000,
      client: "10.0.0.7:5",
    };
    expect(only({ master: { refusals: [refusal] } }).message).toContain("refused 3 requests of app");
    expect(seen({ master: { refusals: [{ ...refusal, time: NOW - 4_000_000 }] } })).toEqual([]);
    const meant = { ...refusal, reason: "command", what: "slowlog|get", user: "exporter" };
    expect(seen({ master: { refusals: [meant] } })).toEqual([]);
  });

  it("prints the channels that an application was refused as one line", () => {
    const pattern = (what: string) => ({
      reason: "channel",
      what,
      user: "app",
      count: 1,
      time: NOW - 1_000,
      client: null,
    });
    const refusals = [pattern("/0.celery.pidbox"), pattern("socket.io#/#*"), pattern("/0.celery.pidbox")];
    expect(only({ master: { refusals } }).action).toContain(
      'security.application.channels: ["[^_]*","_[^_]*","__key*","/0.celery.pidbox","socket.io#/#*"]',
    );
  });
});

describe("replication", () => {
  it("bridges an interruption", () => {
    const written = (bytes: number) => ({ rates: rates({ written: bytes }) });
    expect(seen({ master: written(MB) })).toEqual([]);
    expect(seen({ master: written(2 * MB) })).toEqual(["info BACKLOG_SMALL redis-master"]);
    expect(seen({ master: written(10 * MB) })).toEqual(["warning BACKLOG_SMALL redis-master"]);
    expect(only({ master: written(10 * MB) }).action).toContain("repl-backlog-size 1200mb");
  });

  it("has needed full copies for lack of it", () => {
    const line =
      "Unable to partial resync with replica 127.0.0.1:6380 for lack of backlog (Replica request was: 5).";
    expect(only({ master: { log: log(line, 600_000) } }).message).toContain("1 replicas needed a full copy");
    expect(seen({ master: { log: log(line, 4_000_000) } })).toEqual([]);
  });

  it("sends nobody to an address that is not there, and nobody writes to a replica", () => {
    const dead = { host: "172.28.0.11", port: 6379, node: "redis-master", reason: "no answer" };
    expect(seen({ change: { deadAddresses: [dead] } })).toEqual(["warning ADDRESS_UNREACHABLE redis-master"]);
    expect(seen({ replica: { rates: rates({ readOnlyErrors: 3 }) } })).toEqual([
      "warning WRITES_AT_REPLICA redis-slave-1",
    ]);
    expect(seen({ master: { rates: rates({ readOnlyErrors: 3 }) } })).toEqual([]);
  });
});

describe("memory", () => {
  it("of the machine is enough", () => {
    const small = { ...GOOD_HOST, memoryBytes: 1024 * MB };
    expect(seen({ change: { host: small } })).toEqual(["warning MEMORY_OVERCOMMITTED"]);
    expect(only({ change: { host: small } }).action).toContain("maxmemory to 204mb");
    expect(seen({ change: { host: { ...GOOD_HOST, memoryBytes: 1281 * MB } } })).toEqual([]);
    expect(seen({ built: withMaster({ maxMemoryBytes: 0 }) })).toEqual([
      "info MEMORY_OVERCOMMITTED redis-master",
    ]);
  });

  it("is not fragmented", () => {
    const figures = (ratio: number, bytes: number) => ({
      figures: { allocator_frag_ratio: ratio, allocator_frag_bytes: bytes },
    });
    expect(seen({ master: figures(1.5, 40 * MB) })).toEqual(["warning FRAGMENTED redis-master"]);
    expect(only({ master: figures(1.5, 40 * MB) }).action).toContain(
      "vedette switchover, then vedette restart",
    );
    expect(seen({ master: figures(8, 10 * MB) })).toEqual([]);
    expect(seen({ master: figures(1.1, 400 * MB) })).toEqual([]);
  });

  it("is not kept by dropping keys, unless it is a cache", () => {
    const dropping = (policy: string): Look => ({
      built: withMaster({ memoryBytes: 268_435_000 }, { directives: { "maxmemory-policy": [policy] } }),
      master: { rates: rates({ evicted: 2.4 }), settings: settings({ "maxmemory-policy": policy }) },
    });
    expect(seen(dropping("volatile-lru"))).toEqual(["warning EVICTING redis-master"]);
    expect(seen(dropping("allkeys-lru"))).toEqual(["info EVICTION", "info EVICTING redis-master"]);
  });
});

describe("clients", () => {
  const line = (taken: number) =>
    `Evicting client: id=7 addr=10.0.0.7:5 laddr=10.0.0.1:6379 fd=9 name= tot-mem=${taken} events=r cmd=NULL user=app redir=-1`;
  const look = (clients: string, taken: number): Look => ({
    master: {
      log: log(line(taken)),
      settings: settings({ maxmemory: String(256 * MB), "maxmemory-clients": clients }),
    },
  });

  it("were ended for what they took, unless they may take it now", () => {
    expect(only(look("25%", 100 * MB)).message).toContain("app from 10.0.0.7:5 took 100 MiB");
    expect(only(look(String(MB), 100 * MB)).code).toBe("CLIENTS_ENDED");
    expect(seen(look("50%", 100 * MB))).toEqual([]);
    expect(seen(look("0", 100 * MB))).toEqual([]);
  });
});

describe("load", () => {
  const slow = (ms: number, agoMs = 60_000) => ({
    slow: [{ time: NOW - agoMs, ms, command: "KEYS" }],
  });

  it("has slow commands, which are grave when Sentinels would notice", () => {
    expect(seen({ master: slow(99) })).toEqual([]);
    expect(seen({ master: slow(400) })).toEqual(["info SLOW_COMMANDS redis-master"]);
    expect(seen({ master: slow(2_600) })).toEqual(["warning SLOW_COMMANDS redis-master"]);
    expect(seen({ master: slow(2_600, 4_000_000) })).toEqual([]);
  });

  it("has big keys, or clients without a pool", () => {
    const found = [{ database: 0, key: "cart", bytes: 11 * MB }];
    expect(seen({ replica: { bigKeys: { sampled: 10, found } } })).toEqual(["info BIG_KEYS redis-slave-1"]);
    expect(seen({ master: { rates: rates({ connections: 21 }) } })).toEqual([
      "warning CONNECTION_CHURN redis-master",
    ]);
  });
});

describe("the host", () => {
  const host = (change: object) => ({ change: { host: { ...GOOD_HOST, ...change } } });

  it.each([
    [{ overcommit: 0 }, "info OVERCOMMIT_OFF"],
    [{ overcommit: 0, availableBytes: 1_000 }, "warning OVERCOMMIT_OFF"],
    [{ hugePages: "always" }, "info HUGE_PAGES"],
    [{ somaxconn: 128 }, "info SOMAXCONN_LOW"],
  ])("with %j", (change, found) => expect(seen(host(change))).toEqual([found]));

  it("of which nothing is known has nothing", () => {
    expect(
      seen(
        host({ memoryBytes: null, availableBytes: null, overcommit: null, hugePages: null, somaxconn: null }),
      ),
    ).toEqual([]);
  });

  it("has refused a fork", () => {
    const failed = log("Can't save in background: fork: Cannot allocate memory", 3_600_000);
    expect(seen({ ...host({ overcommit: 2 }), master: { log: failed } })).toEqual(["warning OVERCOMMIT_OFF"]);
  });

  it.each([
    ["FILE_LIMIT", { fileLimit: 10_031 }, { fileLimit: 10_032 }],
    ["CLOCK_SKEW", { clockAheadMs: -1_000 }, { clockAheadMs: 999 }],
    [
      "DISK_SPACE",
      { disk: { freeBytes: 64 * MB, totalBytes: 1e12 } },
      { disk: { freeBytes: 66 * MB, totalBytes: 1e12 } },
    ],
    [
      "DISK_SLOW",
      { log: log("Asynchronous AOF fsync is taking too long (disk is busy?).") },
      { log: log("Asynchronous AOF fsync is taking too long (disk is busy?).", 700_000) },
    ],
    ["HEALTH_CHECK_BLIND", { healthCheck: ["CMD", "redis-cli", "ping"] }, { healthCheck: null }],
  ])("of a node: %s", (code, bad, good) => {
    expect(seen({ master: bad })).toEqual([`warning ${code} redis-master`]);
    expect(seen({ master: good })).toEqual([]);
  });

  it("lets configurations be written", () => {
    const line =
      "WARNING: Sentinel was not able to save the new configuration on disk!!!: Read-only file system";
    expect(seen({ master: { log: log(line) } })).toEqual(["error CONFIG_UNSAVED redis-master"]);
    expect(seen({ master: { log: log(line, 700_000) } })).toEqual([]);
    const since = log("CONFIG REWRITE executed with success.", 1_000);
    expect(seen({ master: { log: [...log(line), ...since] } })).toEqual([]);
  });

  it.each([
    ["redis-cli ping", true],
    ["redis-cli -p 6380 ping || exit 1", true],
    ["redis-cli -e ping", false],
    ["redis-cli ping | grep -q PONG", false],
    ['[ "$(redis-cli ping)" = PONG ]', false],
    ["/opt/check.sh", false],
  ])("knows of a health check whether it can fail: %s", (command, blind) => {
    expect(cannotFail(["CMD-SHELL", command])).toBe(blind);
  });
});

describe("backups", () => {
  const day = 86_400_000;
  const backups = (age: number | null, good: boolean, everyMs: number | null): Look => {
    const newest = age === null ? null : { time: NOW - age, bytes: 5, good };
    const ahead = age !== null && age < 0 ? [{ id: "dump-9", time: NOW - age }] : [];
    return {
      change: { backups: { newest, newestGood: good ? newest : null, ahead, expectedEveryMs: everyMs } },
    };
  };

  it.each([
    ["none", backups(null, false, null), ["info NO_BACKUP"]],
    ["one of yesterday", backups(day, true, day), []],
    ["one that is late", backups(2.1 * day, true, day), ["warning BACKUP_OLD"]],
    ["an old one without a schedule", backups(8 * day, true, null), ["info BACKUP_OLD"]],
    ["one that was not proven", backups(day, false, day), ["warning BACKUP_UNVERIFIED"]],
    ["one that is dated later than now", backups(-day, true, day), ["warning BACKUP_IN_FUTURE"]],
    ["a place that does not answer", { change: { backups: { failed: "no route" } } }, ["warning NO_BACKUP"]],
  ] satisfies [string, Look, string[]][])("%s", (_, look, found) => expect(seen(look)).toEqual(found));
});

describe("what mends", () => {
  it("is offered for what the steward or safe start would do", () => {
    const down = diagnosed({ built: seedCluster().steward({ running: false, pid: null }) });
    expect(down.find(({ code }) => code === "STEWARD_DOWN")?.remedy).toEqual({ do: "start-steward" });
    const zero = diagnosed({ built: withReplica({ priority: 0 }) });
    expect(zero.find(({ code }) => code === "REPLICA_NOT_PROMOTABLE")?.remedy).toEqual({
      do: "set-config",
      node: "redis-slave-1",
      settings: [["replica-priority", "100"]],
    });
  });
});
