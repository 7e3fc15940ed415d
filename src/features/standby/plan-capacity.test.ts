import { expect, it } from "vitest";
import type { ArchiveChain } from "../../data/archive/format/archive-chain.ts";
import { assertCanLoadBase, assertFitsMemory, parseUsedMemory } from "./plan-capacity.ts";

const CHAIN = { base: { file: "base.rdb" } } as ArchiveChain;
const load = (header: string, product: string, version: string) => () =>
  assertCanLoadBase(Buffer.from(header), { product, version }, CHAIN);

it.each([
  ["REDIS0010", "Redis", "7.0.15"],
  ["REDIS0011", "Valkey", "9.1.0"],
  ["VALKEY080", "Valkey", "9.1.0"],
])("loads %s on %s %s", (...args) => expect(load(...args)).not.toThrow());

it.each([
  ["REDIS0011", "Redis", "7.0.15", "RDB version 11"],
  ["REDIS0012", "Valkey", "9.1.0", "RDB version 12"],
  ["VALKEY080", "Redis", "99.0.0", "RDB version 80"],
  ["<html>", "Redis", "7.0.15", "base.rdb is not an RDB file"],
])("refuses %s on %s %s", (header, product, version, message) =>
  expect(load(header, product, version)).toThrow(message),
);

it.each([
  ["\xc2\x00\x00\x10\x00", 2 ** 20],
  ["\x0a4294967296", 2 ** 32],
])("reads the used memory from an RDB header", (value, bytes) => {
  const header = Buffer.from(`REDIS0010\xfa\x08used-mem${value}`.padEnd(100, "\xfa"), "latin1");
  expect(parseUsedMemory(header)).toBe(bytes);
});

it("refuses data above maxmemory only if the source may be larger than the standby", () => {
  const fit = (used: number, limit: number, maxMemoryBytes?: number) => () =>
    assertFitsMemory(used, limit, { ...CHAIN, maxMemoryBytes });
  for (const sourceLimit of [undefined, 0, 200])
    expect(fit(101, 100, sourceLimit)).toThrow("maxmemory is 100");
  for (const accepted of [fit(100, 100), fit(101, 0), fit(101, 100, 100)]) expect(accepted).not.toThrow();
});
