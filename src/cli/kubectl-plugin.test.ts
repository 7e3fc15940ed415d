import { expect, it, onTestFinished, vi } from "vitest";
import { parse } from "yaml";
import { formatAdvice, setProgramWords, PROGRAM_VARIABLE } from "../base/program-name.ts";
import { vedette } from "../base/remedy.ts";
import {
  assertDeployedConfigValid,
  listPluginWords,
  selectCluster,
  overrideKubeContext,
} from "./kubectl-plugin.ts";

it("selects the only cluster in a namespace, or the one named by --cluster", () => {
  expect(selectCluster(["cache"], {})).toBe("cache");
  expect(selectCluster(["cache", "queue"], { cluster: "queue" })).toBe("queue");
});

it.each<[string, string[], Parameters<typeof selectCluster>[1], string]>([
  ["no cluster exists", [], { namespace: "data" }, "no Vedette cluster was found in namespace data"],
  ["several clusters exist", ["cache", "queue"], {}, "more than one cluster was found in this namespace"],
  [
    "the named cluster does not exist",
    ["cache"],
    { cluster: "queue" },
    "cluster queue was not found in this namespace",
  ],
])("throws a usage error if %s", (_, clusters, selector, reason) => {
  expect(() => selectCluster(clusters, selector)).toThrow(reason);
});

it("suggests commands that select the same cluster", () => {
  vi.stubEnv(PROGRAM_VARIABLE, "");
  onTestFinished(() => void vi.unstubAllEnvs());
  setProgramWords(listPluginWords({ context: "my lab", namespace: "data" }));
  expect(formatAdvice(vedette`status`)).toBe("`kubectl vedette --context 'my lab' -n data status`");
});

it("uses the caller's kubectl context instead of the one in the configuration file", () => {
  const text = "name: cache\nkubernetes: { context: laptop-of-ann, namespace: data, storage: 1Gi }\n";
  const rewritten = overrideKubeContext(text, { namespace: "data" });
  expect(parse(rewritten)).toEqual({ name: "cache", kubernetes: { namespace: "data", storage: "1Gi" } });
  expect(parse(overrideKubeContext("name: cache\n", {}))).toEqual({ name: "cache", kubernetes: {} });
  expect(parse(overrideKubeContext('{"name":"cache"}', { context: "live" }))).toEqual({
    name: "cache",
    kubernetes: { context: "live" },
  });
});

it("names an invalid deployed configuration as the reason why pods cannot start", () => {
  expect(() => assertDeployedConfigValid("cache", "name: cache")).not.toThrow();
  expect(() =>
    assertDeployedConfigValid("cache", "name: cache\nredis: { config: { replicaof: a 1 } }"),
  ).toThrow(/new pods cannot start: vedette\.yaml:2:.*replicaof/);
});

it("reads no file of the workstation that the deployed configuration includes", () => {
  expect(() => assertDeployedConfigValid("cache", "redis: { config: { include: /dev/null } }")).toThrow(
    "includes /dev/null",
  );
});
