import { describe, expect, it } from "vitest";
import { parseKeyDigest, parseKeySample } from "./key-digest.ts";

describe("parseKeyDigest", () => {
  it("returns the digest and TTL of a type that the script can read", () => {
    expect(parseKeyDigest(["list", "ab", 5, 0])).toEqual({
      status: "known",
      type: "list",
      digest: "ab",
      ttlMs: 5,
      hasExpiredFields: false,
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

describe("parseKeySample", () => {
  it("records the field TTLs of a hash", () => {
    const sample = parseKeySample(0, "k", ["hash", "ab", -1, 0, "cd", 900], 100);
    expect(sample).toMatchObject({ expiresAt: -1, fieldTtls: { digest: "cd", lastExpiresAt: 900 } });
  });

  it("takes no sample of an unknown type or of a hash with expired fields", () => {
    expect(parseKeySample(0, "k", ["array", null, -1], 0)).toBeNull();
    expect(parseKeySample(0, "k", ["hash", "ab", -1, 1], 0)).toBeNull();
  });
});
