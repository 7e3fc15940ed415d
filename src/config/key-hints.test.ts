import { expect, it } from "vitest";
import { stringify } from "yaml";
import { listTopologyProblems } from "../../test/support/fixtures/topology-text.ts";
import { renderAdvice } from "../base/remedy.ts";
import { listConfigKeys } from "./config-schema.ts";
import { KEY_HINTS } from "./key-hints.ts";

const renderKey = (key: string) =>
  stringify(key.split(".").reduceRight<unknown>((value, name) => ({ [name]: value }), "on"));

it.each(Object.entries(KEY_HINTS))(
  "rejects %s at its line, and suggests only keys that exist",
  (key, remedy) => {
    const hint = renderAdvice(remedy);
    const [problem, ...others] = listTopologyProblems(`name: shop\n${renderKey(key)}`);
    expect(others).toEqual([]);
    expect(problem).toMatch(`vedette.yaml:${key.split(".").length + 1}:`);
    expect(problem).toMatch(`${key}: is not a known key`);
    expect(problem).toMatch(`; ${hint}`);
    for (const [suggested] of hint.matchAll(/\b[a-z]\w+(?:\.[a-z]\w+)+/g)) {
      const path = suggested.split(".");
      expect(listConfigKeys(path.slice(0, -1))).toContain(path.at(-1));
    }
  },
);

it.each([
  ["redis.maxmemory", "set redis.config.maxmemory"],
  ["appendfsync", "set redis.config.appendfsync"],
  ["sentinel.notification-script", "set sentinel.config.notification-script"],
  ["redis.requirepass", "security"],
  ["backup.maxmemory", "known keys: "],
  ["redis.prot", "did you mean"],
])("says where %s belongs", (key, hint) => {
  expect(listTopologyProblems(renderKey(key))).toEqual([expect.stringContaining(hint)]);
});

it.each([
  ["backup.schedule: x", "a dot stands for a nested key, so write backup: { schedule: VALUE }"],
  ["redis: { config.maxmemory: 1gb }", "so write config: { maxmemory: VALUE }"],
  ["redis.maxmemory: 1gb", "set redis.config.maxmemory; a dot stands for a nested key"],
])("explains the dot in `%s`", (text, hint) => {
  expect(listTopologyProblems(text)).toEqual([expect.stringContaining(hint)]);
});
