import { describe, expect, it } from "vitest";
import { generateIdentity, identityToRecipient } from "../../test/support/recovery/age-keys.ts";
import { listTopologyProblems } from "../../test/support/fixtures/topology-text.ts";

describe("an unquoted value that starts with *", () => {
  it.each([
    ["backup:\n  schedule: */15 * * * *\n", "*/15 * * * *"],
    ["backup:\n  drill: * 3 1 * * # monthly\n", "* 3 1 * *"],
    ["backup: { schedule: */5 1,2 * * MON }\n", "*/5 1,2 * * MON"],
  ])("gets one error with the quoted schedule: %j", (text, schedule) => {
    expect(listTopologyProblems(text)).toEqual([expect.stringContaining(`in quotes: "${schedule}"`)]);
  });

  it("names the quotes for another key too", () => {
    expect(listTopologyProblems("bind: *\n")).toEqual([
      expect.stringMatching(/bind: starts with \*.*in quotes/),
    ]);
  });
});

describe("age keys in the file", () => {
  it("accepts a recipient, and refuses it if it is truncated or mistyped", async () => {
    const recipient = await identityToRecipient(await generateIdentity());
    const check = (key: string) => listTopologyProblems(`backup: { recipients: [${key}] }`);
    expect(check(recipient)).toEqual([]);
    for (const key of [recipient.slice(0, -3), recipient.replace(/.$/, (last) => (last === "q" ? "p" : "q"))])
      expect(check(key)).toEqual([expect.stringMatching(/recipients\[0\]: is truncated or mistyped/)]);
  });

  it.each([
    "backup: { recipients: [KEY] }",
    "backup: { recipients: KEY }",
    "backup: { recipients: { KEY } }",
    "backup: { identityFile: KEY }",
    "backup: { KEY }",
    "backup: { KEY, KEY }",
    "backup:\n  recipients: |KEY",
    "KEY",
  ])("never prints a secret key: %j", async (template) => {
    const identity = await generateIdentity();
    const problems = listTopologyProblems(template.replaceAll("KEY", identity)).join("\n");
    expect(problems).not.toBe("");
    expect(problems).not.toContain(identity.slice(16, 26));
  });

  it("says that a recipient is a secret key, and how to get the public one", async () => {
    expect(listTopologyProblems(`backup: { recipients: [${await generateIdentity()}] }`)).toEqual([
      expect.stringMatching(/is a secret key.*age-keygen -y/),
    ]);
  });
});
