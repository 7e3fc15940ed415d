import { stripVTControlCharacters } from "node:util";
import { describe, expect, it } from "vitest";
import { createManifestFixture } from "../../test/support/recovery/backup-manifest.ts";
import { buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import type { BenchmarkReport } from "../features/drills/benchmark/benchmark.ts";
import { evaluateRetention } from "../features/backup/retention/retention-policy.ts";
import type { FlushResult } from "../features/lifecycle/flush-all.ts";
import type { ReplicationTestResult } from "../features/drills/test-replication.ts";
import { DEFAULT_BACKUP_RETENTION } from "../config/settings/backup-settings.ts";
import {
  renderBackupResult,
  toDisplayPath,
  renderBackupTable,
  renderBackupManifest,
  renderRetentionTable,
} from "../features/backup/render-backups.ts";
import { renderBenchmarkResults } from "../features/drills/benchmark/benchmark-command.ts";
import { renderDrillEvent } from "../features/drills/render-drill.ts";
import { renderFlushResult, renderFlushPlan } from "../features/lifecycle/flush-all-command.ts";
import { renderReplicationTestResult } from "../features/drills/test-replication-command.ts";
import { TERMINAL_WIDTH } from "../terminal/table.ts";
import { createColors, NO_COLORS, type Colors } from "../terminal/colors.ts";

const getGoldenPath = (name: string) => new URL(`../../test/golden/${name}.txt`, import.meta.url).pathname;

const replicationResult: ReplicationTestResult = {
  cluster: "mymaster",
  ok: true,
  master: "redis-slave-1",
  key: "vedette:test:replication:1",
  writeMs: 0.412,
  wait: { requested: 3, acknowledged: 3, ms: 1.2 },
  replicas: [
    { node: "redis-master", ok: true, ms: 0.93, reason: null },
    { node: "redis-slave-2", ok: true, ms: 1.104, reason: null },
    { node: "redis-slave-3", ok: true, ms: 120.4, reason: null },
  ],
  deleted: true,
};

const benchmarkResult: BenchmarkReport = {
  cluster: "mymaster",
  master: "redis-slave-1",
  settings: {
    requests: 100_000,
    clients: 50,
    dataSize: 64,
    pipeline: 1,
    tests: ["set", "get"],
    replicas: true,
  },
  results: [
    {
      node: "redis-slave-1",
      role: "master",
      test: "set",
      requestsPerSecond: 80_123.4,
      p50Ms: 0.303,
      p95Ms: 0.511,
      p99Ms: 0.919,
      maxMs: 3.4,
    },
    {
      node: "redis-slave-1",
      role: "master",
      test: "get",
      requestsPerSecond: 101_010,
      p50Ms: 0.2,
      p95Ms: 0.4,
      p99Ms: 0.8,
      maxMs: 2,
    },
    {
      node: "redis-master",
      role: "replica",
      test: "get",
      requestsPerSecond: 99_000,
      p50Ms: 0.25,
      p95Ms: 0.5,
      p99Ms: 1,
      maxMs: 3,
    },
  ],
  deletedKeys: 10_000,
};

const verified = {
  ok: true,
  at: "2026-01-02T03:04:06.000Z",
  problems: [],
  keys: { db0: 1001, db3: 7 },
  samples: 84,
  digest: null,
  ms: 612,
  load: { memoryBytes: 1, fingerprint: "f" },
};
const goodBackup = createManifestFixture("dump-20260102-030405", {
  bytes: 1_234_567,
  compression: "gzip",
  rdb: { bytes: 3_234_567, sha256: "y" },
  epoch: 3,
  expected: {
    keys: { db0: 1001, db3: 7 },
    expires: { db0: 2, db3: 0 },
    hashesWithFieldTtls: { db0: 1, db3: 0 },
    offset: 4_801,
    replId: "5f1c",
    samples: [
      {
        db: 0,
        key: "a",
        type: "hash",
        digest: "z",
        expiresAt: -1,
        fieldTtls: { digest: "t", lastExpiresAt: -1 },
      },
    ],
  },
  verified,
  durationsMs: { snapshot: 1_020, store: 33, verify: 612, total: 1_761 },
});
const badBackup = createManifestFixture("dump-20260101-030405", {
  time: "2026-01-01T03:04:05.000Z",
  encryption: "age",
  verified: { ...verified, ok: false, problems: ["db0: 1000 keys, but the source had 1001"] },
});
const backups = [
  goodBackup,
  createManifestFixture("dump-20251231-030405", { time: "2025-12-31T03:04:05.000Z", verified: null }),
  badBackup,
];
const noon = Date.parse("2026-01-02T12:00:00Z");

const flushResult: FlushResult = {
  cluster: "mymaster",
  master: "redis-slave-1",
  deleted: { db0: 12_345, db3: 1 },
  replicas: [
    { node: "redis-slave-2", empty: true },
    { node: "redis-slave-3", empty: false },
  ],
  ms: 120,
};

const renderers: Record<string, (colors: Colors) => string> = {
  "test-replication-well": (colors) => renderReplicationTestResult(replicationResult, colors),
  "test-replication-failed": (colors) =>
    renderReplicationTestResult(
      {
        ...replicationResult,
        ok: false,
        deleted: false,
        wait: { requested: 3, acknowledged: 2, ms: 5001 },
        replicas: [
          ...replicationResult.replicas.slice(0, 2),
          {
            node: "redis-slave-3",
            ok: false,
            ms: null,
            reason: "the test value was not replicated within 5 s",
          },
        ],
      },
      colors,
    ),
  benchmark: (colors) => renderBenchmarkResults(benchmarkResult, colors),
  backup: (colors) => renderBackupResult(goodBackup, "backups", colors),
  "backup-list": (colors) => renderBackupTable(backups, "/srv/app/backups", noon, colors),
  "backup-show": (colors) => renderBackupManifest(goodBackup, "/srv/app/backups", noon, colors),
  "backup-prune": (colors) =>
    renderRetentionTable(
      evaluateRetention(
        backups,
        { ...DEFAULT_BACKUP_RETENTION, hourly: 1, daily: 1, weekly: 1, monthly: 1 },
        { now: Infinity, isInHistory: () => false },
      ),
      "backups",
      noon,
      colors,
    ),
  "flush-all": (colors) =>
    renderFlushPlan("mymaster", { master: "redis-slave-1", keys: { db0: 12_345, db3: 1 } }, colors) +
    renderFlushResult(flushResult, colors),
};

describe.each(Object.entries(renderers))("%s output", (name, render) => {
  it("matches the golden file", async () => {
    await expect(render(NO_COLORS)).toMatchFileSnapshot(getGoldenPath(name));
  });

  it("renders the same text in color and fits the terminal width", () => {
    expect(render(createColors(true))).not.toBe(render(NO_COLORS));
    expect(stripVTControlCharacters(render(createColors(true)))).toBe(render(NO_COLORS));
    expect(
      render(NO_COLORS)
        .split("\n")
        .filter((line) => line.length > TERMINAL_WIDTH),
    ).toEqual([]);
  });
});

describe("Sentinel event output", () => {
  const names = { topology: buildDefaultCluster().topology, voters: new Map([["c30a", "redis-sentinel-1"]]) };
  const renderEvent = (channel: string, message: string) =>
    renderDrillEvent(
      names,
      { ms: 5102.3, node: "redis-sentinel-2", kind: "sentinel", text: message, channel },
      NO_COLORS,
    );

  it("describes known events using node names", async () => {
    const lines = [
      renderEvent("+sdown", "master mymaster 127.0.0.1 6379"),
      renderEvent("+odown", "master mymaster 127.0.0.1 6379 #quorum 2/2"),
      renderEvent("+new-epoch", "1"),
      renderEvent("+vote-for-leader", "c30a 1"),
      renderEvent("+vote-for-leader", "ffff 1"),
      renderEvent("+elected-leader", "master mymaster 127.0.0.1 6379"),
      renderEvent("+selected-slave", "slave 127.0.0.1:6381 127.0.0.1 6381 @ mymaster 127.0.0.1 6379"),
      renderEvent("+promoted-slave", "slave 127.0.0.1:6381 127.0.0.1 6381 @ mymaster 127.0.0.1 6379"),
      renderEvent("+slave-reconf-done", "slave 127.0.0.1:6380 127.0.0.1 6380 @ mymaster 127.0.0.1 6379"),
      renderEvent("+switch-master", "mymaster 127.0.0.1 6379 127.0.0.1 6381"),
      renderEvent("-failover-abort-no-good-slave", "master mymaster 127.0.0.1 6379"),
    ];
    await expect(`${lines.join("\n")}\n`).toMatchFileSnapshot(getGoldenPath("drill-events"));
  });

  it("shows the raw message for an unknown event", () => {
    expect(renderEvent("+monitor-of-tomorrow", "master mymaster 127.0.0.1 6379 quorum 2")).toBe(
      "   5102 ms  redis-sentinel-2  +monitor-of-tomorrow master mymaster 127.0.0.1 6379 quorum 2",
    );
  });
});

it("shows a backup directory as a relative path only if it is inside the working directory", () => {
  expect(toDisplayPath("/srv/app/backups", "/srv/app")).toBe("backups");
  expect(toDisplayPath("/srv/app", "/srv/app")).toBe(".");
  expect(toDisplayPath("/mnt/backups", "/srv/app")).toBe("/mnt/backups");
  expect(toDisplayPath("/mnt/backups", "/")).toBe("/mnt/backups");
});

it("uses the singular for one sampled key", () => {
  const manifest = { ...goodBackup, verified: goodBackup.verified && { ...goodBackup.verified, samples: 1 } };
  expect(renderBackupResult(manifest, "backups", NO_COLORS)).toContain("1 sampled key compared");
});
