import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { findAofTail } from "./aof-tail.ts";

const SET = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n";
const MULTI = "*1\r\n$5\r\nMULTI\r\n";

function findTail(content: string) {
  const dir = mkdtempSync(join(tmpdir(), "vedette-tail-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, "aof"), content);
  return findAofTail(join(dir, "aof"), new AbortController().signal);
}

it.each(["", `${SET}${MULTI}${SET}*1\r\n$4\r\nEXEC\r\n`])(
  "finds no tail in the complete file %j",
  async (content) => {
    expect(await findTail(content)).toBeNull();
  },
);

it.each([
  ["an unfinished command", SET.slice(0, -3), false],
  ["an unfinished transaction", MULTI + SET, false],
  ["zeros", "\0".repeat(4096), false],
  [
    "a damaged length, which Redis would take for an unfinished command",
    SET.replace("$1\r\nv", "$999\r\nv") + SET,
    true,
  ],
  ["zeros before a command", "\0".repeat(4096) + SET, true],
  ["a damaged last command", SET.replace("*", "x"), true],
])("measures a tail with %s", async (_, tail, isDamage) => {
  expect(await findTail(SET + tail)).toEqual({ loadableBytes: SET.length, bytes: tail.length, isDamage });
});
