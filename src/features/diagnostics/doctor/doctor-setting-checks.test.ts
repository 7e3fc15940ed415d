import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  buildDefaultCluster,
} from "../../../../test/support/fixtures/cluster-builder.ts";
import {
  type DoctorCase,
  diagnoseFixture,
  expectOneDiagnosis,
  summarizeDiagnoses,
  createNodeSettings,
  buildClusterWithMaster,
  buildClusterWithReplica,
} from "../../../../test/support/fixtures/doctor-helpers.ts";
import { createClusterDiagnostics } from "../../../../test/support/fixtures/diagnostics-fixtures.ts";

describe("checks of effective settings", () => {
  const withDirectives = (directives: Record<string, string[]>) =>
    buildClusterWithReplica({}, { directives });
  const listDrift = (actual: Record<string, string>, directives: Record<string, string[]>): string[] =>
    summarizeDiagnoses({
      fixture: withDirectives(directives),
      replica: { settings: createNodeSettings(actual) },
    });

  it.each([
    ["a size in a different unit", { maxmemory: "268435456" }, { maxmemory: ["256mb"] }],
    [
      "flags in a different order",
      { "notify-keyspace-events": "AKE" },
      { "notify-keyspace-events": ["KEA"] },
    ],
    [
      "buffer limits configured for only one client class",
      {
        "client-output-buffer-limit": "normal 0 0 0 slave 536870912 268435456 120 pubsub 33554432 8388608 60",
      },
      { "client-output-buffer-limit": ["replica", "512mb", "256mb", "120"] },
    ],
    ["a temporarily fenced node", { "min-replicas-to-write": "1000" }, { "min-replicas-to-write": ["0"] }],
    [
      "a redacted module password",
      { "search-oss-global-password": "(set)" },
      { "search-oss-global-password": ["hunter2"] },
    ],
    ["a setting that the server does not support", {}, { "some-new-setting": ["1"] }],
  ])("reports no drift for %s", (_, actual, directives) => expect(listDrift(actual, directives)).toEqual([]));

  it("expects protected mode to be off in containers, where it would block the other nodes", () => {
    const scenario: DoctorCase = {
      fixture: withDirectives({ "protected-mode": ["yes"] }),
      replica: { settings: createNodeSettings({ "protected-mode": "no" }) },
    };
    expect(summarizeDiagnoses(scenario)).toContain("warning SETTING_DRIFT redis-slave-1");
    expect(summarizeDiagnoses({ ...scenario, topology: () => ({ runtime: "docker" }) })).toEqual([]);
  });

  it("offers to restore all drifted settings, except during an operation", () => {
    const scenario: DoctorCase = {
      fixture: withDirectives({ maxmemory: ["256mb"], appendfsync: ["everysec"] }),
      replica: { settings: createNodeSettings({ maxmemory: "104857600", appendfsync: "no" }) },
    };
    expect(expectOneDiagnosis(scenario)).toMatchObject({
      code: "SETTING_DRIFT",
      node: "redis-slave-1",
      fix: {
        do: "set-config",
        settings: [
          ["maxmemory", "256mb"],
          ["appendfsync", "everysec"],
        ],
      },
    });
    expect(
      summarizeDiagnoses({
        ...scenario,
        fixture: withDirectives({ maxmemory: ["256mb"] }).operation("switchover"),
      }),
    ).toEqual([]);
  });

  it("does not automatically restore a maxmemory value that would evict keys", () => {
    const common = { "maxmemory-policy": ["allkeys-lru"], appendfsync: ["everysec"] };
    const diagnoseWithUsage = (memoryBytes: number) =>
      diagnoseFixture({
        fixture: buildClusterWithReplica(
          { memoryBytes, maxMemoryBytes: 300_000_000 },
          { directives: { ...common, maxmemory: ["256mb"] } },
        ),
        replica: { settings: createNodeSettings({ maxmemory: "300000000", appendfsync: "no" }) },
      }).find(({ code }) => code === "SETTING_DRIFT");
    expect(diagnoseWithUsage(200_000_000)?.fix).toMatchObject({
      settings: [
        ["appendfsync", "everysec"],
        ["maxmemory", "256mb"],
      ],
    });
    const full = diagnoseWithUsage(290_000_000);
    expect(full?.fix).toMatchObject({ settings: [["appendfsync", "everysec"]] });
    expect(full?.action).toContain("set maxmemory: 300000000 in vedette.yaml");
    expect(full?.action).toContain("would immediately evict 20.6 MiB of keys");
  });

  it("offers to restore min-replicas-to-write when it makes the master reject writes", () => {
    const built = buildClusterWithMaster({ minReplicas: { toWrite: 5, good: 1 } });
    expect(diagnoseFixture({ fixture: built }).find(({ code }) => code === "TOO_FEW_REPLICAS")?.fix).toEqual({
      do: "set-config",
      node: "redis-master",
      settings: [["min-replicas-to-write", "0"]],
    });
  });

  it("offers to enable AOF again unless the topology disables it", () => {
    const off = { aofEnabled: false, lastSaveOk: true, lastAofWriteOk: true, lastAofRewriteOk: true };
    expect(expectOneDiagnosis({ fixture: buildClusterWithReplica({ persistence: off }) })).toMatchObject({
      code: "AOF_OFF",
      severity: "error",
      fix: { settings: [["appendonly", "yes"]] },
    });
    expect(
      summarizeDiagnoses({ fixture: buildClusterWithReplica({ persistence: off }, { appendOnly: false }) }),
    ).toEqual([]);
  });

  it("advises a restart for immutable settings and still fixes the others", () => {
    const built = withDirectives({ databases: ["32"], maxmemory: ["256mb"] });
    const diagnoseWithSettings = (actual: Record<string, string>) =>
      expectOneDiagnosis({ fixture: built, replica: { settings: createNodeSettings(actual) } });
    expect(diagnoseWithSettings({ databases: "16", maxmemory: "0" })).toMatchObject({
      action: expect.stringContaining("vedette doctor --fix, then vedette restart redis-slave-1"),
      fix: { settings: [["maxmemory", "256mb"]] },
    });
    expect(diagnoseWithSettings({ databases: "16" })).toMatchObject({
      action: expect.stringContaining("vedette restart redis-slave-1"),
      fix: null,
    });
  });

  it("reports a master with priority 0, as info if it is configured that way", () => {
    const zero = { settings: createNodeSettings({ "replica-priority": "0" }) };
    expect(summarizeDiagnoses({ master: zero })).toEqual(["warning MASTER_PRIORITY_ZERO redis-master"]);
    expect(expectOneDiagnosis({ master: zero })).toMatchObject({
      action: expect.stringContaining("vedette doctor --fix"),
      fix: { do: "set-config", node: "redis-master", settings: [["replica-priority", "100"]] },
    });
    expect(
      summarizeDiagnoses({ fixture: buildClusterWithMaster({}, { configuredPriority: 0 }), master: zero }),
    ).toEqual(["info MASTER_PRIORITY_ZERO redis-master"]);
  });

  it("offers to restore a Sentinel's configured quorum", () => {
    const good = createClusterDiagnostics(buildDefaultCluster());
    const [first, ...others] = good.sentinels;
    if (first === undefined) throw new Error("no Sentinel");
    const diagnosis = expectOneDiagnosis({ overrides: { sentinels: [{ ...first, quorum: 3 }, ...others] } });
    expect(diagnosis).toMatchObject({ code: "SENTINEL_SETTING", node: "redis-sentinel-1" });
    expect(diagnosis.fix).toEqual({
      do: "set-sentinel",
      node: "redis-sentinel-1",
      option: "quorum",
      value: "2",
    });
  });

  it("attributes a lost quorum to a quorum setting above the number of Sentinels", () => {
    const built = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinel("redis-sentinel-1", { quorumOk: false, quorumMessage: "NOQUORUM 3 usable Sentinels." })
      .sentinel("redis-sentinel-2")
      .sentinel("redis-sentinel-3");
    const [first, ...others] = createClusterDiagnostics(built).sentinels;
    if (first === undefined) throw new Error("no Sentinel");
    const diagnoses = diagnoseFixture({
      fixture: built,
      overrides: { sentinels: [{ ...first, quorum: 5 }, ...others] },
    });
    expect(diagnoses[0]).toMatchObject({
      code: "NO_QUORUM",
      action: "vedette doctor --fix",
      fix: { do: "set-sentinel", node: "redis-sentinel-1", option: "quorum", value: "2" },
    });
  });
});
