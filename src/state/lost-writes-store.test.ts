import { Readable } from "node:stream";
import { expect, it } from "vitest";
import { createMemoryStore, createStoreWithUnreachableBlobs } from "../../test/support/memory-store.ts";
import { BlobUnreachableError, type ClusterStore } from "./cluster-store.ts";
import {
  deleteLostWritesEntry,
  isDivergenceHandled,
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

it("keeps an entry while its commands may be on an unreachable host, unless it has no commands", async () => {
  const id = "20260101-000000-a";
  const store = createStoreWithUnreachableBlobs(new Map([[`lost-writes/${id}`, {}]]));
  await expect(deleteLostWritesEntry(store, { id, commands: 1 })).rejects.toThrow(BlobUnreachableError);
  expect(await store.listRecords("lost-writes")).toEqual([id]);
  await deleteLostWritesEntry(store, { id, commands: null });
  expect(await store.listRecords("lost-writes")).toEqual([]);
});

it("marks a divergence point as handled while a host is unreachable", async () => {
  const store = createStoreWithUnreachableBlobs();
  const divergence = { epoch: 1, from: "a" } as DivergencePoint;
  await markDivergenceHandled(store, divergence);
  expect(await isDivergenceHandled(store, divergence)).toBe(true);
});
