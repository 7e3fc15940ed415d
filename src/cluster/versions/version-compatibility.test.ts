import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import {
  canLoadRdb,
  compareFeatureVersions,
  isOlderRelease,
  parseImageRelease,
  type Release,
} from "./version-compatibility.ts";
import { evaluateFindings } from "../evaluate-findings.ts";

function parseRelease(name: string): Release {
  const [product = null, version = null] = name.split(" ");
  return { product, version };
}

it.each([
  ["Redis 8.8.0", "Redis 7.0.15", true],
  ["Redis 7.0.2", "Redis 7.0.15", true],
  ["Redis 7.4.6", "Redis 8.2.0", true],
  ["Redis 8.10.0", "Redis 8.8.0", true],
  ["Redis 7.0.15", "Redis 8.8.0", false],
  ["Valkey 9.1.0", "Redis 7.2.4", true],
  ["Valkey 9.1.0", "Redis 7.4.0", false],
  ["Valkey 9.1.0", "Redis 8.8.0", false],
  ["Valkey 10.0.0", "Redis 7.0.15", true],
  ["Redis 7.2.4", "Valkey 8.1.0", true],
  ["Redis 7.0.15", "Valkey 8.1.0", false],
  ["Redis 10.0.0", "Valkey 9.1.0", false],
  ["Redis 8.8.0", "Redis 8.10.0", false],
  ["Redis 8.10.2", "Redis 8.12.0", false],
  ["Redis 8.12.2", "Redis 8.14.0", null],
  ["Valkey 9.1.5", "Valkey 9.2.2", false],
  ["Valkey 9.2.2", "Valkey 10.0.0", null],
  ["Valkey 10.0.0", "Redis 9.0.0", false],
  ["Redis 8.8.0", "Redis", null],
  ["Redis", "Redis 7.0.15", null],
  ["Other 9.0.0", "Redis 7.0.15", null],
])("%s can load the RDB of %s: %s", (reader, writer, expected) => {
  expect(canLoadRdb(parseRelease(reader), parseRelease(writer))).toBe(expected);
});

it.each([
  ["Redis 7.0.9", "Redis 7.0.15", true],
  ["Redis 8.0.0", "Valkey 8.1.0", false],
  ["Valkey 8.1.0", "Redis 8.0.0", true],
  ["Redis 8.8.0", "Valkey 9.1.0", false],
])("%s is older than %s: %s", (one, other, expected) => {
  expect(isOlderRelease(parseRelease(one), parseRelease(other))).toBe(expected);
});

it("does not treat equal version numbers of different products as the same release", () => {
  const [redis, valkey] = [parseRelease("Redis 8.0.2"), parseRelease("Valkey 8.0.2")];
  expect(compareFeatureVersions(redis, valkey)).toBeNull();
  const { topology, snapshot } = createClusterBuilder()
    .master("redis-master", redis)
    .replica("redis-slave-1", valkey)
    .sentinels(3);
  expect(evaluateFindings(topology, snapshot).map(({ code }) => code)).toContain("VERSION_MIX");
});

it.each([
  ["redis:8.8.0", "Redis 8.8.0"],
  ["registry.example:5000/valkey/valkey:9.1-alpine", "Valkey 9.1"],
])("reads the release of the image %s", (image, expected) => {
  expect(parseImageRelease(image)).toEqual(parseRelease(expected));
});

it.each(["redis:8", "redis:latest", "example/my-redis:1.2"])("finds no release in the image %s", (image) => {
  expect(parseImageRelease(image)).toEqual({ product: null, version: null });
});
