import { Readable } from "node:stream";
import { expect, it } from "vitest";
import { encodeRespCommand } from "../../../redis/replication-stream.ts";
import { findFlush } from "./flush-search.ts";

const toAof = (lines: string[]) =>
  lines.map((line) => (line.startsWith("#") ? `${line}\r\n` : encodeRespCommand(line.split(" ")))).join("");

it.each<[string, string[], string[] | null]>([
  [
    "a FLUSHALL after the given second",
    ["#TS:10", "FLUSHALL", "#TS:12", "SET a 1"],
    ["FLUSHALL", "FLUSHALL"],
  ],
  ["a FLUSHDB of a selected database", ["#TS:12", "SELECT 2", "FLUSHDB", "SELECT 1"], ["FLUSHDB"]],
  [
    "the transaction of a flush",
    ["#TS:12", "MULTI", "SET a 1", "EXEC"],
    ["MULTI", "SET b 1", "FLUSHALL", "EXEC"],
  ],
  ["a renamed flush", ["#TS:12"], ["wipe"]],
  ["a flush that is much later", ["#TS:12", "SET a 1", "#TS:9000"], ["FLUSHALL"]],
  ["no flush in an argument", ["#TS:12", "SET a FLUSHALL"], null],
])("finds %s", async (_, before, rest) => {
  const aof = Buffer.from(toAof([...before, ...(rest ?? [])]));
  const directives = [{ name: "rename-command", args: ["FLUSHALL", "WIPE"] }];
  expect(
    await findFlush(Readable.from([aof]), { second: 10, isSelected: (db) => db === 1, directives }),
  ).toEqual(rest && { offset: toAof(before).length, second: before.includes("#TS:9000") ? 9000 : 12 });
});
