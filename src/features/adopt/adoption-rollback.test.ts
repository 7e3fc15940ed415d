import { expect, it } from "vitest";
import { parseReplicationErrorCounters } from "../../engine/actions/replication-errors.ts";
import { parseInfo } from "../../redis/info.ts";
import type { ReplicationErrorCounters } from "../../state/adoption-records.ts";
import { findKeyCountMismatch, findRejectedReplicatedWrites, hasCaughtUp } from "./adoption-rollback.ts";

it("does not accept the offset of a server that replicates from another master", () => {
  const master = { replId: "a", masterOffset: 10 };
  expect(hasCaughtUp({ linkUp: true, replId: "a", replicaOffset: 10 }, master)).toBe(true);
  expect(hasCaughtUp({ linkUp: true, replId: "a", replicaOffset: 9 }, master)).toBe(false);
  expect(hasCaughtUp({ linkUp: true, replId: "b", replicaOffset: 99 }, master)).toBe(false);
});

const BASELINE: ReplicationErrorCounters = { runId: "a", rejected: 2, markerCalls: 1 };

it("allows a rollback if the error count is unchanged since the server was the master", () => {
  expect(findRejectedReplicatedWrites(BASELINE, BASELINE)).toBeNull();
});

it("refuses a rollback if the server has rejected replicated commands", () => {
  expect(findRejectedReplicatedWrites(BASELINE, { ...BASELINE, rejected: 5 })).toContain(
    "has rejected 3 replicated",
  );
});

it.each<[string, ReplicationErrorCounters | null, ReplicationErrorCounters | null]>([
  ["there is no baseline", null, BASELINE],
  ["the server reports no counters", BASELINE, null],
  ["the server has restarted", BASELINE, { ...BASELINE, runId: "b" }],
  ["the statistics were reset", BASELINE, { ...BASELINE, markerCalls: 0 }],
  ["the error count has dropped", BASELINE, { ...BASELINE, rejected: 0 }],
  ["a reset cannot be detected", { ...BASELINE, markerCalls: 0 }, { ...BASELINE, markerCalls: 0 }],
])("refuses a rollback as unknown if %s", (_, baseline, current) => {
  expect(findRejectedReplicatedWrites(baseline, current)).toContain("unknown");
});

it("does not read a missing error counter as zero", () => {
  const info = "# Server\nrun_id:a\n# Commandstats\ncmdstat_lolwut:calls=1,usec=3\n# Stats\n";
  expect(parseReplicationErrorCounters(parseInfo(info))).toBeNull();
  expect(parseReplicationErrorCounters(parseInfo(`${info}unexpected_error_replies:2\n`))).toEqual(BASELINE);
});

it("compares the key counts of every database on either side", () => {
  expect(findKeyCountMismatch({ db0: 1 }, { db0: 1 })).toBeNull();
  expect(findKeyCountMismatch({ db0: 1, db3: 2 }, { db0: 1 })).toContain(
    "db3 is 0 on the old server but 2 on the master",
  );
  expect(findKeyCountMismatch({}, { db1: 1 })).toContain("db1");
});
