import type { BackupManifest } from "../../../src/data/catalog/backup-manifest.ts";

/** Returns the manifest of a verified backup that contains one key, with optional overrides. */
export function createManifestFixture(id: string, overrides: Partial<BackupManifest> = {}): BackupManifest {
  return {
    schema: 2,
    id,
    file: `${id}.rdb`,
    cluster: "mymaster",
    origin: null,
    time: "2026-01-02T03:04:05.000Z",
    bytes: 3,
    sha256: "x",
    compression: "none",
    encryption: null,
    rdb: { bytes: 3, sha256: "x" },
    redisVersion: "7.0.15",
    memoryBytes: 1_000_000,
    databases: 16,
    epoch: 0,
    source: {
      node: "redis-slave-1",
      host: "127.0.0.1",
      port: 6380,
      role: "replica",
      lagBytes: 0,
      isIsolated: false,
    },
    expected: {
      keys: { db0: 1 },
      expires: { db0: 0 },
      hashesWithFieldTtls: {},
      offset: 1,
      replId: "x",
      samples: [],
    },
    isScheduled: true,
    fall: null,
    released: false,
    verified: { ok: true, at: "", problems: [], keys: { db0: 1 }, samples: 0, digest: null, ms: 1 },
    durationsMs: { snapshot: 1, store: 1, verify: 1, total: 3 },
    ...overrides,
  };
}
