import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { expect, it } from "vitest";
import { createMemoryStore } from "../../../test/kit/memory-store.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import { getLostCommandsBlob } from "../../runtimes/lost-writes.ts";
import { AofScanner } from "../backup/archive/aof-format.ts";
import { readStoredCommands, filterCompleteCommands } from "./kept-commands.ts";

const COMPLETE_COMMANDS = `#TS:7\r\n${String(encodeRespCommand(["SET", "a", "a value"]))}${String(encodeRespCommand(["INCR", "b"]))}`;

it.each([
  ["nothing", ""],
  ["a command that is half", "*3\r\n$3\r\nSET\r\n$1\r\nc\r\n$9\r\nhal"],
  ["damage, and a command behind it", `garbage\r\n${String(encodeRespCommand(["DEL", "a"]))}`],
])("hands on the whole commands before %s, however they are cut into chunks", async (_, suffix) => {
  const input = Buffer.from(COMPLETE_COMMANDS + suffix);
  for (let size = 1; size <= input.length; size++) {
    const count = Math.ceil(input.length / size);
    const chunks = Array.from({ length: count }, (__, index) =>
      input.subarray(index * size, (index + 1) * size),
    );
    expect(
      await text(filterCompleteCommands(Readable.from(chunks), new AofScanner())),
      `of ${size} bytes`,
    ).toBe(COMPLETE_COMMANDS);
  }
});

it("reads no further than damage: all that follows would be held in memory", async () => {
  async function* chunks() {
    yield Buffer.from(`${COMPLETE_COMMANDS}garbage\r\n`);
    throw new Error("read beyond the damage");
  }
  expect(await text(filterCompleteCommands(chunks(), new AofScanner()))).toBe(COMPLETE_COMMANDS);
});

it("fails at an inline command, after it has returned the commands before it", async () => {
  const [store, entry] = [createMemoryStore(), { id: "20260101-000000-a", commands: 1 }];
  await getLostCommandsBlob(store, entry).write(
    Readable.from([encodeRespCommand(["DEL", "a"]), Buffer.from("CONFIG SET port 1\r\n")]),
  );
  const commands = readStoredCommands(store, entry, 10);
  expect((await commands.next()).value.words.map(String)).toEqual(["DEL", "a"]);
  await expect(commands.next()).rejects.toThrow("damaged after byte 20");
});

it("says so when somebody has deleted the writes since they were listed", async () => {
  const commands = readStoredCommands(createMemoryStore(), { id: "20260101-000000-a", commands: 1 }, 10);
  await expect(commands.next()).rejects.toMatchObject({
    message: expect.stringContaining("not kept any more"),
    next: expect.stringContaining("vedette lost-writes 20260101-000000-a --forget"),
  });
});
