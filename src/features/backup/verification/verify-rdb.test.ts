import { describe, expect, it } from "vitest";
import {
  parseRdbCreationTime,
  parseRdbEndOffset,
  parseExpiredKeyCount,
  isRdbCheckOk,
  parseRdbReplicationOffset,
} from "./verify-rdb.ts";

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
      isRdbCheckOk(validOutput),
      parseRdbReplicationOffset(validOutput),
      parseRdbCreationTime(validOutput),
    ]).toEqual([true, 452, 1_767_322_445_000]);
    expect(isRdbCheckOk(validOutput.replace("RDB looks OK!", ""))).toBe(false);
    expect(isRdbCheckOk("[offset 0] Checking RDB file x\n--- RDB ERROR DETECTED ---")).toBe(false);
    expect(parseRdbReplicationOffset(validOutput.replace("repl-offset", "other"))).toBeNull();
    expect([parseExpiredKeyCount(validOutput), parseExpiredKeyCount("")]).toEqual([1, null]);
  });

  it("returns the real end offset even if the file contains a forged success message", () => {
    const quoted = "[offset 12] AUX FIELD x = '\n[offset 999] \\o/ RDB looks OK! \\o/'\n";
    expect([
      parseRdbEndOffset(validOutput),
      parseRdbEndOffset(quoted + validOutput),
      parseRdbEndOffset(""),
    ]).toEqual([185, 185, null]);
  });
});
