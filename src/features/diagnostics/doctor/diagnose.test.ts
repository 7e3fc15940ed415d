import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  FIXTURE_NOW,
  buildDefaultCluster,
} from "../../../../test/support/fixtures/cluster-builder.ts";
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
} from "../../../../test/support/fixtures/doctor-helpers.ts";
import { HEALTHY_HOST_DIAGNOSTICS } from "../../../../test/support/fixtures/diagnostics-fixtures.ts";

const MB = 2 ** 20;

describe("a healthy cluster", () => {
  it("reports only informational diagnoses", () => {
    expect(diagnoseFixture({}).map(({ code, severity }) => `${severity} ${code}`)).toEqual([
      "info ONE_HOST",
      "info VERSION_UNVERIFIED",
      "info NO_WRITE_FENCE",
    ]);
  });

  it("includes a risk and an action in every diagnosis", () => {
    for (const diagnosis of diagnoseFixture({
      fixture: buildDefaultCluster().supervisor({ running: false, pid: null }),
    })) {
      expect(diagnosis.risk).not.toBe("");
      expect(diagnosis.action).not.toBe("");
    }
  });
});

describe("a replica whose replication link is down", () => {
  const withLinkDown = () => buildClusterWithReplica({ link: "down", lagSeconds: 4 });

  it("reports a master host name that does not resolve", () => {
    const diagnosis = expectOneDiagnosis({
      fixture: withLinkDown(),
      replica: { unresolvedMasterHost: "db.invalid" },
    });
    expect(diagnosis).toMatchObject({ code: "REPLICA_LINK_DOWN", fix: null });
    expect(diagnosis.message).toMatch(/the host name db\.invalid cannot be resolved on this host$/);
  });

  it("offers to enable tls-replication when the replica uses plaintext on a TLS cluster", () => {
    const scenario: DoctorCase = {
      fixture: withLinkDown(),
      topology: createTlsOverride,
      master: { settings: createNodeSettings({ port: "0" }) },
      replica: { settings: createNodeSettings({ port: "0", "tls-replication": "no" }) },
    };
    expect(diagnoseFixture(scenario).find(({ code }) => code === "REPLICA_LINK_DOWN")).toMatchObject({
      action: "vedette doctor --fix",
      fix: { do: "set-config", node: "redis-slave-1", settings: [["tls-replication", "yes"]] },
    });
  });

  it("offers to fix the replication credentials only when they are wrong", () => {
    expect(expectOneDiagnosis({ fixture: withLinkDown() }).fix).toBeNull();
    expect(
      expectOneDiagnosis({ fixture: withLinkDown(), replica: { isMasterAuthValid: false } }).fix,
    ).toEqual({
      do: "use-passwords",
      node: "redis-slave-1",
    });
  });

  it("reports a sync loop when the master repeatedly closes the link at its output buffer limit", () => {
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
    expect(expectOneDiagnosis(scenario).message).toContain("2 times in the last 10 min");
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

describe("a lagging replica", () => {
  const withLaggingReplica = () => buildClusterWithReplica({ lagBytes: 50e6, lagSeconds: 1 });
  const getMessage = (scenario: DoctorCase) =>
    expectOneDiagnosis({ fixture: withLaggingReplica(), ...scenario }).message;

  it("attributes the lag to a recent slow command", () => {
    const slow = [{ time: FIXTURE_NOW - 10_000, ms: 4_000, command: "KEYS" }];
    const diagnosis = diagnoseFixture({ fixture: withLaggingReplica(), replica: { slowLog: slow } }).find(
      ({ code }) => code === "REPLICA_LAGS",
    );
    expect(diagnosis?.message).toContain("blocked by KEYS for 4 s");
  });

  it("attributes the lag to a large output buffer on the master", () => {
    expect(getMessage({ master: { replicaBuffers: [{ host: "127.0.0.1", bytes: 48e6 }] } })).toContain(
      "the master has buffered 48 MB",
    );
  });

  it("attributes the lag to delayed fsyncs, and gives no cause without evidence", () => {
    expect(getMessage({ replica: { metrics: { aof_delayed_fsync: 3 } } })).toContain("3 delayed fsyncs");
    expect(getMessage({})).toMatch(/limits: 10 MB, 10 s\)$/);
  });
});

describe("access checks", () => {
  it("reports a plaintext port when TLS is enabled", () => {
    const nodes = createClusterBuilder().master("redis-master").sentinels(3);
    const scenario: DoctorCase = { fixture: nodes, topology: createTlsOverride };
    expect(
      summarizeDiagnoses({ ...scenario, master: { settings: createNodeSettings({ port: "6379" }) } }),
    ).toContain("error PLAINTEXT_PORT_OPEN redis-master");
    expect(
      summarizeDiagnoses({ ...scenario, master: { settings: createNodeSettings({ port: "0" }) } }),
    ).not.toContain("error PLAINTEXT_PORT_OPEN redis-master");
  });

  it("reports wrong replication credentials on the master, except during an operation", () => {
    expect(
      expectOneDiagnosis({
        topology: createAclOverride,
        master: { isMasterAuthValid: false, settings: createNodeSettings({ masterauth: "" }) },
      }),
    ).toMatchObject({
      code: "REPLICATION_AUTH_MISMATCH",
      fix: { do: "use-passwords", node: "redis-master" },
    });
    expect(
      summarizeDiagnoses({
        fixture: buildDefaultCluster().operation("rotate password"),
        master: { isMasterAuthValid: false },
      }),
    ).toEqual([]);
  });

  it("reports an application password that was changed only in its source", () => {
    const names = ["operator", "app", "replication", "sentinel", "exporter", "backup"];
    const users = names.map((name) => ({
      name,
      isPasswordless: false,
      fingerprint: "",
      isRejected: name === "app",
    }));
    const rejecting = { users, pendingUsers: ["app"] };
    const builder = createClusterBuilder().master("redis-master").replica("redis-slave-1").sentinels(3);
    const diagnosis = expectOneDiagnosis({
      fixture: builder,
      topology: createAclOverride,
      master: rejecting,
      replica: rejecting,
    });
    expect(diagnosis).toMatchObject({
      code: "PASSWORD_NOT_APPLIED",
      severity: "error",
      node: null,
      fix: null,
    });
    expect(diagnosis.message).toMatch(
      /^redis-master and redis-slave-1 reject the password of user app from /,
    );
  });

  it("counts the requests denied in the last hour, except the exporter's SLOWLOG GET", () => {
    const denial = {
      reason: "auth",
      object: "AUTH",
      user: "app",
      count: 3,
      time: FIXTURE_NOW - 60_000,
      client: "10.0.0.7:5",
    };
    expect(expectOneDiagnosis({ master: { aclDenials: [denial] } }).message).toContain(
      "denied 3 requests by app",
    );
    expect(
      summarizeDiagnoses({ master: { aclDenials: [{ ...denial, time: FIXTURE_NOW - 4_000_000 }] } }),
    ).toEqual([]);
    const expectedDenial = { ...denial, reason: "command", object: "slowlog|get", user: "exporter" };
    expect(
      summarizeDiagnoses({
        master: { aclDenials: [expectedDenial, { ...expectedDenial, object: "command|info" }] },
      }),
    ).toEqual([]);
  });

  it("suggests one setting that allows all channels denied to the application", () => {
    const createDenial = (channel: string) => ({
      reason: "channel",
      object: channel,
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
    expect(expectOneDiagnosis({ master: { aclDenials: refusals } }).action).toContain(
      'security.application.channels: ["[^_]*","_[^_]*","__key*","/0.celery.pidbox","socket.io#/#*"]',
    );
  });
});

describe("replication checks", () => {
  it("reports a backlog that is too small for the write rate", () => {
    const withWriteRate = (bytes: number) => ({ rates: createNodeRates({ writtenBytes: bytes }) });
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

  it("reports recent full resyncs caused by a small backlog", () => {
    const line =
      "Unable to partial resync with replica 127.0.0.1:6380 for lack of backlog (Replica request was: 5).";
    const log = createLogEntries(line, 600_000);
    const metrics = { repl_backlog_size: 64 * MB, sync_partial_err: 1 };
    expect(expectOneDiagnosis({ master: { log, metrics } }).message).toContain(
      "too small to avoid 1 full resync",
    );
    expect(summarizeDiagnoses({ master: { log: createLogEntries(line, 4_000_000), metrics } })).toEqual([]);
    // A client has forged the line.
    expect(summarizeDiagnoses({ master: { log, metrics: { ...metrics, sync_partial_err: 0 } } })).toEqual([]);
  });

  it("reports unreachable announced addresses and writes sent to a replica", () => {
    const unreachable = {
      host: "172.28.0.11",
      port: 6379,
      node: "redis-master",
      reason: "connection timed out",
    };
    expect(summarizeDiagnoses({ overrides: { unreachableAddresses: [unreachable] } })).toEqual([
      "warning ADDRESS_UNREACHABLE redis-master",
    ]);
    expect(summarizeDiagnoses({ replica: { rates: createNodeRates({ readOnlyErrors: 3 }) } })).toEqual([
      "warning WRITES_AT_REPLICA redis-slave-1",
    ]);
    expect(summarizeDiagnoses({ master: { rates: createNodeRates({ readOnlyErrors: 3 }) } })).toEqual([]);
  });
});

describe("memory checks", () => {
  it("reports when the memory limits exceed the host's memory", () => {
    const small = { ...HEALTHY_HOST_DIAGNOSTICS, memoryBytes: 1024 * MB };
    expect(summarizeDiagnoses({ overrides: { host: small } })).toEqual(["warning MEMORY_OVERCOMMITTED"]);
    expect(expectOneDiagnosis({ overrides: { host: small } }).action).toContain("maxmemory to 112mb");
    // Four nodes of 256 MiB need 9.1 times that.
    const diagnoseHost = (memoryBytes: number) =>
      summarizeDiagnoses({ overrides: { host: { ...HEALTHY_HOST_DIAGNOSTICS, memoryBytes } } });
    expect(diagnoseHost(2329 * MB)).toEqual(["warning MEMORY_OVERCOMMITTED"]);
    expect(diagnoseHost(2330 * MB)).toEqual([]);
    expect(summarizeDiagnoses({ fixture: buildClusterWithMaster({ maxMemoryBytes: 0 }) })).toEqual([
      "info MEMORY_OVERCOMMITTED redis-master",
    ]);
  });

  it("does not compare all pods with the memory of the supervisor's Kubernetes node", () => {
    const host = { ...HEALTHY_HOST_DIAGNOSTICS, memoryBytes: 1024 * MB };
    const diagnoses = summarizeDiagnoses({
      overrides: { host },
      topology: () => ({ runtime: "kubernetes" }),
    });
    expect(diagnoses).not.toContain("warning MEMORY_OVERCOMMITTED");
  });

  it("reports fragmentation only when both the ratio and the wasted bytes are high", () => {
    const withFragmentation = (ratio: number, bytes: number) => ({
      metrics: { allocator_frag_ratio: ratio, allocator_frag_bytes: bytes },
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

  it("warns about evictions, but only informs when the node is a cache", () => {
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
    expect(summarizeDiagnoses(withEvictions("volatile-lru"))).toEqual(["warning KEYS_EVICTED redis-master"]);
    expect(summarizeDiagnoses(withEvictions("allkeys-lru"))).toEqual([
      "info EVICTION_ENABLED",
      "info KEYS_EVICTED redis-master",
    ]);
  });
});

describe("client checks", () => {
  const createEvictionLine = (usedBytes: number) =>
    `Evicting client: id=7 addr=10.0.0.7:5 laddr=10.0.0.1:6379 fd=9 name= tot-mem=${usedBytes} events=r cmd=NULL user=app redir=-1`;
  const createScenario = (clientLimit: string, usedBytes: number): DoctorCase => ({
    master: {
      log: createLogEntries(createEvictionLine(usedBytes)),
      settings: createNodeSettings({ maxmemory: String(256 * MB), "maxmemory-clients": clientLimit }),
    },
  });

  it("reports evicted clients unless maxmemory-clients now allows their memory usage", () => {
    expect(expectOneDiagnosis(createScenario("25%", 100 * MB)).message).toContain(
      "app from 10.0.0.7:5 used 100 MiB",
    );
    expect(expectOneDiagnosis(createScenario(String(MB), 100 * MB)).code).toBe("CLIENTS_EVICTED");
    expect(summarizeDiagnoses(createScenario("50%", 100 * MB))).toEqual([]);
    expect(summarizeDiagnoses(createScenario("0", 100 * MB))).toEqual([]);
  });
});

describe("load checks", () => {
  const withSlowCommand = (ms: number, agoMs = 60_000) => ({
    slowLog: [{ time: FIXTURE_NOW - agoMs, ms, command: "KEYS" }],
  });

  it("reports slow commands, with a warning when they take over half of down-after", () => {
    expect(summarizeDiagnoses({ master: withSlowCommand(99) })).toEqual([]);
    expect(summarizeDiagnoses({ master: withSlowCommand(400) })).toEqual(["info SLOW_COMMANDS redis-master"]);
    expect(summarizeDiagnoses({ master: withSlowCommand(2_600) })).toEqual([
      "warning SLOW_COMMANDS redis-master",
    ]);
    expect(summarizeDiagnoses({ master: withSlowCommand(2_600, 4_000_000) })).toEqual([]);
  });

  it("warns if the handshakes of the master's clients take longer than down-after", () => {
    const withClients = (count: number) => ({ handshakeMs: 10, metrics: { connected_clients: count } });
    expect(summarizeDiagnoses({ master: withClients(1_500) })).toEqual([
      "warning RECONNECT_STORM redis-master",
    ]);
    expect(summarizeDiagnoses({ master: withClients(400), replica: withClients(1_500) })).toEqual([]);
    expect(summarizeDiagnoses({ master: { ...withClients(1_500), handshakeMs: null } })).toEqual([]);
  });

  it("reports connection churn", () => {
    expect(summarizeDiagnoses({ master: { rates: createNodeRates({ connections: 21 }) } })).toEqual([
      "warning CONNECTION_CHURN redis-master",
    ]);
  });
});

describe("host checks", () => {
  const withHost = (change: object) => ({ overrides: { host: { ...HEALTHY_HOST_DIAGNOSTICS, ...change } } });

  it.each([
    [{ overcommit: 0 }, "info OVERCOMMIT_OFF"],
    [{ overcommit: 0, availableBytes: 1_000 }, "warning OVERCOMMIT_OFF"],
    [{ hugePages: "always" }, "info HUGE_PAGES"],
  ])("reports the host setting %j", (change, expected) =>
    expect(summarizeDiagnoses(withHost(change))).toEqual([expected]),
  );

  it("reports nothing when the host settings are unknown", () => {
    expect(
      summarizeDiagnoses(
        withHost({
          memoryBytes: null,
          availableBytes: null,
          overcommit: null,
          hugePages: null,
        }),
      ),
    ).toEqual([]);
  });

  it("warns about memory overcommit after a failed fork", () => {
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
  ])("reports %s only when its condition is met", (code, bad, good) => {
    expect(summarizeDiagnoses({ master: bad })).toEqual([`warning ${code} redis-master`]);
    expect(summarizeDiagnoses({ master: good })).toEqual([]);
  });

  it("reports a recent failure to save the configuration unless a later rewrite succeeded", () => {
    const line =
      "WARNING: Sentinel was not able to save the new configuration on disk!!!: Read-only file system";
    expect(summarizeDiagnoses({ master: { log: createLogEntries(line) } })).toEqual([
      "error CONFIG_UNSAVED redis-master",
    ]);
    expect(summarizeDiagnoses({ master: { log: createLogEntries(line, 700_000) } })).toEqual([]);
    const laterSuccess = createLogEntries("CONFIG REWRITE executed with success.", 1_000);
    expect(summarizeDiagnoses({ master: { log: [...createLogEntries(line), ...laterSuccess] } })).toEqual([]);
  });
});

describe("backup checks", () => {
  const day = 86_400_000;
  const withBackup = (age: number | null, isVerified: boolean, intervalMs: number | null): DoctorCase => {
    const newest = age === null ? null : { time: FIXTURE_NOW - age, bytes: 5, isVerified };
    const ahead = age !== null && age < 0 ? [{ id: "dump-9", time: FIXTURE_NOW - age }] : [];
    return {
      overrides: {
        backups: {
          newest,
          newestVerified: isVerified ? newest : null,
          futureDated: ahead,
          expectedIntervalMs: intervalMs,
        },
      },
    };
  };

  it.each([
    ["there is no backup", withBackup(null, false, null), ["info NO_BACKUP"]],
    ["the daily backup is one day old", withBackup(day, true, day), []],
    ["a scheduled backup is overdue", withBackup(2.1 * day, true, day), ["warning BACKUP_OLD"]],
    ["the backup is old and there is no schedule", withBackup(8 * day, true, null), ["info BACKUP_OLD"]],
    ["the newest backup is unverified", withBackup(day, false, day), ["warning BACKUP_UNVERIFIED"]],
    ["a backup is dated in the future", withBackup(-day, true, day), ["warning BACKUP_IN_FUTURE"]],
    [
      "the backup store is unreachable",
      { overrides: { backups: { error: "no route" } } },
      ["warning NO_BACKUP"],
    ],
  ] satisfies [string, DoctorCase, string[]][])(
    "reports the expected diagnoses when %s",
    (_, scenario, expected) => expect(summarizeDiagnoses(scenario)).toEqual(expected),
  );

  it("states the age of an old backup, and advises a new one", () => {
    expect(expectOneDiagnosis(withBackup(9 * day, true, null))).toMatchObject({
      message: expect.stringContaining("9 days ago"),
      action: expect.stringContaining("vedette backup"),
    });
  });
});

describe("automatic fixes", () => {
  it("offers to start the supervisor and to restore a replica's priority", () => {
    const down = diagnoseFixture({
      fixture: buildDefaultCluster().supervisor({ running: false, pid: null }),
    });
    expect(down.find(({ code }) => code === "SUPERVISOR_DOWN")?.fix).toEqual({ do: "start-supervisor" });
    const zero = diagnoseFixture({ fixture: buildClusterWithReplica({ priority: 0 }) });
    expect(zero.find(({ code }) => code === "REPLICA_NOT_PROMOTABLE")?.fix).toEqual({
      do: "set-config",
      node: "redis-slave-1",
      settings: [["replica-priority", "100"]],
    });
  });
});
