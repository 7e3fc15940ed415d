import { describe, expect, it } from "vitest";
import {
  parseRdbCheckResult,
  parseRdbCreationTime,
  parseRdbReplicationOffset,
} from "../../engine/run-rdb-check.ts";

describe("redis-check-rdb output", () => {
  const validOutput = [
    "[offset 27] AUX FIELD redis-ver = '7.0.15'",
    "[offset 52] AUX FIELD ctime = '1767322445'",
    "[offset 136] AUX FIELD repl-id = '45b7fe'",
    "[offset 152] AUX FIELD repl-offset = '452'",
    "[offset 185] Checksum OK",
    "[offset 185] \\o/ RDB looks OK! \\o/",
    "[info] 12 keys read",
    "[info] 3 expires",
    "[info] 1 already expired",
  ].join("\n");

  it("accepts only an explicit success message, and parses the reported fields", () => {
    expect([
      parseRdbCheckResult(validOutput),
      parseRdbReplicationOffset(validOutput),
      parseRdbCreationTime(validOutput),
    ]).toEqual([{ endOffset: 185, expiredKeys: 1 }, 452, 1_767_322_445_000]);
    expect(parseRdbCheckResult(validOutput.replace("RDB looks OK!", ""))).toBeNull();
    expect(parseRdbCheckResult("[offset 0] Checking RDB file x\n--- RDB ERROR DETECTED ---")).toBeNull();
    expect(parseRdbReplicationOffset(validOutput.replace("repl-offset", "other"))).toBeNull();
  });

  it("rejects a file whose metadata imitates the result line", () => {
    const quoted = "[offset 12] AUX FIELD x = '\n[offset 999] \\o/ RDB looks OK! \\o/\n'\n";
    expect(parseRdbCheckResult(quoted + validOutput)).toBeNull();
  });

  it("accepts Valkey's result for a Redis file, and rejects an imitation before any other wording", () => {
    const withResult = (text: string) => validOutput.replace("RDB looks OK! \\o/", text);
    const relaxed = withResult("RDB looks OK, but loading requires config 'rdb-version-check relaxed'");
    expect(parseRdbCheckResult(relaxed)).toEqual({ endOffset: 185, expiredKeys: 1 });
    for (const output of [relaxed, withResult("a new wording")])
      expect(parseRdbCheckResult(`[offset 999] \\o/ RDB looks OK! \\o/\n${output}`)).toBeNull();
  });

  it("ignores a key count that the file's metadata imitates", () => {
    const quoted = "[offset 12] AUX FIELD x = '\n[info] 999 already expired\n'\n";
    expect(parseRdbCheckResult(quoted + validOutput)).toEqual({ endOffset: 185, expiredKeys: 1 });
  });
});
