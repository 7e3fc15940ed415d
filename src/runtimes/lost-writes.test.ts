import { Readable } from "node:stream";
import { expect, it } from "vitest";
import { memoryStore } from "../../test/kit/memory-store.ts";
import type { ClusterStore } from "./cluster-store.ts";
import { noteLostWrites, noteTold, streamOf, surveyLostWrites, type Parting } from "./lost-writes.ts";

const fails = () => Promise.reject(new Error("input/output error\u001b[2J"));

it("lists what is kept, oldest first, and names an entry that cannot be read", async () => {
  const store = memoryStore();
  const same = { schema: 1, epoch: 1, node: "a", to: "b", from: 0, until: 0, commands: 1, bytes: 1 } as const;
  const words = { doubtful: 0, gone: 0, missing: null, cause: "", advice: "" };
  for (const at of [3, 2, 1])
    await noteLostWrites(store, { ...same, ...words, id: `2026010${at}-000000-a`, at });
  const read: ClusterStore["read"] = (note) => (note.name.includes("20260102") ? fails() : store.read(note));
  const notesIn = async (folder: string) => [
    ...(await store.notesIn(folder)),
    "20260104-000000-deleted-since",
  ];
  expect(await surveyLostWrites({ ...store, read, notesIn })).toMatchObject({
    kept: [{ at: 1 }, { at: 3 }],
    unread: [{ id: "20260102-000000-a", node: "a", why: "input/output error?[2J" }],
  });
});

it("keeps the stream of an old master until it is noted that all was done about it", async () => {
  const store = memoryStore();
  const parting = { epoch: 1, from: "a" } as Parting;
  await streamOf(store, parting).write(Readable.from([Buffer.from("*")]));
  await expect(noteTold({ ...store, change: fails }, parting)).rejects.toThrow("input/output");
  expect(await streamOf(store, parting).exists()).toBe(true);
  await noteTold(store, parting);
  expect(await streamOf(store, parting).exists()).toBe(false);
});
