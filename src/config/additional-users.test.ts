import { describe, expect, it } from "vitest";
import { DEFAULT_APPLICATION_ACL, SENTINEL_CLIENT_RULES } from "./acl-users.ts";
import { parseTopology } from "./load-topology.ts";
import type { ClusterNode } from "./topology.ts";

const HASH = `#${"a".repeat(64)}`;

function parseWithUser(rules: string, yaml = "") {
  const text = `security: on\nredis: { config: { user: ["${rules}"] } }\n${yaml}`;
  return parseTopology(text, "/srv/shop/vedette.yaml", "vedette.yaml");
}

const listUsers = ({ directives }: ClusterNode) =>
  directives.filter(({ name }) => name === "user").map(({ args }) => args);

describe("a user from redis.config.user", () => {
  it.each([
    [`billing on ${HASH} ~* +@all (~on +get)`, ["on", HASH]],
    [`billing OFF ${HASH} allcommands`, ["OFF", HASH]],
    [`billing on ${HASH} reset +get`, ["on", HASH, "reset"]],
    ["billing +get", []],
  ])("keeps only its ways to authenticate on every Sentinel: %s", (rules, kept) => {
    for (const node of parseWithUser(rules).topology.sentinel.nodes)
      expect(listUsers(node)).toEqual([["billing", ...kept, ...SENTINEL_CLIENT_RULES]]);
  });

  it("keeps a definition from sentinel.config.user", () => {
    const { topology } = parseWithUser(`billing on ${HASH}`, "sentinel: { config: { user: billing off } }");
    expect(listUsers(topology.sentinel.nodes[0])).toEqual([["billing", "off"]]);
  });

  it("gets the application's default commands from +@default", () => {
    const { topology } = parseWithUser("billing +@default -scan");
    expect(listUsers(topology.redis.nodes[0])).toEqual([
      ["billing", ...DEFAULT_APPLICATION_ACL.commands, "-scan"],
    ]);
  });

  it.each([
    ["&*", true],
    ["allchannels", true],
    ["&*:*", true],
    ["&billing:*", false],
  ])("causes advice if %s includes the Sentinels' channel", (rule, isReported) => {
    const { advice } = parseWithUser(`billing on ${HASH} ${rule} +@default`);
    expect(advice.some(({ message }) => message.includes("which node is master"))).toBe(isReported);
  });
});
