import { describe, expect, it } from "vitest";
import {
  parseBindEntry,
  normalizeHost,
  isValidHost,
  isIpAddress,
  isLoopback,
  isWildcardAddress,
  listRedisNodeIds,
  listSentinelIds,
} from "./names-and-addresses.ts";
import { findClosestMatch, getEditDistance } from "../base/typo-suggestions.ts";

describe("node names", () => {
  it("generates role-based names by default and numbered names on request", () => {
    expect(listRedisNodeIds(3)).toEqual(["redis-master", "redis-slave-1", "redis-slave-2", "redis-slave-3"]);
    expect(listRedisNodeIds(0)).toEqual(["redis-master"]);
    expect(listRedisNodeIds(2, "numbered")).toEqual(["redis-1", "redis-2", "redis-3"]);
    expect(listSentinelIds(2)).toEqual(["redis-sentinel-1", "redis-sentinel-2"]);
  });
});

describe("addresses", () => {
  it("recognizes loopback addresses", () => {
    const loopback = [
      "127.0.0.1",
      "127.8.9.1",
      "::1",
      "0:0:0:0:0:0:0:1",
      "localhost",
      "LocalHost",
      "::ffff:127.0.0.1",
    ];
    expect(loopback.filter((host) => !isLoopback(host))).toEqual([]);
    const nonLoopback = [
      "0.0.0.0",
      "::",
      "*",
      "10.0.0.1",
      "128.0.0.1",
      "example.org",
      "127.example.org",
      "::2",
      "localhost.x",
    ];
    expect(nonLoopback.filter(isLoopback)).toEqual([]);
  });

  it("recognizes every notation of a wildcard address", () => {
    expect(["*", "0.0.0.0", "::", "::*", "0::0"].filter((host) => !isWildcardAddress(host))).toEqual([]);
    expect(["127.0.0.1", "::1", "a"].filter(isWildcardAddress)).toEqual([]);
  });

  it("normalizes bind entries as Redis does", () => {
    expect(["-::1", "127.0.0.1", "localhost", "-127.0.0.1"].map(parseBindEntry)).toEqual([
      "::1",
      "127.0.0.1",
      "127.0.0.1",
      "127.0.0.1",
    ]);
    expect(normalizeHost("[::1]")).toBe("::1");
    expect(normalizeHost("0:0:0:0:0:0:0:1")).toBe("::1");
    expect(normalizeHost("FE80::00AB")).toBe("fe80::ab");
    expect(normalizeHost("::ffff:127.0.0.1")).toBe("::ffff:127.0.0.1");
    expect(normalizeHost("::*")).toBe("::*");
  });

  it("distinguishes IP addresses, host names and invalid input", () => {
    expect(["1.2.3.4", "fe80::1", "::"].filter((host) => !isIpAddress(host))).toEqual([]);
    expect(["a.example", "redis-1", "x_y"].filter((host) => !isValidHost(host) || isIpAddress(host))).toEqual(
      [],
    );
    expect(
      ["1.2.3", "1.2.3.256", "a b", "", "-a", "a..b", "a/b", ":::", "01.2.3.4"].filter(isValidHost),
    ).toEqual([]);
  });
});

describe("typo suggestions", () => {
  it("computes the edit distance and counts a transposition as one edit", () => {
    expect(getEditDistance("kitten", "sitting")).toBe(3);
    expect(getEditDistance("prot", "port")).toBe(1);
    expect(getEditDistance("", "ab")).toBe(2);
  });

  it("returns the closest candidate within the limit, or null if there is none", () => {
    expect(findClosestMatch("maxmemroy", ["maxclients", "maxmemory", "maxmemory-policy"])).toBe("maxmemory");
    expect(findClosestMatch("timeouts", ["timeout", "hz"])).toBe("timeout");
    expect(findClosestMatch("xy", ["hz"])).toBeNull();
    expect(findClosestMatch("search.timeout", ["timeout"])).toBeNull();
  });
});
