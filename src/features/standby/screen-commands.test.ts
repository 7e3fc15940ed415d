import { mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { createCommandTable } from "../../../test/support/fixtures/command-table.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import { screenSegment } from "./screen-commands.ts";

const encode = (command: string) => encodeRespCommand(command.split(" ")).toString();
const SET = encode("SET a 1");
const TIME = "#TS:1800000000\r\n";

async function screen(text: string, start = 0) {
  using dir = mkdtempDisposableSync(join(tmpdir(), "vedette-screen-"));
  const path = join(dir.path, "segment");
  writeFileSync(path, text);
  const rules = { table: createCommandTable(), databases: 16 };
  const result = await screenSegment({ path, name: "segment" }, { start, isInTransaction: false }, rules);
  return { ...result, sent: readFileSync(path, "utf8").slice(start, result.end) };
}

it("replaces timestamps with a command of the same length, but not one inside a value", async () => {
  const value = encode(`SET a ${TIME}`);
  const { sent, problem } = await screen(SET + TIME + value + TIME, SET.length);
  expect([sent, problem]).toEqual([encode("DBSIZE") + value + encode("DBSIZE"), null]);
});

it("does not count an open transaction as complete", async () => {
  expect(await screen(SET + encode("MULTI") + SET)).toMatchObject({
    committedEnd: SET.length,
    isInTransaction: true,
    problem: null,
  });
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
    expect(await screen(text)).toMatchObject({ end: text.length, problem: null });
  }
});
