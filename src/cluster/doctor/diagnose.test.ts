import { describe, expect, it } from "vitest";
import { createClusterBuilder, FIXTURE_NOW, buildDefaultCluster } from "../../../test/kit/cluster.ts";
import {
  type DoctorCase,
  createAclOverride,
  diagnoseFixture,
  createLogEntries,
  expectOneDiagnosis,
  createNodeRates,
  summarizeDiagnoses,
  createNodeSettings,
  createTlsOverride,
  buildClusterWithMaster,
  buildClusterWithReplica,
} from "../../../test/kit/diagnosed.ts";
import { HEALTHY_HOST_DIAGNOSTICS } from "../../../test/kit/examination.ts";
import { isHealthCheckIneffective } from "./host.ts";

const MB = 2 ** 20;

describe("a healthy cluster", () => {
  it("has advice only", () => {
    expect(diagnoseFixture({}).map(({ code, severity }) => `${severity} ${code}`)).toEqual([
      "info ONE_HOST",
      "info VERSION_UNVERIFIED",
      "info NO_WRITE_FENCE",
    ]);
  });

  it("tells of every finding a risk and an action", () => {
    for (const diagnosis of diagnoseFixture({
      fixture: buildDefaultCluster().supervisor({ running: false, pid: null }),
    })) {
      expect(diagnosis.risk).not.toBe("");
      expect(diagnosis.action).not.toBe("");
    }
  });
});

describe("a replica without a link", () => {
  const withLinkDown = () => buildClusterWithReplica({ link: "down", lagSeconds: 4 });

  it("has a master whose name is not known", () => {
    const diagnosis = expectOneDiagnosis({
      fixture: withLinkDown(),
      replica: { unknownMaster: "db.invalid" },
    });
    expect(diagnosis).toMatchObject({ code: "REPLICA_LINK_DOWN", remedy: null });
    expect(diagnosis.message).toMatch(/the host name db\.invalid is not known here$/);
  });

  it("speaks plain text to a cluster with TLS, and is mended", () => {
    const scenario: DoctorCase = {
      fixture: withLinkDown(),
      topology: createTlsOverride,
      master: { settings: createNodeSettings({ port: "0" }) },
      replica: { settings: createNodeSettings({ port: "0", "tls-replication": "no" }) },
    };
    expect(diagnoseFixture(scenario).find(({ code }) => code === "REPLICA_LINK_DOWN")).toMatchObject({
      action: "vedette doctor --fix",
      remedy: { do: "set-config", node: "redis-slave-1", settings: [["tls-replication", "yes"]] },
    });
  });

  it("is mended where its own login is wrong, and only there", () => {
    expect(expectOneDiagnosis({ fixture: withLinkDown() }).remedy).toBeNull();
    expect(expectOneDiagnosis({ fixture: withLinkDown(), replica: { masterLogin: false } }).remedy).toEqual({
      do: "use-passwords",
      node: "redis-slave-1",
    });
  });

  it("because the master closes it again and again", () => {
    const line =
      "Client id=7 addr=127.0.0.1:6380 flags=S db=0 scheduled to be closed ASAP for overcoming of output buffer limits.";
    const scenario = {
      fixture: buildClusterWithReplica({ link: "sync" }),
      master: {
        log: [...createLogEntries(line), ...createLogEntries(line, 20_000)],
        settings: createNodeSettings({
          "client-output-buffer-limit": "normal 0 0 0 slave 1048576 0 0 pubsub 0 0 0",
        }),
      },
    } satisfies DoctorCase;
    expect(summarizeDiagnoses(scenario)).toEqual(["error SYNC_LOOP redis-slave-1"]);
    expect(expectOneDiagnosis(scenario).message).toContain("2 times in 10 min");
    expect(expectOneDiagnosis(scenario).message).toContain("1048576 0 0");
    expect(summarizeDiagnoses({ ...scenario, fixture: buildClusterWithReplica({ link: "up" }) })).toEqual([]);
    expect(
      summarizeDiagnoses({
        ...scenario,
        master: { log: createLogEntries(line.replace("flags=S", "flags=N")) },
      }),
    ).toEqual(["warning REPLICA_SYNCING redis-slave-1"]);
  });
});

describe("a replica that lags", () => {
  const withLaggingReplica = () => buildClusterWithReplica({ lagBytes: 50e6, lagSeconds: 1 });
  const getMessage = (scenario: DoctorCase) =>
    expectOneDiagnosis({ fixture: withLaggingReplica(), ...scenario }).message;

  it("was busy", () => {
    const slow = [{ time: FIXTURE_NOW - 10_000, ms: 4_000, command: "KEYS" }];
    const diagnosis = diagnoseFixture({ fixture: withLaggingReplica(), replica: { slow } }).find(
      ({ code }) => code === "REPLICA_LAGS",
    );
    expect(diagnosis?.message).toContain("busy with KEYS for 4 s");
  });

  it("reads more slowly than clients write", () => {
    expect(getMessage({ master: { replicaBuffers: [{ host: "127.0.0.1", bytes: 48e6 }] } })).toContain(
      "48 MB wait at the master",
    );
  });

  it("has a slow disk, or nothing that can be told", () => {
    expect(getMessage({ replica: { figures: { aof_delayed_fsync: 3 } } })).toContain("3 delayed fsyncs");
    expect(getMessage({})).toMatch(/limits: 10 MB, 10 s\)$/);
  });
});

describe("who gets in", () => {
  it("is nobody in plain text, where there is TLS", () => {
    const nodes = createClusterBuilder().master("redis-master").sentinels(3);
    const scenario: DoctorCase = { fixture: nodes, topology: createTlsOverride };
    expect(
      summarizeDiagnoses({ ...scenario, master: { settings: createNodeSettings({ port: "6379" }) } }),
    ).toContain("error PLAIN_TEXT_OPEN redis-master");
    expect(
      summarizeDiagnoses({ ...scenario, master: { settings: createNodeSettings({ port: "0" }) } }),
    ).not.toContain("error PLAIN_TEXT_OPEN redis-master");
  });

  it("is told of before the failover that shows it", () => {
    expect(
      expectOneDiagnosis({
        topology: createAclOverride,
        master: { masterLogin: false, settings: createNodeSettings({ masterauth: "" }) },
      }),
    ).toMatchObject({ code: "MASTER_LOGIN_WRONG", remedy: { do: "use-passwords", node: "redis-master" } });
    expect(
      summarizeDiagnoses({
        fixture: buildDefaultCluster().operation("rotate password"),
        master: { masterLogin: false },
      }),
    ).toEqual([]);
  });

  it("is nobody with a password that was changed where it is kept alone", () => {
    const names = ["operator", "app", "replication", "sentinel", "exporter", "backup"];
    const users = names.map((name) => ({ name, open: false, mark: "", refused: name === "app" }));
    const rejecting = { users, pendingUsers: ["app"] };
    const builder = createClusterBuilder().master("redis-master").replica("redis-slave-1").sentinels(3);
    const diagnosis = expectOneDiagnosis({
      fixture: builder,
      topology: createAclOverride,
      master: rejecting,
      replica: rejecting,
    });
    expect(diagnosis).toMatchObject({
      code: "PASSWORD_NOT_IN_FORCE",
      severity: "error",
      node: null,
      remedy: null,
    });
    expect(diagnosis.message).toMatch(
      /^redis-master and redis-slave-1 do not let app in with the password in /,
    );
  });

  it("counts who was refused within the hour", () => {
    const denial = {
      reason: "auth",
      what: "AUTH",
      user: "app",
      count: 3,
      time: FIXTURE_NOW - 60_000,
      client: "10.0.0.7:5",
    };
    expect(expectOneDiagnosis({ master: { refusals: [denial] } }).message).toContain(
      "refused 3 requests of app",
    );
    expect(
      summarizeDiagnoses({ master: { refusals: [{ ...denial, time: FIXTURE_NOW - 4_000_000 }] } }),
    ).toEqual([]);
    const expectedDenial = { ...denial, reason: "command", what: "slowlog|get", user: "exporter" };
    expect(summarizeDiagnoses({ master: { refusals: [expectedDenial] } })).toEqual([]);
  });

  it("prints the channels that an application was refused as one line", () => {
    const createDenial = (channel: string) => ({
      reason: "channel",
      what: channel,
      user: "app",
      count: 1,
      time: FIXTURE_NOW - 1_000,
      client: null,
    });
    const refusals = [
      createDenial("/0.celery.pidbox"),
      createDenial("socket.io#/#*"),
      createDenial("/0.celery.pidbox"),
    ];
    expect(expectOneDiagnosis({ master: { refusals } }).action).toContain(
      'security.application.channels: ["[^_]*","_[^_]*","__key*","/0.celery.pidbox","socket.io#/#*"]',
    );
  });
});

describe("replication", () => {
  it("bridges an interruption", () => {
    const withWriteRate = (bytes: number) => ({ rates: createNodeRates({ written: bytes }) });
    expect(summarizeDiagnoses({ master: withWriteRate(MB) })).toEqual([]);
    expect(summarizeDiagnoses({ master: withWriteRate(2 * MB) })).toEqual([
      "info BACKLOG_SMALL redis-master",
    ]);
    expect(summarizeDiagnoses({ master: withWriteRate(10 * MB) })).toEqual([
      "warning BACKLOG_SMALL redis-master",
    ]);
    expect(expectOneDiagnosis({ master: withWriteRate(10 * MB) }).action).toContain(
      "repl-backlog-size 1200mb",
    );
  });

  it("has needed full copies for lack of it", () => {
    const line =
      "Unable to partial resync with replica 127.0.0.1:6380 for lack of backlog (Replica request was: 5).";
    expect(expectOneDiagnosis({ master: { log: createLogEntries(line, 600_000) } }).message).toContain(
      "1 replicas needed a full copy",
    );
    expect(summarizeDiagnoses({ master: { log: createLogEntries(line, 4_000_000) } })).toEqual([]);
  });

  it("sends nobody to an address that is not there, and nobody writes to a replica", () => {
    const unreachable = { host: "172.28.0.11", port: 6379, node: "redis-master", reason: "no answer" };
    expect(summarizeDiagnoses({ overrides: { deadAddresses: [unreachable] } })).toEqual([
      "warning ADDRESS_UNREACHABLE redis-master",
    ]);
    expect(summarizeDiagnoses({ replica: { rates: createNodeRates({ readOnlyErrors: 3 }) } })).toEqual([
      "warning WRITES_AT_REPLICA redis-slave-1",
    ]);
    expect(summarizeDiagnoses({ master: { rates: createNodeRates({ readOnlyErrors: 3 }) } })).toEqual([]);
  });
});

describe("memory", () => {
  it("of the machine is enough", () => {
    const small = { ...HEALTHY_HOST_DIAGNOSTICS, memoryBytes: 1024 * MB };
    expect(summarizeDiagnoses({ overrides: { host: small } })).toEqual(["warning MEMORY_OVERCOMMITTED"]);
    expect(expectOneDiagnosis({ overrides: { host: small } }).action).toContain("maxmemory to 204mb");
    expect(
      summarizeDiagnoses({ overrides: { host: { ...HEALTHY_HOST_DIAGNOSTICS, memoryBytes: 1281 * MB } } }),
    ).toEqual([]);
    expect(summarizeDiagnoses({ fixture: buildClusterWithMaster({ maxMemoryBytes: 0 }) })).toEqual([
      "info MEMORY_OVERCOMMITTED redis-master",
    ]);
  });

  it("is not fragmented", () => {
    const withFragmentation = (ratio: number, bytes: number) => ({
      figures: { allocator_frag_ratio: ratio, allocator_frag_bytes: bytes },
    });
    expect(summarizeDiagnoses({ master: withFragmentation(1.5, 40 * MB) })).toEqual([
      "warning FRAGMENTED redis-master",
    ]);
    expect(expectOneDiagnosis({ master: withFragmentation(1.5, 40 * MB) }).action).toContain(
      "vedette switchover, then vedette restart",
    );
    expect(summarizeDiagnoses({ master: withFragmentation(8, 10 * MB) })).toEqual([]);
    expect(summarizeDiagnoses({ master: withFragmentation(1.1, 400 * MB) })).toEqual([]);
  });

  it("is not kept by dropping keys, unless it is a cache", () => {
    const withEvictions = (policy: string): DoctorCase => ({
      fixture: buildClusterWithMaster(
        { memoryBytes: 268_435_000 },
        { directives: { "maxmemory-policy": [policy] } },
      ),
      master: {
        rates: createNodeRates({ evicted: 2.4 }),
        settings: createNodeSettings({ "maxmemory-policy": policy }),
      },
    });
    expect(summarizeDiagnoses(withEvictions("volatile-lru"))).toEqual(["warning EVICTING redis-master"]);
    expect(summarizeDiagnoses(withEvictions("allkeys-lru"))).toEqual([
      "info EVICTION",
      "info EVICTING redis-master",
    ]);
  });
});

describe("clients", () => {
  const createEvictionLine = (usedBytes: number) =>
    `Evicting client: id=7 addr=10.0.0.7:5 laddr=10.0.0.1:6379 fd=9 name= tot-mem=${usedBytes} events=r cmd=NULL user=app redir=-1`;
  const createScenario = (clientLimit: string, usedBytes: number): DoctorCase => ({
    master: {
      log: createLogEntries(createEvictionLine(usedBytes)),
      settings: createNodeSettings({ maxmemory: String(256 * MB), "maxmemory-clients": clientLimit }),
    },
  });

  it("were ended for what they took, unless they may take it now", () => {
    expect(expectOneDiagnosis(createScenario("25%", 100 * MB)).message).toContain(
      "app from 10.0.0.7:5 took 100 MiB",
    );
    expect(expectOneDiagnosis(createScenario(String(MB), 100 * MB)).code).toBe("CLIENTS_ENDED");
    expect(summarizeDiagnoses(createScenario("50%", 100 * MB))).toEqual([]);
    expect(summarizeDiagnoses(createScenario("0", 100 * MB))).toEqual([]);
  });
});

describe("load", () => {
  const withSlowCommand = (ms: number, agoMs = 60_000) => ({
    slow: [{ time: FIXTURE_NOW - agoMs, ms, command: "KEYS" }],
  });

  it("has slow commands, which are grave when Sentinels would notice", () => {
    expect(summarizeDiagnoses({ master: withSlowCommand(99) })).toEqual([]);
    expect(summarizeDiagnoses({ master: withSlowCommand(400) })).toEqual(["info SLOW_COMMANDS redis-master"]);
    expect(summarizeDiagnoses({ master: withSlowCommand(2_600) })).toEqual([
      "warning SLOW_COMMANDS redis-master",
    ]);
    expect(summarizeDiagnoses({ master: withSlowCommand(2_600, 4_000_000) })).toEqual([]);
  });

  it("has big keys, or clients without a pool", () => {
    const found = [{ database: 0, key: "cart", bytes: 11 * MB }];
    expect(summarizeDiagnoses({ replica: { bigKeys: { sampled: 10, found } } })).toEqual([
      "info BIG_KEYS redis-slave-1",
    ]);
    expect(summarizeDiagnoses({ master: { rates: createNodeRates({ connections: 21 }) } })).toEqual([
      "warning CONNECTION_CHURN redis-master",
    ]);
  });
});

describe("the host", () => {
  const withHost = (change: object) => ({ overrides: { host: { ...HEALTHY_HOST_DIAGNOSTICS, ...change } } });

  it.each([
    [{ overcommit: 0 }, "info OVERCOMMIT_OFF"],
    [{ overcommit: 0, availableBytes: 1_000 }, "warning OVERCOMMIT_OFF"],
    [{ hugePages: "always" }, "info HUGE_PAGES"],
    [{ somaxconn: 128 }, "info SOMAXCONN_LOW"],
  ])("with %j", (change, expected) => expect(summarizeDiagnoses(withHost(change))).toEqual([expected]));

  it("of which nothing is known has nothing", () => {
    expect(
      summarizeDiagnoses(
        withHost({
          memoryBytes: null,
          availableBytes: null,
          overcommit: null,
          hugePages: null,
          somaxconn: null,
        }),
      ),
    ).toEqual([]);
  });

  it("has refused a fork", () => {
    const failed = createLogEntries("Can't save in background: fork: Cannot allocate memory", 3_600_000);
    expect(summarizeDiagnoses({ ...withHost({ overcommit: 2 }), master: { log: failed } })).toEqual([
      "warning OVERCOMMIT_OFF",
    ]);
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
      { log: createLogEntries("Asynchronous AOF fsync is taking too long (disk is busy?).") },
      { log: createLogEntries("Asynchronous AOF fsync is taking too long (disk is busy?).", 700_000) },
    ],
    ["HEALTH_CHECK_BLIND", { healthCheck: ["CMD", "redis-cli", "ping"] }, { healthCheck: null }],
  ])("of a node: %s", (code, bad, good) => {
    expect(summarizeDiagnoses({ master: bad })).toEqual([`warning ${code} redis-master`]);
    expect(summarizeDiagnoses({ master: good })).toEqual([]);
  });

  it("lets configurations be written", () => {
    const line =
      "WARNING: Sentinel was not able to save the new configuration on disk!!!: Read-only file system";
    expect(summarizeDiagnoses({ master: { log: createLogEntries(line) } })).toEqual([
      "error CONFIG_UNSAVED redis-master",
    ]);
    expect(summarizeDiagnoses({ master: { log: createLogEntries(line, 700_000) } })).toEqual([]);
    const laterSuccess = createLogEntries("CONFIG REWRITE executed with success.", 1_000);
    expect(summarizeDiagnoses({ master: { log: [...createLogEntries(line), ...laterSuccess] } })).toEqual([]);
  });

  it.each([
    ["redis-cli ping", true],
    ["redis-cli -p 6380 ping || exit 1", true],
    ["redis-cli -e ping", false],
    ["redis-cli ping | grep -q PONG", false],
    ['[ "$(redis-cli ping)" = PONG ]', false],
    ["/opt/check.sh", false],
  ])("knows of a health check whether it can fail: %s", (command, alwaysPasses) => {
    expect(isHealthCheckIneffective(["CMD-SHELL", command])).toBe(alwaysPasses);
  });
});

describe("backups", () => {
  const day = 86_400_000;
  const withBackup = (age: number | null, isVerified: boolean, intervalMs: number | null): DoctorCase => {
    const newest = age === null ? null : { time: FIXTURE_NOW - age, bytes: 5, good: isVerified };
    const ahead = age !== null && age < 0 ? [{ id: "dump-9", time: FIXTURE_NOW - age }] : [];
    return {
      overrides: {
        backups: { newest, newestGood: isVerified ? newest : null, ahead, expectedEveryMs: intervalMs },
      },
    };
  };

  it.each([
    ["none", withBackup(null, false, null), ["info NO_BACKUP"]],
    ["one of yesterday", withBackup(day, true, day), []],
    ["one that is late", withBackup(2.1 * day, true, day), ["warning BACKUP_OLD"]],
    ["an old one without a schedule", withBackup(8 * day, true, null), ["info BACKUP_OLD"]],
    ["one that was not proven", withBackup(day, false, day), ["warning BACKUP_UNVERIFIED"]],
    ["one that is dated later than now", withBackup(-day, true, day), ["warning BACKUP_IN_FUTURE"]],
    [
      "a place that does not answer",
      { overrides: { backups: { failed: "no route" } } },
      ["warning NO_BACKUP"],
    ],
  ] satisfies [string, DoctorCase, string[]][])("%s", (_, scenario, expected) =>
    expect(summarizeDiagnoses(scenario)).toEqual(expected),
  );
});

describe("what mends", () => {
  it("is offered for what the steward or safe start would do", () => {
    const down = diagnoseFixture({
      fixture: buildDefaultCluster().supervisor({ running: false, pid: null }),
    });
    expect(down.find(({ code }) => code === "STEWARD_DOWN")?.remedy).toEqual({ do: "start-steward" });
    const zero = diagnoseFixture({ fixture: buildClusterWithReplica({ priority: 0 }) });
    expect(zero.find(({ code }) => code === "REPLICA_NOT_PROMOTABLE")?.remedy).toEqual({
      do: "set-config",
      node: "redis-slave-1",
      settings: [["replica-priority", "100"]],
    });
  });
});
