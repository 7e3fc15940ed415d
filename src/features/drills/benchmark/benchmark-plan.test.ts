import { describe, expect, it } from "vitest";
import { UsageError } from "../../../base/errors.ts";
import {
  BENCHMARK_KEY_PREFIX,
  BENCHMARK_TESTS,
  buildBenchmarkCommand,
  estimateBenchmarkMemory,
  getBenchmarkKeyspaceSize,
  parseBenchmarkCsv,
  parseBenchmarkSettings,
  estimateBenchmarkTraffic,
} from "./benchmark-plan.ts";

describe("benchmark settings", () => {
  it("uses the defaults that the help text documents", () => {
    expect(parseBenchmarkSettings({})).toEqual({
      requests: 100_000,
      clients: 50,
      dataSize: 64,
      pipeline: 1,
      tests: ["set", "get"],
      replicas: false,
    });
  });

  it.each([
    [{ requests: "0" }, "--requests 0"],
    [{ requests: "1e3" }, "--requests 1e3"],
    [{ clients: "-5" }, "--clients -5"],
    [{ clients: "10001" }, "--clients 10001"],
    [{ dataSize: "1.5" }, "--data-size 1.5"],
    [{ dataSize: "100001" }, "--data-size 100001"],
    [{ pipeline: "" }, "--pipeline"],
    [{ tests: "set,zadd" }, '"zadd"'],
    [{ tests: "" }, '""'],
  ])("rejects the invalid option %j", (options, expectedText) => {
    expect(() => parseBenchmarkSettings(options)).toThrow(UsageError);
    expect(() => parseBenchmarkSettings(options)).toThrow(expectedText);
  });

  it("accepts tests in any order and case, removes duplicates, and runs SET before GET", () => {
    expect(parseBenchmarkSettings({ tests: "PING, get,set,get" }).tests).toEqual(["set", "get", "ping"]);
  });
});

it.each(BENCHMARK_TESTS)("%s uses only keys with the benchmark prefix", (test) => {
  const [, key] = buildBenchmarkCommand(test, parseBenchmarkSettings({}));
  if (test === "ping") expect(key).toBeUndefined();
  else expect(key?.startsWith(BENCHMARK_KEY_PREFIX)).toBe(true);
});

describe("benchmark memory estimate", () => {
  it("grows with the request count only for tests that accumulate data", () => {
    const estimate = (tests: string, requests: string) =>
      estimateBenchmarkMemory(parseBenchmarkSettings({ tests, requests }));
    expect(estimate("set", "1000000")).toBe(estimate("set", "10000"));
    expect(estimate("lpush", "1000000")).toBeGreaterThan(1_000_000 * 64);
    expect(estimate("lpush", "10000")).toBeLessThan(5_000_000);
  });

  it("counts the keys shared by SET and GET once, and includes the keys for replica reads", () => {
    const estimate = (tests: string, replicas = false) =>
      estimateBenchmarkMemory(parseBenchmarkSettings({ tests, replicas }));
    expect(estimate("set,get")).toBe(estimate("set"));
    expect(estimate("ping", true)).toBeGreaterThan(estimate("ping") + 10_000 * 64);
  });

  it("includes writes and seeded keys in the replication traffic", () => {
    const traffic = (tests: string) =>
      estimateBenchmarkTraffic(parseBenchmarkSettings({ tests, requests: "1000000" }));
    expect(traffic("ping")).toBe(0);
    expect(traffic("set")).toBeGreaterThan(1_000_000 * (64 + 26));
    expect(traffic("get")).toBeLessThan(traffic("set") / 50);
    expect(traffic("get")).toBeGreaterThan(10_000 * 64);
  });

  it("limits the keyspace to the number of requests", () => {
    expect(getBenchmarkKeyspaceSize(parseBenchmarkSettings({ requests: "10" }))).toBe(10);
  });
});

describe("redis-benchmark CSV output", () => {
  const header =
    '"test","rps","avg_latency_ms","min_latency_ms","p50_latency_ms","p95_latency_ms","p99_latency_ms","max_latency_ms"';

  it("parses the metrics even if the test title contains quotes and commas", () => {
    const text = `WARNING: Could not fetch server CONFIG\n${header}\n"SET a,"1","2" x","40000.00","0.114","0.008","0.087","0.175","0.551","4.231"\n`;
    expect(parseBenchmarkCsv(text)).toEqual({
      requestsPerSecond: 40_000,
      p50Ms: 0.087,
      p95Ms: 0.175,
      p99Ms: 0.551,
      maxMs: 4.231,
    });
  });

  it("returns null when there is no result line", () => {
    expect(parseBenchmarkCsv(`${header}\n`)).toBeNull();
    expect(parseBenchmarkCsv("Error from server: NOAUTH\n")).toBeNull();
  });
});
