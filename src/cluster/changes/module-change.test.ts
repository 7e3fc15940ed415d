import { expect, it } from "vitest";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { describeModuleRemoval, listClusterModules } from "./module-change.ts";

it.each([
  ["modules: [json, search]", "modules: [search]", "json"],
  ["config: { loadmodule: /a/rejson.so }", "", "json"],
  ["config: { loadmodule: /a/rejson.so }", "modules: [json]", null],
  ["modules: [json]", "nodes: { redis-master: { config: { loadmodule: /a/rejson.so } } }", "json"],
  ["", "modules: [json]", null],
])("finds that a change from %j to %j removes %s", (from, to, removed) => {
  const parse = (keys: string) => parseTestTopology(`redis: { ${keys} }`).topology;
  const text = describeModuleRemoval(listClusterModules(parse(from)), parse(to));
  expect(text && /no longer load (.*?),/.exec(text)?.[1]).toBe(removed);
});
