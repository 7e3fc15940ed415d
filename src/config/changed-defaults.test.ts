import { expect, it } from "vitest";
import { listTopologyProblems, parseTestTopology } from "../../test/support/fixtures/topology-text.ts";
import { getEffectiveDurability } from "../cluster/changes/durability-change.ts";
import {
  assertChangedDefaultsChosen,
  DEFAULTS_VERSION,
  parseWithDeployedDefaults,
} from "./changed-defaults.ts";
import { getDirectiveValue } from "./topology.ts";

const HOSTS = "hosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]";
const PASSWORD_LINES = ["auth: password (under security)", "auth: acl (under security)"];
const parse = (text: string) => parseTestTopology(text).topology;

function listOfferedLines(text: string, version = 1): string[] {
  try {
    assertChangedDefaultsChosen(parse(text), version);
    return [];
  } catch (error) {
    return [...String(error).matchAll(/(?:behavior|one): +(.*)/g)].map(([, line]) => line!);
  }
}

it.each([
  "",
  HOSTS,
  "runtime: docker",
  "runtime: kubernetes",
  "production: true",
  "backup: { pointInTime: true }",
])("evicts no key, fences the master and needs a password with %j", (text) => {
  const topology = parse(text);
  for (const node of topology.redis.nodes)
    expect(getDirectiveValue(node, "maxmemory-policy")).toBe("noeviction");
  expect(topology).toMatchObject({ durability: "fenced", security: { auth: "acl" } });
});

it.each([
  [
    "",
    [
      "security: off",
      "security: { auth: acl }",
      "profile: cache",
      "maxmemory-policy: noeviction (under redis.config)",
      "durability: async",
      "durability: fenced",
    ],
  ],
  [
    HOSTS,
    [
      "profile: cache",
      "maxmemory-policy: noeviction (under redis.config)",
      "durability: async",
      "durability: fenced",
    ],
  ],
  ["profile: store\nsecurity: on", ["durability: async", "durability: fenced"]],
  [
    "runtime: kubernetes\nprofile: cache",
    ["soft", "spread"].map((mode) => `podAntiAffinity: ${mode} (under kubernetes.values)`),
  ],
  [
    "security: on\nredis: { replicas: 1 }",
    ["profile: cache", "maxmemory-policy: noeviction (under redis.config)"],
  ],
  ["security: { tls: on }\nprofile: cache", ["auth: off (under security)", "auth: acl (under security)"]],
  ["security: off\nprofile: cache", []],
  ["security: { passwordFile: p }\nprofile: store\ndurability: fenced", PASSWORD_LINES],
])("asks a cluster of the previous defaults only about what %j leaves open", (text, lines) => {
  expect(listOfferedLines(text)).toEqual(lines);
  expect(listOfferedLines(text, DEFAULTS_VERSION)).toEqual([]);
});

it.each([
  ["", 1, "allkeys-lru", "async"],
  ["profile: store", 1, "noeviction", "fenced"],
  [
    "durability: confirmed\nredis: { config: { maxmemory-policy: volatile-ttl } }",
    1,
    "volatile-ttl",
    "confirmed",
  ],
  ["", 2, "noeviction", "fenced"],
  ["", DEFAULTS_VERSION, "noeviction", "fenced"],
])("reads the deployed file %j of defaults %d as %s and %s", (text, version, policy, durability) => {
  const topology = parseWithDeployedDefaults(text, version, parse);
  expect(getDirectiveValue(topology.redis.nodes[0], "maxmemory-policy")).toBe(policy);
  expect(getEffectiveDurability(topology)).toBe(durability);
});

it.each(["passwordFile: p", "passwordEnv: P", "passwordCommand: cat p"])(
  "keeps ACL users with %s, and asks a cluster that had a shared password",
  (source) => {
    expect(parse(`security: { ${source} }`).security.auth).toBe("acl");
    expect(listOfferedLines(`security: { ${source} }`, 2)).toEqual(PASSWORD_LINES);
    expect(listOfferedLines(`security: { ${source}, auth: password }`, 2)).toEqual([]);
  },
);

it.each(["", "runtime: kubernetes", HOSTS, `${HOSTS}\nsecurity: { passwordFile: p }`])(
  "asks a cluster of the defaults 2 nothing about %j, although it gains backups",
  (text) => expect(listOfferedLines(text, 2)).toEqual([]),
);

it("names the shared password as the way to keep an ACL file next to a password source", () => {
  const text = "security: { passwordFile: p }\nredis: { config: { aclfile: /users.acl } }";
  expect(listTopologyProblems(text).join()).toMatch(/auth: password/);
});
