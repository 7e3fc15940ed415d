import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { parseSentinelEvent } from "./sentinel-events.ts";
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
import {
  parseMasterAddress,
  parseSentinelMaster,
  parseSentinelPeers,
  parseSentinelPeriods,
  parseQuorumCheck,
  parseSentinelReplicas,
} from "./sentinel-replies.ts";
import { parseLatencyHistory, parseLatencyLatest, parseSlowlog } from "./diagnostic-replies.ts";

/**
 * The peer at an address is untrusted, so the parsers must return a value or null for any input and never
 * throw.
 */

const INFO_FIELD_NAMES =
  "role master_replid master_host master_port slave_repl_offset master_link_status slave0 db0 used_memory maxmemory " +
  "redis_version run_id connected_clients loading aof_enabled rdb_last_bgsave_status master0 sentinel_tilt " +
  "sentinel_masters evicted_keys maxclients uptime_in_seconds";
const INFO_FIELD_VALUES = [
  "slave",
  "ip=127.0.0.1,port=6380,state=online,offset=1,lag=0",
  "keys=1,expires=0",
  "-1",
  "1e9",
  "NaN",
  "",
];
const line = fc
  .tuple(
    fc.oneof(fc.constantFrom(...INFO_FIELD_NAMES.split(" ")), fc.string()),
    fc.oneof(fc.constantFrom(...INFO_FIELD_VALUES), fc.string(), fc.integer().map(String)),
  )
  .map(([name, value]) => `${name}:${value}`);
const section = fc.constantFrom(
  "# Server",
  "# Replication",
  "# Keyspace",
  "# Memory",
  "# Sentinel",
  "#",
  "# __proto__",
);
const info = fc
  .array(fc.oneof(line, section, fc.string()), { maxLength: 20 })
  .map((lines) => lines.join("\r\n"));

describe("untrusted INFO replies", () => {
  it("parses any text without throwing and returns only finite numbers", async () => {
    const parsers = [
      getReplicationInfo,
      getServerInfo,
      getMemoryInfo,
      getClientsInfo,
      getStatsInfo,
      getPersistenceInfo,
      getSentinelTiltInfo,
    ];
    await fc.assert(
      fc.property(info, (text) => {
        const parsed = parseInfo(text);
        for (const parse of parsers)
          for (const value of Object.values(parse(parsed)))
            expect(typeof value === "number" && !Number.isFinite(value)).toBe(false);
        for (const count of Object.values(getKeyspaceInfo(parsed)))
          expect(Number.isInteger(count)).toBe(true);
      }),
      { numRuns: 500 },
    );
  });
});

describe("untrusted command replies", () => {
  const FIELDS =
    "name ip port flags num-slaves num-other-sentinels quorum config-epoch down-after-milliseconds runid master-host " +
    "slave-priority slave-repl-offset info-period ping-period";
  const token = fc.oneof(fc.constantFrom(...FIELDS.split(" ")), fc.string(), fc.integer().map(String));
  const reply = fc.letrec((tie) => ({
    any: fc.oneof(
      { maxDepth: 3 },
      token,
      fc.integer(),
      fc.constant(null),
      fc.constant(new Error("ERR no")),
      fc.array(tie("any"), { maxLength: 8 }),
    ),
  })).any;

  it("parses any reply without throwing", async () => {
    const parsers = [
      parseSentinelMaster,
      parseSentinelReplicas,
      parseSentinelPeers,
      parseSentinelPeriods,
      parseMasterAddress,
      parseQuorumCheck,
      parseSlowlog,
      parseLatencyLatest,
      (input: unknown) => parseLatencyHistory("command", input),
    ];
    await fc.assert(
      fc.property(reply, (input) => {
        for (const parse of parsers) parse(input);
      }),
      { numRuns: 500 },
    );
  });

  it("parses any Sentinel event without throwing", async () => {
    await fc.assert(
      fc.property(fc.string(), fc.string(), (channel, text) => {
        parseSentinelEvent(channel, text);
      }),
      { numRuns: 500 },
    );
  });
});
