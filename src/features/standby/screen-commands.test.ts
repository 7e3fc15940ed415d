import { expect, it } from "vitest";
import { createCommandTable } from "../../../test/support/fixtures/command-table.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import { readScreenedCommands, screenCommands } from "./screen-commands.ts";

const encode = (command: string) => encodeRespCommand(command.split(" ")).toString();
const SET = encode("SET a 1");
const TIME = "#TS:1800000000\r\n";

async function screen(text: string, chunkBytes = Infinity, isInTransaction = false) {
  const content = Buffer.from(text);
  async function* read() {
    const buffer = Buffer.alloc(Math.min(chunkBytes, content.length));
    for (let start = 0; start < content.length; start += buffer.length)
      yield buffer.subarray(0, content.copy(buffer, 0, start));
  }
  const batch = { file: "segment", bytes: content.length, read };
  const result = await screenCommands(batch, isInTransaction, { table: createCommandTable(), databases: 16 });
  return { ...result, sent: (await Array.fromAsync(readScreenedCommands(batch, result), String)).join("") };
}

it.each([1, 7, 16, 17, Infinity])(
  "replaces timestamps with a command of the same length, but not one inside a value, in chunks of %d",
  async (chunkBytes) => {
    const value = encode(`SET a ${TIME}`);
    const { sent, problem } = await screen(TIME + value + TIME, chunkBytes);
    expect([sent, problem]).toEqual([encode("DBSIZE") + value + encode("DBSIZE"), null]);
  },
);

it("does not count an open transaction as complete", async () => {
  expect(await screen(SET + encode("MULTI") + SET)).toMatchObject({
    committedEnd: SET.length,
    isInTransaction: true,
    problem: null,
  });
});

it("keeps the transaction of the previous batch open", async () => {
  expect(await screen(SET, Infinity, true)).toMatchObject({ committedEnd: null, isInTransaction: true });
});

it.each([
  [encode("ACL SETUSER x on"), "changes no data"],
  [encode("EVAL x 0"), "changes no data"],
  [encode("MIGRATE host 1 a 0 1"), "changes no data"],
  [encode("HEXPIRE a 1"), "does not know"],
  ["#other\r\n", "unknown annotation"],
  ["garbage\r\n", "is not part of an AOF"],
])("stops before %j", async (text, message) => {
  const { sent, problem } = await screen(SET + text + SET);
  expect([sent, problem?.message]).toEqual([SET, expect.stringContaining(message)]);
});

it("reads a command's name that a chunk ends in, although the next chunk overwrites it", async () => {
  const value = "v".repeat(1024 * 1024);
  for (let shortfall = 25; shortfall < 45; shortfall += 1) {
    const text = encode(`SET a ${value.slice(shortfall + 10)}`) + encode(`SET b ${value}`);
    expect(await screen(text, 512 * 1024)).toMatchObject({ end: text.length, problem: null });
  }
});
