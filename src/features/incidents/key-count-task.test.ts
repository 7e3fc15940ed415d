import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { Context } from "../../engine/context.ts";
import { INCIDENTS_RECORD } from "../../state/incident-record.ts";
import { getScheduledRunRecord, KEY_COUNT_BASELINE_RECORD } from "../../state/state-records.ts";
import { KeyCountDropMonitor } from "./key-count-task.ts";

const { topology, snapshot } = buildDefaultCluster();
const { operation } = buildDefaultCluster().operation("flush-all", "change").snapshot;
const KEYS = { db0: 5_000, db1: 200 };
const BASELINE = {
  id: "dump-1",
  location: "",
  time: 1,
  keys: KEYS,
  expires: {},
  sampledExpiryTimes: [],
  drop: null,
};

type Keys = Record<string, number>;

/** @param backedUp the keys of the last backup, or null without one */
async function setUp(
  keys: Keys = KEYS,
  cacheDatabases: number[] = [],
  {
    backedUp = keys,
    schedule = "0 2 * * *",
    ttlShare = 0,
  }: { backedUp?: Keys | null; schedule?: string | null; ttlShare?: number } = {},
) {
  let isLocked = false;
  const store = createMemoryStore({ isLocked: async () => isLocked });
  const setBackupRunning = async (running: boolean) => {
    isLocked = running;
    await store.write(getScheduledRunRecord("backup"), {
      lastDueAt: 0,
      at: 0,
      running,
      attempts: 1,
      error: null,
    });
  };
  if (backedUp !== null) await store.write(KEY_COUNT_BASELINE_RECORD, { ...BASELINE, keys: backedUp });
  const backup = { ...topology.backup, cacheDatabases, schedule };
  const calls = { flushall: 3, flushdb: 3 };
  let [time, info] = [0, ""];
  const ctx = { topology: { ...topology, backup }, runtime: { store }, clock: { now: () => time } };
  const task = new KeyCountDropMonitor(
    ctx as Context,
    async () => {},
    async () => info,
  );
  /** Makes an observation two seconds after the last one, and returns all incidents. */
  const observe = async (counts: Keys, flush?: keyof typeof calls, fields: Partial<Snapshot> = {}) => {
    time += 2_000;
    if (flush !== undefined) calls[flush] += 1;
    info = [
      "# Commandstats",
      ...Object.entries(calls).map(([name, count]) => `cmdstat_${name}:calls=${count},usec=1`),
      "# Keyspace",
      ...Object.entries(counts).map(([db, count]) => `${db}:keys=${count},expires=${count * ttlShare}`),
    ].join("\r\n");
    await task.run({ ...snapshot, keyBaseline: await store.read(KEY_COUNT_BASELINE_RECORD), ...fields });
    return (await store.read(INCIDENTS_RECORD)) ?? [];
  };
  await observe(keys);
  return { store, observe, setBackupRunning };
}

it("records a deletion once, when it is seen again outside an operation", async () => {
  const { store, observe } = await setUp();
  expect(await observe({}, "flushall")).toEqual([]);
  expect(await observe({}, undefined, { operation })).toEqual([]);
  const [incident] = await observe({});
  expect([incident?.amount, incident?.databases]).toEqual(["5200 keys in databases 0 and 1", undefined]);
  for (let i = 0; i < 3; i += 1) await observe({});
  expect(await store.read(KEY_COUNT_BASELINE_RECORD)).toMatchObject({ drop: { time: 8_000, keys: 0 } });
  expect(await store.readHistory()).toMatchObject([{ kind: "flush", incident: "19700101-000008-deletion" }]);
});

it("records nothing if a command replaces the key count record after its deletion", async () => {
  const { store, observe } = await setUp();
  await observe({}, "flushall");
  await store.write(KEY_COUNT_BASELINE_RECORD, { ...BASELINE, keys: {}, time: 2 });
  for (let i = 0; i < 3; i += 1) expect(await observe({})).toEqual([]);
});

it("names each flushed database, and a time before its flush", async () => {
  const { observe } = await setUp();
  await observe({ db0: 5_000 }, "flushdb");
  await observe({}, "flushdb");
  await observe({});
  expect(await observe({})).toMatchObject([
    { amount: "200 keys in database 1", databases: [1], intactAt: 2_000 },
    { amount: "5000 keys in database 0", databases: [0], intactAt: 4_000 },
  ]);
});

it("ignores a database that is flushed routinely, but not the others", async () => {
  const { observe } = await setUp(KEYS, [1]);
  for (let i = 0; i < 3; i += 1) expect(await observe({ db0: 5_000 }, "flushdb")).toEqual([]);
  await observe({}, "flushdb");
  expect(await observe({})).toMatchObject([{ amount: "5000 keys in database 0" }]);
});

it.each([
  ["40 jobs in 20 s", 40, 4, 0],
  ["40 jobs at once", 40, 40, 0],
  ["500 jobs in 10 s", 500, 100, 0],
  ["100,000 jobs in 40 s", 100_000, 5_000, 0],
  ["200 keys at once", 200, 200, 1],
  ["100,000 keys in 10 s", 100_000, 20_000, 1],
])("without a flush, judges the deletion of %s", async (_, total, step, incidents) => {
  const { observe } = await setUp({ db2: total });
  for (let left = total - step; left > 0; left -= step) await observe({ db2: left });
  await observe({});
  expect(await observe({})).toHaveLength(incidents);
});

it("reports a flush of a queue that had drained, but not the flush of a cache while it drains", async () => {
  const { store, observe } = await setUp({ db1: 200, db2: 40 }, [1]);
  await observe({ db1: 3, db2: 5 }, "flushdb");
  await observe({ db1: 200 }, "flushdb");
  expect(await observe({ db1: 200, db2: 15 })).toEqual([]);
  expect(await store.read(KEY_COUNT_BASELINE_RECORD)).toMatchObject({ drained: ["db2"] });
  await observe({ db1: 200 }, "flushdb");
  expect(await observe({ db1: 200 })).toMatchObject([{ databases: [2] }]);
});

it("reports a second flush with its own time, but no flush of the last few keys", async () => {
  const { store, observe } = await setUp({ db0: 5_000 });
  await observe({}, "flushdb");
  await observe({});
  await observe({ db0: 6_000 });
  expect(await store.read(KEY_COUNT_BASELINE_RECORD)).toMatchObject({ drop: { databases: [] } });
  await observe({}, "flushdb");
  await observe({});
  await observe({ db0: 3 });
  await observe({}, "flushdb");
  expect(await observe({})).toMatchObject([{ intactAt: 2_000 }, { intactAt: 8_000 }]);
});

it("does not repeat a deletion that a backup has reported first", async () => {
  const { store, observe } = await setUp({ db0: 5_000 });
  await observe({}, "flushdb");
  const drop = { time: 5_000, keys: 0, databases: ["db0"] };
  await store.update(KEY_COUNT_BASELINE_RECORD, (baseline) => baseline && { ...baseline, drop });
  for (let i = 0; i < 3; i += 1) expect(await observe({})).toEqual([]);
});

it.each([
  ["no backup", null, undefined],
  ["an empty backup", {}, undefined],
  ["a backup of 3 keys", { db0: 3 }, "dump-1"],
])("reports a flush of 450 keys once after %s", async (_, backedUp, id) => {
  const { observe } = await setUp({ db0: 450 }, [], { backedUp });
  await observe({}, "flushall");
  for (let i = 0; i < 3; i += 1) await observe({});
  const incidents = await observe({});
  expect(incidents).toMatchObject([{ amount: "450 keys in database 0", isFlush: true, intactAt: 2_000 }]);
  expect(incidents[0]?.backup?.id).toBe(id);
});

it("names the backup that was running during the flush", async () => {
  const { store, observe, setBackupRunning } = await setUp({ db0: 100 }, [], { backedUp: null });
  await setBackupRunning(true);
  await observe({}, "flushall");
  expect(await observe({})).toEqual([]);
  await store.write(KEY_COUNT_BASELINE_RECORD, { ...BASELINE, keys: { db0: 100 }, time: 3_000 });
  await setBackupRunning(false);
  for (let i = 0; i < 3; i += 1) await observe({});
  expect(await observe({})).toMatchObject([{ backup: { id: "dump-1" } }]);
});

it.each([
  ["a queue that drains at once", undefined, [], {}],
  ["the flush of a cache database", "flushdb", [0], {}],
  ["the flush of keys with a TTL", "flushdb", [], { ttlShare: 1 }],
  ["a flush with the schedule turned off", "flushall", [], { schedule: null }],
] as const)("without a backup, does not report %s", async (_, flush, cacheDatabases, options) => {
  const { observe } = await setUp({ db0: 450 }, [...cacheDatabases], { backedUp: null, ...options });
  await observe({}, flush);
  for (let i = 0; i < 3; i += 1) expect(await observe({})).toEqual([]);
});

it("does not report `vedette flush-all` before the first backup, but a later flush", async () => {
  const { store, observe } = await setUp({ db0: 450 }, [], { backedUp: null });
  await observe({}, "flushall");
  expect(await observe({}, undefined, { operation })).toEqual([]);
  await store.write(KEY_COUNT_BASELINE_RECORD, { ...BASELINE, id: null, keys: {}, time: 7_000 });
  expect(await observe({ db0: 100 })).toEqual([]);
  await observe({}, "flushall");
  expect(await observe({})).toMatchObject([{ amount: "100 keys in database 0" }]);
});
