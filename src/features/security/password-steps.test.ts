import { expect, it } from "vitest";
import { changesAclRules, withoutAclRuleChanges } from "./password-steps.ts";

const [OLD, NEW] = [`#${"a".repeat(64)}`, `#${"b".repeat(64)}`];
const changeUser = (from: string, to: string) => ({
  name: "user app",
  from: [`user app on ${from}`],
  to: [`user app on ${to}`],
});

it.each([
  ["replaces a password", `${OLD} ~* +@all`, `${NEW} ~* +@all`],
  ["adds a quoted password", `"${OLD}" ~* +@all`, `"${NEW}" "${OLD}" ~* +@all`],
  ["replaces nopass with a password", "nopass ~* +@all", `${NEW} ~* +@all`],
])("finds no ACL rule change in an edit that only %s", (_, from, to) => {
  expect(changesAclRules(changeUser(from, to))).toBe(false);
});

it.each([
  ["the commands", `${OLD} ~* +@all`, `${OLD} ~* +@read`],
  ["the key patterns along with the password", `${OLD} ~* +@all`, `${NEW} ~shop:* +@all`],
])("finds an ACL rule change in an edit of %s", (_, from, to) => {
  expect(changesAclRules(changeUser(from, to))).toBe(true);
});

it("ignores added users, removed users and other directives", () => {
  const lines = [`user default on ${OLD} ~* +@all`];
  expect(changesAclRules({ name: "user default", from: [], to: lines })).toBe(false);
  expect(changesAclRules({ name: "user default", from: lines, to: [] })).toBe(false);
  expect(changesAclRules({ name: "masterauth", from: ["masterauth a"], to: ["masterauth b"] })).toBe(false);
});

it("records the new password of a user whose edited permissions are not applied yet", () => {
  const change = changeUser(`"${OLD}" ~* +@all`, `"${NEW}" ~shop:* +@all`);
  expect(withoutAclRuleChanges(change).to).toEqual([`user app on ~* +@all "${NEW}"`]);
});
