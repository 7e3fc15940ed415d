import { Readable } from "node:stream";
import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import type { Context } from "../../engine/context.ts";
import { createFailoverEntry, type FailoverEntry } from "../../state/failover-entries.ts";
import { updateFailoverLog } from "../../state/failover-log.ts";
import { findDueWork } from "./collect-lost-writes.ts";
import { EVIDENCE_WAIT_MS } from "./failover-evidence.ts";
import { recordLosses } from "./record-losses.ts";
import { INCIDENTS_RECORD } from "../../state/incident-record.ts";

const NODE = "redis-slave-1";
const [OLD_ID, NEW_ID] = ["a".repeat(40), "b".repeat(40)];

/** Runs `findDueWork` twice for a node with this label and these files, and returns the due entries. */
async function listDueEntries(
  log: FailoverEntry[],
  heldId: string,
  files: Record<string, string[]> = {},
  copyRole = "master",
) {
  const { topology, snapshot } = buildDefaultCluster();
  for (const status of snapshot.nodes) status.replId = NEW_ID;
  const store = createMemoryStore();
  await updateFailoverLog(store, () => log);
  const data = {
    list: async (node: string, dir: string) =>
      node === NODE ? (files[dir] ?? []).map((name) => ({ name })) : [],
    read: async (_: string, path: string) =>
      Readable.from([
        path.startsWith("held/copies/")
          ? `${OLD_ID} 1 1 ${copyRole} exited\n`
          : `${heldId} 1 1 replica running\n`,
      ]),
    unpinFiles: async () => {},
  };
  const ctx = {
    topology,
    runtime: { store, data },
    clock: { now: () => EVIDENCE_WAIT_MS },
  } as unknown as Context;
  await findDueWork(ctx, snapshot);
  return (await findDueWork(ctx, snapshot)).due.map((each) => each.entry.id.replace(/^[\d-]+/, ""));
}

it("waits for the safety copy until the old master holds the files of its resync", async () => {
  const log = [createFailoverEntry("epoch-1", 0, { epoch: 1, from: NODE, to: "redis-master" })];
  expect(await listDueEntries(log, OLD_ID)).toEqual([]);
  expect(await listDueEntries(log, NEW_ID)).toEqual(["epoch-1"]);
});

it("does not answer from a copy that precedes the old master's last rewrite", async () => {
  const aof = { bytes: 1, baseBytes: 1, observedAt: 0, commands: 0, digest: "", lastBytes: 1 };
  const divergence = { replId: OLD_ID, runId: null, offset: 1, aof };
  const log = [createFailoverEntry("epoch-1", 0, { epoch: 1, from: NODE, to: "redis-master", divergence })];
  const files = { "held/copies": ["1.label"], "held/copies/1": ["appendonly.aof.manifest"] };
  expect(await listDueEntries(log, OLD_ID, files)).toEqual([]);
  expect(await listDueEntries(log, NEW_ID, files)).toEqual(["epoch-1"]);
});

it("takes a replica's copy for the old master's only if that node stopped cleanly at its offset", async () => {
  const aof = { bytes: 1, baseBytes: 1, observedAt: 0, commands: 0, digest: "", lastBytes: 1 };
  const divergence = { replId: OLD_ID, runId: null, offset: 0, aof };
  // The entry is not overdue, so it is due only with the copy.
  const log = [
    createFailoverEntry("epoch-1", EVIDENCE_WAIT_MS, {
      epoch: 1,
      from: NODE,
      to: "redis-master",
      divergence,
    }),
  ];
  const files = { "held/copies": ["1.label"], "held/copies/1": ["appendonly.aof.manifest"] };
  const listDue = (marker: string) =>
    listDueEntries(log, NEW_ID, { ...files, "held/final": [marker] }, "replica");
  expect(await listDue(`${OLD_ID}.1`)).toEqual(["epoch-1"]);
  expect(await listDue(`${OLD_ID}.2`)).toEqual([]);
  expect(await listDue(`${NEW_ID}.1`)).toEqual([]);
});

it.each([
  [
    "reports",
    "was ahead and stays away",
    5_000,
    "unreachable",
    [{ kind: "lost-writes", amount: "at least 5 kB" }],
  ],
  ["does not report", "was not ahead", 0, "unreachable", []],
  ["does not report", "is loading its files", 5_000, "loading", []],
] as const)("%s an old master that %s", async (_, __, aheadBytes, state, expected) => {
  const { topology, snapshot } = buildDefaultCluster();
  for (const status of snapshot.nodes) if (status.node === NODE) status.state = state;
  const store = createMemoryStore();
  await updateFailoverLog(store, () => [
    createFailoverEntry("epoch-1", 0, { epoch: 1, from: NODE, to: "redis-master", aheadBytes }),
  ]);
  const runtime = { store, data: { list: async () => [] } };
  const ctx = { topology, runtime, clock: { now: () => EVIDENCE_WAIT_MS } } as unknown as Context;
  await recordLosses(ctx, { ...snapshot, observedAt: EVIDENCE_WAIT_MS }, "a test");
  expect((await store.read(INCIDENTS_RECORD)) ?? []).toMatchObject(expected);
});

it("stops waiting for the safety copy five minutes after the old master has rejoined", async () => {
  const fields = { epoch: 1, from: NODE, to: "redis-master" };
  const listDue = (copyDueAt: number) =>
    listDueEntries([createFailoverEntry("epoch-1", 0, { ...fields, copyDueAt })], OLD_ID);
  expect(await listDue(EVIDENCE_WAIT_MS - 299_000)).toEqual([]);
  expect(await listDue(EVIDENCE_WAIT_MS - 300_000)).toEqual(["epoch-1"]);
});

it("waits for an absent node that may be the unknown old master, but reports a lead meanwhile", async () => {
  const { topology, snapshot } = buildDefaultCluster();
  const store = createMemoryStore();
  await updateFailoverLog(store, () => [
    createFailoverEntry("epoch-1", 0, { epoch: 1, to: "redis-master", aheadBytes: 5_000 }),
  ]);
  const ctx = {
    topology: { ...topology, runtime: "hosts" },
    runtime: { store, data: { list: async () => [] } },
    clock: { now: () => EVIDENCE_WAIT_MS },
  } as unknown as Context;
  expect((await findDueWork(ctx, snapshot)).due).toHaveLength(1);
  for (const status of snapshot.nodes) if (status.node === NODE) status.state = "unreachable";
  expect((await findDueWork(ctx, snapshot)).due).toEqual([]);
  await recordLosses(ctx, { ...snapshot, observedAt: EVIDENCE_WAIT_MS }, "a test");
  expect(await store.read(INCIDENTS_RECORD)).toMatchObject([{ kind: "lost-writes" }]);
});
