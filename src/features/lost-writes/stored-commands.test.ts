import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { expect, it } from "vitest";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import { getLostCommandsBlob } from "../../state/lost-writes-store.ts";
import { AofScanner } from "../../data/commands/aof-scanner.ts";
import { readLostWriteCommands, filterCompleteCommands } from "./stored-commands.ts";

const COMPLETE_COMMANDS = `#TS:7\r\n${String(encodeRespCommand(["SET", "a", "a value"]))}${String(encodeRespCommand(["INCR", "b"]))}`;

it.each([
  ["the end of the input", ""],
  ["a truncated command", "*3\r\n$3\r\nSET\r\n$1\r\nc\r\n$9\r\nhal"],
  ["damaged data followed by a command", `garbage\r\n${String(encodeRespCommand(["DEL", "a"]))}`],
])("yields the complete commands before %s, for every chunk size", async (_, suffix) => {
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

it("stops reading at damaged data, so that the rest is not buffered in memory", async () => {
  async function* chunks() {
    yield Buffer.from(`${COMPLETE_COMMANDS}garbage\r\n`);
    throw new Error("read beyond the damage");
  }
  expect(await text(filterCompleteCommands(chunks(), new AofScanner()))).toBe(COMPLETE_COMMANDS);
});

it("throws at an inline command after yielding the preceding commands", async () => {
  const [store, entry] = [createMemoryStore(), { id: "20260101-000000-a" }];
  await getLostCommandsBlob(store, entry).write(
    Readable.from([encodeRespCommand(["DEL", "a"]), Buffer.from("CONFIG SET port 1\r\n")]),
  );
  const commands = readLostWriteCommands(store, entry, 10);
  expect((await commands.next()).value.argv.map(String)).toEqual(["DEL", "a"]);
  await expect(commands.next()).rejects.toThrow("corrupt after byte 20");
});

it("throws if the writes were deleted after they were listed", async () => {
  const commands = readLostWriteCommands(createMemoryStore(), { id: "20260101-000000-a" }, 10);
  await expect(commands.next()).rejects.toMatchObject({
    message: expect.stringContaining("the saved writes no longer exist"),
    next: expect.stringContaining("vedette acknowledge 20260101-000000-a --reason TEXT --delete"),
  });
});
