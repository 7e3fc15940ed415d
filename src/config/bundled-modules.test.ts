import { expect, it } from "vitest";
import { listTopologyProblems, parseTestTopology } from "../../test/support/fixtures/topology-text.ts";
import { listEffectiveSettings } from "./effective-config.ts";

function listArgs(yaml: string, directive: string): string[] {
  const [{ directives }] = parseTestTopology(yaml).topology.redis.nodes;
  return directives.filter(({ name }) => name === directive).map(({ args }) => args.join(" "));
}

it.each([
  ["", "/usr/lib/redis/modules"],
  ["hosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]", "/usr/lib/redis/modules"],
  ["runtime: docker", "/usr/local/lib/redis/modules"],
  ["runtime: kubernetes", "/usr/local/lib/redis/modules"],
  ["binaries: /opt/redis/bin", "/opt/redis/lib/redis/modules"],
  ["binaries: /tmp/saved-server", "/usr/lib/redis/modules"],
])("with %j, loads each module once from %s", (yaml, dir) => {
  const text = `${yaml}\nredis: { modules: [search, timeseries, bloom, json, json] }`;
  expect(listArgs(text, "loadmodule")).toEqual(
    ["rejson", "redisbloom", "redistimeseries", "redisearch"].map((file) => `${dir}/${file}.so`),
  );
  expect(parseTestTopology(text).advice.filter(({ key }) => key === "redis.modules")).toEqual([]);
});

it("prefers a loadmodule with the same file name, and still allows the module's commands", () => {
  const yaml = "redis: { modules: [json, search], config: { loadmodule: /opt/redisearch.so WORKERS 2 } }";
  expect(listArgs(yaml, "loadmodule")).toEqual([
    "/usr/lib/redis/modules/rejson.so",
    "/opt/redisearch.so WORKERS 2",
  ]);
  const resolved = parseTestTopology(yaml);
  expect(resolved.topology.security.application.commands).toContain("+@search");
  expect(resolved.advice).toEqual([]);
  expect(listEffectiveSettings(resolved)).toContainEqual(
    expect.objectContaining({ key: "redis.modules", value: "json search" }),
  );
});

it.each([
  ["~* +@default", true],
  ["reset allkeys +@default", true],
  ["~cart:* +@default", false],
  ["%W~* +@default", false],
  ["~* resetkeys ~cart:* +@default", false],
  ["~cart:* (+get ~* +set) +@default", false],
])("gives a user with %j the commands that ignore key patterns: %s", (rules, isAllowed) => {
  const [user = ""] = listArgs(
    `redis: { modules: [bloom, search], config: { user: "cart ${rules}" } }`,
    "user",
  );
  expect(user).toContain("+@bloom");
  expect(/-cms\.merge .*-@search$/.test(user)).toBe(!isAllowed);
});

it("says that an application with key patterns cannot search, until its commands name that", () => {
  const listAdvice = (application: string) =>
    parseTestTopology(`redis: { modules: [search] }\nsecurity: { application: { ${application} } }`).advice;
  expect(listAdvice('keys: ["a:*"]')).toMatchObject([
    { key: "redis.modules", hint: expect.stringContaining('["+@default", "+ft.search"]') },
  ]);
  expect(listAdvice('keys: ["a:*"], commands: ["+@default", "+ft.search"]')).toEqual([]);
});

it.each([
  ["redis: { modules: [graph] }", "must be one of json, bloom, timeseries, search"],
  ["redis: { modules: json }", "must be a list"],
  ["modules: [json]", "redis.modules"],
  ["engine: valkey\nredis: { modules: [json] }", "but engine is valkey"],
  ["runtime: kubernetes\nimages: { redis: redis:7.4.2 }\nredis: { modules: [json] }", "redis:7.4.2 does not"],
])("rejects %j", (yaml, expected) => {
  expect(listTopologyProblems(yaml)).toEqual([expect.stringContaining(expected)]);
});
