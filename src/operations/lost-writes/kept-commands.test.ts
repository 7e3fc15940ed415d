import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { expect, it } from "vitest";
import { memoryStore } from "../../../test/kit/memory-store.ts";
import { encoded } from "../../redis/replication-stream.ts";
import { commandsOf } from "../../runtimes/lost-writes.ts";
import { AofScan } from "../backup/archive/aof-format.ts";
import { keptCommands, wholeCommands } from "./kept-commands.ts";

const WHOLE = `#TS:7\r\n${String(encoded(["SET", "a", "a value"]))}${String(encoded(["INCR", "b"]))}`;

it.each([
  ["nothing", ""],
  ["a command that is half", "*3\r\n$3\r\nSET\r\n$1\r\nc\r\n$9\r\nhal"],
  ["damage, and a command behind it", `garbage\r\n${String(encoded(["DEL", "a"]))}`],
])("hands on the whole commands before %s, however they are cut into chunks", async (_, end) => {
  const all = Buffer.from(WHOLE + end);
  for (let size = 1; size <= all.length; size++) {
    const count = Math.ceil(all.length / size);
    const chunks = Array.from({ length: count }, (__, at) => all.subarray(at * size, (at + 1) * size));
    expect(await text(wholeCommands(Readable.from(chunks), new AofScan())), `of ${size} bytes`).toBe(WHOLE);
  }
});

it("reads no further than damage: all that follows would be held in memory", async () => {
  async function* chunks() {
    yield Buffer.from(`${WHOLE}garbage\r\n`);
    throw new Error("read beyond the damage");
  }
  expect(await text(wholeCommands(chunks(), new AofScan()))).toBe(WHOLE);
});

it("fails at an inline command, after it has returned the commands before it", async () => {
  const [store, entry] = [memoryStore(), { id: "20260101-000000-a", commands: 1 }];
  await commandsOf(store, entry).write(
    Readable.from([encoded(["DEL", "a"]), Buffer.from("CONFIG SET port 1\r\n")]),
  );
  const commands = keptCommands(store, entry, 10);
  expect((await commands.next()).value.words.map(String)).toEqual(["DEL", "a"]);
  await expect(commands.next()).rejects.toThrow("damaged after byte 20");
});

it("says so when somebody has deleted the writes since they were listed", async () => {
  const commands = keptCommands(memoryStore(), { id: "20260101-000000-a", commands: 1 }, 10);
  await expect(commands.next()).rejects.toMatchObject({
    message: expect.stringContaining("not kept any more"),
    next: expect.stringContaining("vedette lost-writes 20260101-000000-a --forget"),
  });
});
