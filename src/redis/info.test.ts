import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  getClientsInfo,
  getKeyspaceInfo,
  getMemoryInfo,
  parseInfo,
  getPersistenceInfo,
  getReplicationInfo,
  getSentinelTiltInfo,
  getServerInfo,
  getStatsInfo,
} from "./info.ts";

const MASTER_INFO = [
  "# Server",
  "redis_version:7.0.15",
  "redis_mode:standalone",
  "process_id:4711",
  "run_id:8c1a",
  "uptime_in_seconds:12",
  "config_file:/srv/redis.conf",
  "",
  "# Memory",
  "used_memory:1048576",
  "maxmemory:0",
  "maxmemory_policy:allkeys-lru",
  "mem_fragmentation_ratio:1.07",
  "",
  "# Persistence",
  "loading:0",
  "aof_enabled:1",
  "rdb_last_bgsave_status:err",
  "aof_last_write_status:ok",
  "aof_last_bgrewrite_status:ok",
  "",
  "# Replication",
  "role:master",
  "connected_slaves:2",
  "slave0:ip=127.0.0.1,port=6380,state=online,offset=42,lag=1",
  "slave1:ip=::1,port=6381,state=wait_bgsave,offset=0,lag=0",
  "master_replid:aaaa",
  "master_repl_offset:42",
  "",
  "# Keyspace",
  "db0:keys=3,expires=1,avg_ttl=7",
  "db9:keys=1,expires=0,avg_ttl=0",
  "",
].join("\r\n");

const REPLICA_INFO = [
  "# Replication",
  "role:slave",
  "master_host:10.0.0.1",
  "master_port:6379",
  "master_link_status:down",
  "master_last_io_seconds_ago:-1",
  "master_sync_in_progress:1",
  "slave_repl_offset:17",
  "master_link_down_since_seconds:3",
  "slave_priority:0",
].join("\r\n");

describe("parseInfo", () => {
  it("parses a master's fields and its list of replicas", () => {
    const info = parseInfo(MASTER_INFO);
    expect(getReplicationInfo(info)).toMatchObject({
      role: "master",
      replId: "aaaa",
      masterOffset: 42,
      replicaOffset: null,
      linkUp: null,
      replicas: [
        { host: "127.0.0.1", port: 6380, state: "online", lagSeconds: 1 },
        { host: "::1", port: 6381, state: "wait_bgsave", lagSeconds: 0 },
      ],
    });
    expect(getServerInfo(info)).toEqual({
      product: "Redis",
      version: "7.0.15",
      build: null,
      runId: "8c1a",
      pid: 4711,
      uptimeSeconds: 12,
      mode: "standalone",
    });
    expect(getMemoryInfo(info)).toEqual({
      usedBytes: 1048576,
      peakBytes: null,
      uncountedBytes: null,
      rssBytes: null,
      maxBytes: 0,
      policy: "allkeys-lru",
      scriptBytes: null,
      backlogBytes: null,
    });
    expect(getPersistenceInfo(info)).toMatchObject({
      loading: false,
      aofEnabled: true,
      lastSaveOk: false,
      lastAofWriteOk: true,
      lastAofRewriteOk: true,
      saveInProgress: null,
    });
    expect(getKeyspaceInfo(info)).toEqual({ db0: 3, db9: 1 });
  });

  it("parses a replica whose link is down and returns null for -1 seconds", () => {
    expect(getReplicationInfo(parseInfo(REPLICA_INFO))).toMatchObject({
      role: "replica",
      masterHost: "10.0.0.1",
      masterPort: 6379,
      linkUp: false,
      syncing: true,
      lastIoSeconds: null,
      linkDownSeconds: 3,
      replicaOffset: 17,
      priority: 0,
    });
  });

  it("prefers the Valkey version and detects TILT mode", () => {
    const info = parseInfo(
      "# Server\r\nredis_version:7.2.4\r\nvalkey_version:8.1.0\r\n# Sentinel\r\nsentinel_tilt:1\r\n",
    );
    expect(getServerInfo(info)).toMatchObject({ product: "Valkey", version: "8.1.0" });
    expect(getSentinelTiltInfo(info).tilt).toBe(true);
  });

  it.each(["redis_mode", "server_mode"])("recognizes a Sentinel by %s", (name) => {
    expect(getServerInfo(parseInfo(`# Server\r\n${name}:sentinel\r\n`)).mode).toBe("sentinel");
  });

  it("ignores a field with the same name in another section", () => {
    expect(getPersistenceInfo(parseInfo("# Modules\r\nloading:1\r\n")).loading).toBeNull();
  });
});

describe("parseInfo with arbitrary input", () => {
  const name = fc.stringMatching(/^[a-z_]{1,12}$/);
  const value = fc.stringMatching(/^[ -9;-~]{0,20}$/);

  it("returns every field in its section", async () => {
    const sections = fc.dictionary(name, fc.dictionary(name, value, { minKeys: 1 }), {
      noNullPrototype: true,
    });
    await fc.assert(
      fc.property(sections, (sections) => {
        const text = Object.entries(sections)
          .map(([section, fields]) =>
            [`# ${section}`, ...Object.entries(fields).map(([k, v]) => `${k}:${v}`), ""].join("\r\n"),
          )
          .join("\r\n");
        const parsed = Object.fromEntries([...parseInfo(text)].map(([k, v]) => [k, Object.fromEntries(v)]));
        expect(parsed).toEqual(sections);
      }),
    );
  });

  it("never throws and returns only non-negative numbers", async () => {
    const line = fc.oneof(
      fc.string(),
      fc
        .tuple(fc.constantFrom(...MASTER_INFO.split("\r\n"), ...REPLICA_INFO.split("\r\n")), fc.string())
        .map((p) => p.join("")),
    );
    await fc.assert(
      fc.property(fc.array(line), (lines) => {
        const info = parseInfo(lines.join("\r\n"));
        const all = {
          ...getReplicationInfo(info),
          ...getServerInfo(info),
          ...getMemoryInfo(info),
          ...getClientsInfo(info),
          ...getStatsInfo(info),
          ...getPersistenceInfo(info),
        };
        for (const fieldValue of Object.values(all)) {
          if (typeof fieldValue === "number") expect(fieldValue).toBeGreaterThanOrEqual(0);
        }
        for (const keys of Object.values(getKeyspaceInfo(info)))
          expect(Number.isSafeInteger(keys)).toBe(true);
      }),
    );
  });

  it("returns null for every field of an empty reply", () => {
    const info = parseInfo("");
    const { replicas, ...replication } = getReplicationInfo(info);
    expect(replicas).toEqual([]);
    const rest = {
      ...replication,
      ...getServerInfo(info),
      ...getMemoryInfo(info),
      ...getStatsInfo(info),
      ...getClientsInfo(info),
    };
    expect(new Set(Object.values(rest))).toEqual(new Set([null]));
  });
});

it("keeps a bounded number of error statistics, and the sections after them", () => {
  const errors = Array.from({ length: 10_000 }, (_, index) => `errorstat_E${index}:count=1\r\n`).join("");
  const info = parseInfo(`# Errorstats\r\n${errors}\r\n# Keyspace\r\ndb0:keys=1\r\n`);
  expect(info.get("errorstats")?.get("errorstat_E0")).toBe("count=1");
  expect(info.get("errorstats")?.size).toBeLessThan(1_000);
  expect(info.get("keyspace")?.get("db0")).toBe("keys=1");
});
