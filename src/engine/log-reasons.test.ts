import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { readNodeExitReason } from "./log-reasons.ts";

const START = "oO0OoO0OoO0Oo Redis is starting oO0OoO0OoO0Oo";
const BAD_AOF = "Bad file format reading the append only file appendonly.aof.1.incr.aof";

async function readReason(messages: readonly string[], hasFailedToStart: boolean): Promise<string | null> {
  const dir = mkdtempSync(join(tmpdir(), "vedette-reasons-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const file = join(dir, "log");
  writeFileSync(file, messages.map((message) => `7:M 19 Dec 2026 19:05:57.413 # ${message}\n`).join(""));
  const error = await readNodeExitReason({ logs: { listFiles: async () => [file] } }, "redis", {
    node: "a",
    hasFailedToStart,
  });
  return error?.message ?? null;
}

it("quotes the log of a data node that exited before it had loaded its data", async () => {
  expect(await readReason([START, BAD_AOF], true)).toBe(BAD_AOF);
});

it.each([
  [[START, BAD_AOF], null],
  [["\n19 Dec 2026 19:05:57 vedette[a]: [fatal] No space left on device"], null],
  [["*** FATAL CONFIG FILE ERROR", "", ">>> 'x'", "RDB"], null],
  [["Redis 7.0.15 crashed by signal: 11, corrupt AOF"], "its log reports a crash by signal 11"],
  [["Guru Meditation: RDB"], "its log reports an internal error"],
  [["OUT OF MEMORY: max number of clients"], "its log reports that it ran out of memory"],
  [["Guru Meditation", START], null],
])("quotes nothing from the log of a data node that has served clients: %j", async (messages, expected) => {
  expect(await readReason(messages, false)).toBe(expected);
});
