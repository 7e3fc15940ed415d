import { expect, it } from "vitest";
import { createMemoryStore, createStoreWithUnreachableBlobs } from "../../test/support/fakes/memory-store.ts";
import { BlobUnreachableError, type ClusterStore } from "./cluster-store.ts";
import { deleteLostWritesEntry, saveLostWrites, scanLostWrites } from "./lost-writes-store.ts";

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
  const details = { incompleteReason: null, cause: "", advice: "" };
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
    unreadable: [{ id: "20260102-000000-a", reason: "input/output error?[2J" }],
  });
});

it("keeps an entry while its commands may be on an unreachable host", async () => {
  const id = "20260101-000000-a";
  const store = createStoreWithUnreachableBlobs(new Map([[`lost-writes/${id}`, {}]]));
  await expect(deleteLostWritesEntry(store, { id })).rejects.toThrow(BlobUnreachableError);
  expect(await store.listRecords("lost-writes")).toEqual([id]);
});
