import { expect, it } from "vitest";
import { describeFileEffect, describeRedisEffect } from "./effect-names.ts";

function encode(command: string): string {
  const words = command.split(" ");
  return `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
}

it.each([
  [["INFO replication", "CONFIG GET save", "SENTINEL DEBUG"], null],
  [["MULTI", "REPLICAOF NO ONE", "DISCARD"], null],
  [["SENTINEL DEBUG info-period 500"], "SENTINEL DEBUG on a"],
  [
    ["INFO", "REPLICAOF 127.0.0.1 20000", "CONFIG SET masterauth secret"],
    "REPLICAOF, CONFIG SET masterauth on a",
  ],
  [["FUTURE-COMMAND 1"], "FUTURE-COMMAND on a"],
])("names the commands %j as %s", (commands, name) => {
  expect(describeRedisEffect(commands.map(encode).join(""), "a")).toBe(name);
});

it.each([
  [".vedette/live20000/redis/a/data/aside-1798742400000/dump.rdb", "rename redis/a/data/aside-N/dump.rdb"],
  ["backups/dump-20261231-183929-2.json", "rename backups/dump-N.json"],
  [".vedette/live20000/restore.json.3141592653", null],
  ["../other/file", null],
])("names a change of %s as %s", (path, name) => {
  expect(describeFileEffect("rename", path, 77)).toBe(name);
});
