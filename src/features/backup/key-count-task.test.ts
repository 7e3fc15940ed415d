import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { createMemoryStore } from "../../../test/support/memory-store.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { INCIDENTS_RECORD } from "../../state/incident-record.ts";
import { KEY_COUNT_BASELINE_RECORD } from "../../state/state-records.ts";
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

function setUp(cacheDatabases: number[] = []) {
  const store = createMemoryStore();
  const backup = { ...topology.backup, cacheDatabases };
  const task = new KeyCountDropMonitor({ topology: { ...topology, backup }, runtime: { store } });
  let observedAt = 0;
  const observe = async (keys: Record<string, number>, fields: Partial<Snapshot> = {}) => {
    const keyBaseline = (await store.read(KEY_COUNT_BASELINE_RECORD)) ?? BASELINE;
    const nodes = snapshot.nodes.map((node) => ({ ...node, keys }));
    await task.run({ ...snapshot, nodes, keyBaseline, observedAt: (observedAt += 1_000), ...fields });
    return (await store.read(INCIDENTS_RECORD)) ?? [];
  };
  return { store, observe };
}

it("records a drop once, after two consecutive observations outside an operation", async () => {
  const { store, observe } = setUp();
  const newer = { keyBaseline: { ...BASELINE, time: 2 } };
  for (const fields of [{}, { operation }, {}, newer]) expect(await observe({}, fields)).toEqual([]);
  expect(await observe({}, newer)).toHaveLength(1);
  for (let i = 0; i < 3; i += 1) await observe({});
  expect(await store.read(KEY_COUNT_BASELINE_RECORD)).toMatchObject({ drop: { time: 5_000, keys: 0 } });
  expect(await store.readHistory()).toMatchObject([{ kind: "flush", incident: "19700101-000005-deletion" }]);
});

it("names the flushed database, and a time before the flush", async () => {
  const { observe } = setUp();
  for (const keys of [KEYS, KEYS, KEYS, { db0: 5_000 }]) await observe(keys);
  expect(await observe({ db0: 5_000 })).toMatchObject([
    { amount: "200 keys in database 1", intactAt: 2_000 },
  ]);
});

it("ignores a database that is flushed routinely, but not the others", async () => {
  const { observe } = setUp([1]);
  for (let i = 0; i < 3; i += 1) expect(await observe({ db0: 5_000 })).toEqual([]);
  await observe({});
  expect(await observe({})).toMatchObject([{ amount: "5000 keys in database 0" }]);
});
