import { expect, it } from "vitest";
import { createCommandTable } from "../../../test/support/fixtures/command-table.ts";
import { findAffectedKeys, findKeysIfReplayable } from "./written-keys.ts";

const table = createCommandTable();
const parse = (line: string) => ({ db: 0, argv: line.split(" ").map((arg) => Buffer.from(arg)) });

it.each([
  ["SET a 1", ["0:a"]],
  ["mset a 1 b 2", ["0:a", "0:b"]],
  ["MSETEX 2 a 1 b 2 PXAT 9", ["0:a", "0:b"]],
  ["ZUNIONSTORE a 2 b c WEIGHTS 1 2", ["0:a", "0:b", "0:c"]],
  ["XGROUP CREATE a group 0", ["0:a"]],
  ["VADD a VALUES 1 1 element", ["0:a"]],
  ["PFCOUNT a", ["0:a"]],
  ["COPY a db REPLACE", ["0:db", "0:a"]],
  ["COPY a b REPLACE db 1", ["1:b", "0:a"]],
  ["COPY a b DB 1 DB 2", ["2:b", "0:a"]],
  ["MOVE a 3", ["0:a", "3:a"]],
])("allows replaying %s and reports the keys %j", (line, keys) => {
  expect(findKeysIfReplayable(table, parse(line))).toEqual(keys);
  expect(findAffectedKeys(table, parse(line))).toEqual(keys);
});

it.each([
  "ACL SETUSER thief",
  "EVAL script 1 a",
  "FUNCTION LOAD code",
  "MIGRATE host 1 a 0 1",
  "PFDEBUG TODENSE a",
  "RESTORE a 0 payload",
  "SORT a STORE b",
  "FLUSHALL",
  "GET a",
  "MOD.MERGE a b",
  "XGROUP UNKNOWN a",
  "UNKNOWN a",
])("never allows replaying %s", (line) => expect(findKeysIfReplayable(table, parse(line))).toBeNull());

it.each([
  ["FLUSHALL", null],
  ["UNKNOWN a", null],
  ["SORT a STORE b", ["0:a", "0:STORE", "0:b"]],
  ["MULTI", []],
  ["FUNCTION LOAD code", []],
])("reports that %s on the new master affects %j (null means every key)", (line, keys) => {
  expect(findAffectedKeys(table, parse(line))).toEqual(keys);
});

it("checks a renamed command as the original command", () => {
  const renamed = createCommandTable(
    "rename-command COPY cp\nrename-command SET put\nrename-command EVAL set",
  );
  expect(findKeysIfReplayable(renamed, parse("CP a b DB 1"))).toContain("1:b");
  expect(findKeysIfReplayable(renamed, parse("SET script 1 a"))).toBeNull();
});
