import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { expect, it } from "vitest";
import { parseRdbTransfer } from "./rdb-transfer.ts";

const HANDSHAKE = "+OK\r\n\n+FULLRESYNC id 0\r\n\n\n";
const MARK = "m".repeat(40);
const RDB = "REDIS0014\r\nmmm";

function readTransfer(replies: string, chunkBytes = 1): Promise<string> {
  const chunks = replies.match(new RegExp(`[^]{1,${chunkBytes}}`, "g")) ?? [];
  return text(parseRdbTransfer(Readable.from(chunks.map((chunk) => Buffer.from(chunk))), () => {}));
}

it.each([1, 7, 1_000])("extracts the RDB of both kinds of transfer from chunks of %i bytes", async (size) => {
  expect(await readTransfer(`${HANDSHAKE}$${RDB.length}\r\n${RDB}*1\r\n`, size)).toBe(RDB);
  expect(await readTransfer(`${HANDSHAKE}$EOF:${MARK}\r\n${RDB}!${MARK}`, size)).toBe(`${RDB}!`);
});

it.each([
  ["-NOPERM no psync\r\n", "NOPERM no psync"],
  [`${HANDSHAKE}$100\r\n${RDB}`, "closed the connection"],
  [`${HANDSHAKE}$EOF:${MARK}\r\n${RDB}`, "closed the connection"],
])("fails for the replies %j", async (replies, message) => {
  await expect(readTransfer(replies)).rejects.toThrow(message);
});
