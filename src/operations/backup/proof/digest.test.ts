import { describe, expect, it } from "vitest";
import { parseKeyDigest } from "./digest.ts";

describe("parseKeyDigest", () => {
  it("returns the digest and TTL of a type that the script can read", () => {
    expect(parseKeyDigest(["list", "ab", 5])).toEqual({
      status: "known",
      type: "list",
      digest: "ab",
      ttlMs: 5,
    });
  });

  it("reports a missing key as absent", () => {
    expect(parseKeyDigest(["none", "00", -2])).toEqual({ status: "absent" });
  });

  it("reports a type without a digest as unknown", () => {
    expect(parseKeyDigest(["vectorset", null, -1])).toEqual({ status: "unknown", type: "vectorset" });
  });

  it("reports an error reply as unknown, not as absent", () => {
    expect(parseKeyDigest(new Error("NOPERM"))).toEqual({ status: "unknown", type: null });
  });
});
