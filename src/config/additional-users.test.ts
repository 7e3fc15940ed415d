import { describe, expect, it } from "vitest";
import { listTopologyProblems, parseTestTopology } from "../../test/support/fixtures/topology-text.ts";
import { listEffectiveSettings } from "./effective-config.ts";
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

describe("a user from security.users", () => {
  const formatUsers = (users: string, yaml = "") => `security:\n  auth: acl\n  users:\n    ${users}\n${yaml}`;
  const BILLING = "billing: { rules: ~billing:* +@default, passwordFile: pw }";

  it("has its rules on the data nodes, and only discovery on the Sentinels", () => {
    const { redis, sentinel } = parseTestTopology(formatUsers(BILLING)).topology;
    for (const node of redis.nodes)
      expect(listUsers(node)).toEqual([["billing", "on", "~billing:*", ...DEFAULT_APPLICATION_ACL.commands]]);
    for (const node of sentinel.nodes)
      expect(listUsers(node)).toEqual([["billing", "on", ...SENTINEL_CLIENT_RULES]]);
  });

  it("appears in the effective settings under its own keys", () => {
    const rows = listEffectiveSettings(parseTestTopology(formatUsers(BILLING)));
    expect(rows.filter(({ key }) => /\.users?\b/.test(key))).toEqual([
      { key: "security.users.billing.rules", value: "~billing:* +@default", origin: "vedette.yaml:4:16" },
      { key: "security.users.billing.passwordFile", value: "/srv/app/pw", origin: "vedette.yaml:4:45" },
    ]);
  });

  it.each([
    ["billing: { rules: +get }", "", "billing: has no password source"],
    ["billing: { passwordFile: pw }", "", "billing: requires rules"],
    ["billing: { rules: +get, passwordFile: pw, passwordEnv: PW }", "", "conflicts with passwordFile"],
    ["operator: { rules: +get, passwordFile: pw }", "", "is not a valid user name"],
    ["../x: { rules: +get, passwordFile: pw }", "", "is not a valid user name"],
    ["app: { rules: +get, passwordFile: pw }", "", "conflicts with the ACL users"],
    [BILLING, "redis: { config: { user: billing off } }", "is also defined"],
    ["billing: { rules: +get, passwordSecret: pw }", "", "does not apply to the runtime local"],
    ["billing: { rules: +get, passwordEnv: PW }", "hosts: [a, b, c]", "use passwordFile instead"],
    [BILLING, "runtime: kubernetes", "use passwordSecret instead"],
  ])("is refused with its line: %s %s", (users, yaml, expected) => {
    expect(listTopologyProblems(formatUsers(users, yaml))).toEqual([
      expect.stringMatching(new RegExp(`^vedette.yaml:4:.*${expected}`)),
    ]);
  });

  it.each(["NOPASS", ">hunter2", "(>hunter2)", HASH, "reset"])(
    "refuses the rule %s without showing it",
    (rule) => {
      const problems = listTopologyProblems(
        formatUsers(`billing: { rules: "+get ${rule}", passwordFile: pw }`),
      );
      expect(problems).toEqual([expect.stringContaining("must contain only permissions; remove")]);
    },
  );

  it("requires ACL authentication", () => {
    expect(listTopologyProblems(`security: { auth: off, users: { ${BILLING} } }`)).toEqual([
      expect.stringContaining("security.users: requires auth: acl"),
    ]);
  });

  it("causes advice if its channels include the Sentinels' channel", () => {
    const { advice } = parseTestTopology(formatUsers("billing: { rules: allchannels, passwordFile: pw }"));
    expect(advice).toContainEqual(expect.objectContaining({ key: "security.users.billing.rules" }));
  });
});
