import { expect, it } from "vitest";
import { allowsAdminCommands, findExcessAclPermissions } from "./acl-excess.ts";

const CATEGORIES = new Map([
  ["string", ["get", "set"]],
  ["connection", ["ping", "client|id", "client|kill"]],
  ["admin", ["client|kill", "config|set"]],
]);
const EXPECTED = "on #1 ~shop:* resetchannels &news +@string +@connection -@admin";

it.each<[string, string[]]>([
  [EXPECTED, []],
  ["on #1 ~shop:* resetchannels &news -@all +get +set +ping +client -client|kill", []],
  ["off #1 resetchannels -@all +get", []],
  [`${EXPECTED} #2`, ["1 password"]],
  [`${EXPECTED} %R~* &*`, ["%R~*", "&*"]],
  [`${EXPECTED} +config`, ["+config|set"]],
  [`${EXPECTED} +json.get`, ["+json.get"]],
  ["on #1 +@all -@admin", ["+@all"]],
  [`${EXPECTED} (resetchannels -@all +get)`, ["a selector"]],
  [`${EXPECTED} role=admin`, ["role=admin"]],
])("compares the rules %j with the topology", (actual, excess) => {
  expect(findExcessAclPermissions(actual.split(" "), EXPECTED.split(" "), CATEGORIES)).toEqual(excess);
});

it("accepts the aliases and selectors of a user in redis.config", () => {
  const configured = "on (+get ~z) #1 allkeys allchannels allcommands";
  const listed = "on #1 ~* &* +@all (~z resetchannels -@all +get)";
  expect(findExcessAclPermissions(listed.split(" "), configured.split(" "), CATEGORIES)).toEqual([]);
});

it.each([
  ["+@all", true],
  ["+@all -@admin", false],
  ["-@all +client", true],
  ["-@all (+@all)", true],
])("determines whether the rules %j allow administration", (rules, isAdmin) => {
  expect(allowsAdminCommands(rules.split(" "), CATEGORIES)).toBe(isAdmin);
});
