import { expect, it } from "vitest";
import type { Topology } from "../../config/topology.ts";
import type { Io } from "../../terminal/io.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { getRiskConsent, parseMasterMemory, toConfigRisks } from "./eviction-check.ts";
import { createUpPrompt } from "./up.ts";

it.each<[boolean, CliOptions, boolean]>([
  [false, { yes: true }, true],
  [false, { yes: true, dryRun: true }, false],
  [false, {}, false],
  [true, {}, true],
  [true, { dryRun: true }, false],
  [true, { yes: true, confirmed: "" }, false],
])("derives that it can ask (%s) from %j (terminal: %s)", (canAsk, options, interactive) => {
  expect(getRiskConsent({ io: { interactive } as Io, options })).toMatchObject({ accepted: [], canAsk });
});

it("rejects another name in --accept", () => {
  expect(() => getRiskConsent({ io: {} as Io, options: { accept: "all" } })).toThrow("no such risk");
});

it("needs the consent to each risk, and advises a command that accepts all of them", () => {
  const risks = toConfigRisks({ eviction: "keys go", durability: "writes go", backups: null, modules: null });
  const prompt = (accept: string, interactive = false) => {
    const consent = getRiskConsent({ io: { interactive } as Io, options: { accept } });
    return createUpPrompt({ name: "shop" } as Topology, { force: null, consent }, risks);
  };
  const advice = expect.objectContaining({
    next: expect.stringContaining("up --accept eviction,durability"),
  });
  expect(() => prompt("eviction")).toThrow(advice);
  expect(() => prompt("durability")).toThrow(advice);
  expect(prompt("eviction,durability")).toBeNull();
  expect(prompt("eviction", true)?.text).toMatch(/^(?!.*keys go).*writes go/is);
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
