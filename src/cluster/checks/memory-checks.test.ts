import { describe, expect, it } from "vitest";
import { createActivityReport, createClientGroup } from "../../../test/support/fixtures/activity-fixtures.ts";
import { buildDefaultCluster, FIXTURE_NOW } from "../../../test/support/fixtures/cluster-builder.ts";
import {
  createCensus,
  createKeyGroup,
  MIB,
  NO_OVERHEAD,
  withCacheProfile,
  withMemoryUsage,
} from "../../../test/support/fixtures/memory-fixtures.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import type { KeyCensusSummary } from "../key-groups/key-census.ts";
import { getMasterMemory, splitMemory } from "../resources/memory-usage.ts";
import type { Snapshot } from "../snapshot.ts";

const { topology, snapshot: healthy } = buildDefaultCluster();
const findMemoryFinding = (snapshot: Snapshot, config = topology) =>
  evaluateFindings(config, snapshot).find(({ code }) => code.startsWith("MEMORY_"));
const explain = (census: KeyCensusSummary | null, parts: Parameters<typeof withMemoryUsage>[2] = {}) => {
  const { message = "", action = "" } = findMemoryFinding(withMemoryUsage(healthy, census, parts)) ?? {};
  return { cause: message.slice(message.indexOf("; ") + 2), action };
};

describe("the cause of MEMORY_HIGH", () => {
  it("is the key that has grown, although other keys are larger", () => {
    const sessions = createKeyGroup("session:*", 160, { growthBytes: 0 });
    const queue = createKeyGroup("queue:mailers", 80, { growthBytes: 60 * MIB, database: 2 });
    const { cause, action } = explain(createCensus([sessions, queue]));
    expect(cause).toBe("`queue:mailers` (1 list in db 2, no TTL) grew by 60 MiB to 80 MiB in 1 hour");
    expect(action).toContain(
      "only if its data may be lost, delete it with vedette connect-master -- -n 2 UNLINK queue:mailers",
    );
  });

  it("is the group that has grown next to a harmless large key, and its cure deletes nothing", () => {
    const carts = createKeyGroup("cart:*:items", 100, { growthBytes: 100 * MIB, bytesWithoutTtl: 97 * MIB });
    const { cause, action } = explain(
      createCensus([createKeyGroup("geo:index", 140, { growthBytes: 0 }), carts]),
    );
    expect(cause).toBe(
      "`cart:*:items` (1,000 string keys in db 0, 97% without a TTL) grew by 100 MiB in 1 hour",
    );
    expect(action).toMatch(
      /^if these keys are waiting jobs, start .* set a TTL.*--scan --pattern 'cart:\*:items'/,
    );
    expect(action).not.toContain("UNLINK");
  });

  it.each([
    [
      "tenants",
      (index: number) => ({ pattern: `${"ghijklmnopqrstuvwxyz"[index]}corp:session:*` }),
      "`*:session:*` (15,000 string keys in db 0",
    ],
    ["databases", (database: number) => ({ database }), "`session:*` (15,000 string keys in 15 databases"],
  ])("is the sum of the similar groups of many %s, next to a larger bystander", (_, vary, name) => {
    const sessions = Array.from({ length: 15 }, (_each, index) =>
      createKeyGroup("session:*", 13, { growthBytes: 13 * MIB, ...vary(index) }),
    );
    const catalog = createKeyGroup("catalog:products", 45, { growthBytes: 45 * MIB });
    const { cause, action } = explain(createCensus([catalog, ...sessions]));
    expect(cause).toBe(`${name}, no TTL) grew by 195 MiB in 1 hour`);
    expect(action).not.toContain("UNLINK");
  });

  it("is a stream, whose cure mentions its pending entries and its consumers", () => {
    expect(explain(createCensus([createKeyGroup("events", 240, { type: "stream" })])).action).toMatch(
      /XACK.*XGROUP DELCONSUMER/,
    );
  });

  it("is the two largest groups if nothing has grown", () => {
    const groups = [createKeyGroup("a:*", 130), createKeyGroup("b:*", 70), createKeyGroup("c:*", 40)];
    expect(explain(createCensus(groups)).cause).toMatch(
      /^130 MiB is in `a:\*`.*, and 70 MiB is in `b:\*`[^`]*$/,
    );
  });

  it.each([
    ["clients", "200 MiB is in client buffers", "vedette top"],
    ["scripts", "200 MiB is in cached scripts", "SCRIPT FLUSH"],
    ["functions", "200 MiB is in function libraries", "FUNCTION LIST"],
    ["subscriptions", "200 MiB is in Pub/Sub subscriptions", "unsubscribe"],
    ["tracking", "200 MiB is in the CLIENT TRACKING table", "vedette switchover"],
    ["watchedKeys", "200 MiB is in watched keys", "UNWATCH"],
    ["blockingKeys", "200 MiB is in the keys that blocked clients wait for", "wait for fewer keys"],
    ["backlog", "200 MiB is in the replication backlog", "repl-backlog-size to 64mb or less"],
    ["addedBytes", "200 MiB is memory that no key census explains", "vedette top --census"],
  ] as const)("is not a key if %s fill the memory", (part, cause, action) => {
    const census =
      part === "addedBytes"
        ? null
        : createCensus([createKeyGroup("session:*", 40)], {
            overhead: { ...NO_OVERHEAD, [part]: 200 * MIB },
          });
    const found = explain(census, { [part]: 200 * MIB, startup: census === null ? 40 * MIB : 0 });
    expect(found).toEqual({ cause, action: expect.stringContaining(action) });
  });

  it("is the buffers that have just grown, and not an import of earlier days", () => {
    const census = createCensus([createKeyGroup("catalog", 170, { growthBytes: 170 * MIB })]);
    expect(explain(census, { clients: 70 * MIB }).cause).toMatch(/^client buffers grew by 70 MiB in [^`]*$/);
  });

  it("is a queue that grew while the census ran", () => {
    const census = createCensus([createKeyGroup("jobs", 245, { growthBytes: 100 * MIB })], {
      dataBytes: 200 * MIB,
    });
    expect(explain(census, { addedBytes: -3 * MIB }).cause).toContain("`jobs`");
  });

  it("is not a backlog of the default size", () => {
    expect(explain(createCensus([createKeyGroup("a:*", 180)]), { backlog: 64 * MIB }).cause).not.toContain(
      "backlog",
    );
  });

  it("is not a key of a census that has not seen the growth", () => {
    const census = createCensus([createKeyGroup("session:*", 140)], { time: FIXTURE_NOW - 30 * 60_000 });
    expect(explain(census, { addedBytes: 100 * MIB }).cause).toBe(
      "memory that no key census explains grew by 100 MiB in 30 minutes (key census of 30 minutes ago)",
    );
  });

  it("is not a key that may have been deleted since the census", () => {
    const census = createCensus([createKeyGroup("queue:mailers", 200, { growthBytes: 200 * MIB })]);
    expect(explain(census, { addedBytes: -190 * MIB, clients: 230 * MIB }).cause).not.toContain("queue");
  });

  it("is not a growing group if far more memory is unexplained", () => {
    const census = createCensus([createKeyGroup("session:*", 30, { growthBytes: 30 * MIB })], {
      dataBytes: 240 * MIB,
    });
    expect(explain(census, { addedBytes: 210 * MIB })).toEqual({
      cause: "memory that no key census explains grew by 210 MiB in 1 hour",
      action: expect.stringContaining("the cause is unknown"),
    });
  });

  it("may be a slow subscriber if memory is unexplained on Valkey", () => {
    const census = createCensus([createKeyGroup("session:*", 30)], { dataBytes: 240 * MIB });
    const snapshot = withMemoryUsage(healthy, census, { addedBytes: 210 * MIB });
    expect(findMemoryFinding(snapshot, { ...topology, engine: "valkey" })?.action).toContain(
      "slow subscriber",
    );
  });

  it("is not a key from before a restore", () => {
    const census = createCensus([createKeyGroup("a:*", 240)], { replId: "before the restore" });
    expect(explain(census)).toEqual({
      cause: "240 MiB is memory that no key census explains (outdated key census of 1 second ago)",
      action: expect.stringContaining("top --census"),
    });
  });

  it.each([
    ["a restore of an earlier backup", 999, /^240 MiB is memory that no key census explains \(outdated/],
    ["a failover", 1_000, /^240 MiB is in `a:\*`/],
  ])("is a counted key only if the data continues it: %s", (_, previousHistoryEnd, cause) => {
    const census = createCensus([createKeyGroup("a:*", 240)], { replId: "previous", offset: 1_000 });
    const snapshot = withMemoryUsage(healthy, census);
    const nodes = snapshot.nodes.map((node) => ({ ...node, replId2: "previous", previousHistoryEnd }));
    expect(findMemoryFinding({ ...snapshot, nodes })?.message.split("; ")[1]).toMatch(cause);
  });

  it.each([
    [150_000, "Pub/Sub subscriptions"],
    [1_000_000, "the subscriptions of client chat (user app, from 10.0.0.5)"],
  ])("is a client with %i of 1,270,000 subscriptions only if those are most of them", (channels, name) => {
    // The record lists only a few of the many hosts that hold the others.
    const clientGroups = [
      createClientGroup({ name: "chat", channels }),
      createClientGroup({ name: "gateway-*", host: "10.0.0.6", channels: 4_000 }),
    ];
    const snapshot = withMemoryUsage(healthy, createCensus([createKeyGroup("a:*", 40)]), {
      subscriptions: 200 * MIB,
    });
    const masterActivity = {
      conditions: ["buffers" as const],
      report: createActivityReport({ clientGroups }),
    };
    expect(findMemoryFinding({ ...snapshot, masterActivity })?.message).toContain(`; ${name} grew`);
  });

  it.each([
    ["celery-task-meta-*", {}, /^set Celery's ignore_result .*delete the old ones as docs/],
    ["rq:results:*", { type: "stream" }, /^lower RQ's result_ttl .*delete the old ones as docs/],
    [
      "*.reply.celery.pidbox",
      { type: "list" },
      /^start Celery's workers with --without-mingle.*delete the old ones as docs/,
    ],
    ["index:*", { type: "set", keys: 1, largestKeyBytes: 240 * MIB }, /may be lost, delete it with UNLINK/],
  ])("has a cure that frees the memory of %s, and asks for no workers", (pattern, overrides, cure) => {
    const { action } = explain(createCensus([createKeyGroup(pattern, 240, overrides)]));
    expect(action).toMatch(cure);
    expect(action).not.toContain("add workers");
  });

  it("has no command that lists the whole database if the names have no fixed word", () => {
    expect(explain(createCensus([createKeyGroup("*", 240)])).action).toContain(
      "SCAN 0 TYPE string COUNT 100",
    );
  });

  it("says that evictions have outdated the census", () => {
    const census = createCensus([createKeyGroup("a:*", 240)], { evictedKeys: 500 });
    expect(explain(census).cause).toContain("(outdated key census");
  });

  it("says that the census is incomplete", () => {
    const census = createCensus([createKeyGroup("a:*", 240)], { stopReason: "the replica lags" });
    expect(explain(census).cause).toContain("(incomplete key census of 1 second ago)");
  });
});

describe("the cure for jobs", () => {
  const cure = (mebibytes: number, finishedShare: number) =>
    explain(
      createCensus([
        createKeyGroup("bull:mail:*", mebibytes, {
          type: "hash",
          jobs: { framework: "BullMQ", finishedShare },
        }),
      ]),
    ).action;

  it("is more workers while they can write, and more memory first once they cannot", () => {
    expect(cure(240, 0)).toMatch(/^start or add workers/);
    expect(cure(255, 0)).toMatch(/^first raise maxmemory.*; then start or add workers/);
  });

  it("is not more workers if the jobs have finished", () => {
    expect(cure(240, 1)).toMatch(/^remove the finished jobs with queue\.clean/);
    expect(cure(240, 1)).not.toContain("workers");
  });
});

it("reports rejected writes under a volatile policy once no key has a TTL", () => {
  const full = withMemoryUsage(healthy, null, { addedBytes: 256 * MIB, policy: "volatile-lru" });
  const getSeverity = (hasExpiringKeys: boolean) =>
    findMemoryFinding({ ...full, nodes: full.nodes.map((node) => ({ ...node, hasExpiringKeys })) })?.severity;
  expect([true, false].map(getSeverity)).toEqual(["warning", "error"]);
});

describe("MEMORY_GROWING", () => {
  const grow = (mebibytes: number, ageMs = 0, policy = "noeviction"): Snapshot => ({
    ...withMemoryUsage(
      healthy,
      createCensus([createKeyGroup("jobs", mebibytes, { growthBytes: 90 * MIB })]),
      { policy },
    ),
    memoryGrowth: { time: FIXTURE_NOW - ageMs, usedBytes: 160 * MIB, bytesPerSecond: (96 * MIB) / 2_400 },
  });

  it("names the time left and what grows", () => {
    expect(findMemoryFinding(grow(160))).toMatchObject({
      code: "MEMORY_GROWING",
      severity: "warning",
      message: expect.stringMatching(/will be full in 40 minutes.*`jobs`.*grew by 90 MiB/),
    });
  });

  it("ends when the growth is no longer measured, or the memory has been freed", () => {
    expect(findMemoryFinding(grow(160, 61_000))).toBeUndefined();
    expect(findMemoryFinding(grow(140))).toBeUndefined();
  });

  it("is informational with the default policy, and absent for a cache by design", () => {
    expect(findMemoryFinding(grow(160, 0, "allkeys-lru"))?.severity).toBe("info");
    for (const mebibytes of [160, 255])
      expect(
        findMemoryFinding(grow(mebibytes, 0, "allkeys-lru"), withCacheProfile(topology)),
      ).toBeUndefined();
  });
});

it.each([-30, 0, 5, 60])(
  "divides the memory into parts that add up, with %i MiB since the census",
  (added) => {
    const census = createCensus([createKeyGroup("a:*", 100)]);
    const snapshot = withMemoryUsage(healthy, census, {
      tables: 10 * MIB,
      aof: MIB,
      addedBytes: added * MIB,
    });
    const memory = getMasterMemory(snapshot)!;
    const parts = splitMemory(memory, census);
    expect(Object.values(parts).reduce((sum, bytes) => sum + bytes)).toBe(memory.usedBytes);
    expect(parts.unexplained).toBe(Math.max(0, added) * MIB);
  },
);
