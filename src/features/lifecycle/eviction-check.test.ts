import { expect, it } from "vitest";
import type { Io } from "../../terminal/io.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { getEvictionConsent, parseMasterMemory } from "./eviction-check.ts";

it.each<[string, CliOptions, boolean]>([
  ["refuse", { yes: true }, true],
  ["refuse", { yes: true, dryRun: true }, false],
  ["refuse", {}, false],
  ["ask", {}, true],
  ["ask", { dryRun: true }, false],
  ["ask", { yes: true, confirmed: "" }, false],
  ["accepted", { accept: "eviction" }, false],
])("derives the consent %s from %j (terminal: %s)", (expected, options, interactive) => {
  expect(getEvictionConsent({ io: { interactive } as Io, options })).toBe(expected);
});

it("rejects another name in --accept", () => {
  expect(() => getEvictionConsent({ io: {} as Io, options: { accept: "all" } })).toThrow("no such risk");
});

it("measures the largest master that has loaded its data", () => {
  const createNode = (node: string, role: string, used: number, loading = "0") => ({
    node,
    info: { replication: { role }, persistence: { loading }, memory: { used_memory: String(used) } },
  });
  const measure = (...nodes: object[]) => parseMasterMemory(JSON.stringify({ nodes }));
  const others = [
    createNode("r", "slave", 900),
    createNode("l", "master", 800, "1"),
    { node: "d", info: null },
  ];
  expect(measure(createNode("stale", "master", 1), createNode("m", "master", 500), ...others)).toMatchObject({
    node: "m",
    memoryBytes: 500,
  });
  expect(measure(...others)).toBeNull();
  expect(parseMasterMemory("")).toBeNull();
});
