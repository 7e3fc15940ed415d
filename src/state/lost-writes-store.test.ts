import { Readable } from "node:stream";
import { expect, it } from "vitest";
import { createMemoryStore } from "../../test/support/memory-store.ts";
import type { ClusterStore } from "./cluster-store.ts";
import {
  saveLostWrites,
  markDivergenceHandled,
  getSavedReplicationStreamBlob,
  scanLostWrites,
  type DivergencePoint,
} from "./lost-writes-store.ts";

const rejectWithIoError = () => Promise.reject(new Error("input/output error\u001b[2J"));

it("lists entries oldest first and reports an unreadable entry", async () => {
  const store = createMemoryStore();
  const common = {
    schema: 1,
    epoch: 1,
    node: "a",
    to: "b",
    from: 0,
    until: 0,
    commands: 1,
    bytes: 1,
  } as const;
  const details = { uncertainCount: 0, unrecoverable: 0, incompleteReason: null, cause: "", advice: "" };
  for (const at of [3, 2, 1])
    await saveLostWrites(store, { ...common, ...details, id: `2026010${at}-000000-a`, at });
  const read: ClusterStore["read"] = (record) =>
    record.name.includes("20260102") ? rejectWithIoError() : store.read(record);
  const listRecords = async (folder: string) => [
    ...(await store.listRecords(folder)),
    "20260104-000000-deleted-since",
  ];
  expect(await scanLostWrites({ ...store, read, listRecords })).toMatchObject({
    entries: [{ at: 1 }, { at: 3 }],
    unreadable: [{ id: "20260102-000000-a", node: "a", reason: "input/output error?[2J" }],
  });
});

it("keeps an old master's stream until its divergence point is marked as handled", async () => {
  const store = createMemoryStore();
  const divergence = { epoch: 1, from: "a" } as DivergencePoint;
  await getSavedReplicationStreamBlob(store, divergence).write(Readable.from([Buffer.from("*")]));
  await expect(markDivergenceHandled({ ...store, update: rejectWithIoError }, divergence)).rejects.toThrow(
    "input/output",
  );
  expect(await getSavedReplicationStreamBlob(store, divergence).exists()).toBe(true);
  await markDivergenceHandled(store, divergence);
  expect(await getSavedReplicationStreamBlob(store, divergence).exists()).toBe(false);
});
