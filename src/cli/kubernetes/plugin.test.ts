import { expect, it } from "vitest";
import { parse } from "yaml";
import { selectCluster, overrideKubeContext } from "./plugin.ts";

it("takes the only cluster of a namespace, and the one that is named of several", () => {
  expect(selectCluster(["cache"], {})).toBe("cache");
  expect(selectCluster(["cache", "queue"], { cluster: "queue" })).toBe("queue");
});

it.each<[string, string[], Parameters<typeof selectCluster>[1], string]>([
  ["none", [], { namespace: "data" }, "there is no cluster of Vedette's in namespace data"],
  ["several", ["cache", "queue"], {}, "there are several clusters in this namespace"],
  ["another one", ["cache"], { cluster: "queue" }, "there is no cluster queue in this namespace"],
])("asks which one where there is %s", (_, clusters, selector, reason) => {
  expect(() => selectCluster(clusters, selector)).toThrow(reason);
});

it("reaches Kubernetes as whoever types, and not as whoever has written the file", () => {
  const text = "name: cache\nkubernetes: { context: laptop-of-ann, namespace: data, storage: 1Gi }\n";
  const rewritten = overrideKubeContext(text, { namespace: "data" });
  expect(parse(rewritten)).toEqual({ name: "cache", kubernetes: { namespace: "data", storage: "1Gi" } });
  expect(parse(overrideKubeContext("name: cache\n", {}))).toEqual({ name: "cache", kubernetes: {} });
  expect(parse(overrideKubeContext('{"name":"cache"}', { context: "live" }))).toEqual({
    name: "cache",
    kubernetes: { context: "live" },
  });
});
