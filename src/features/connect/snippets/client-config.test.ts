import { expect, it } from "vitest";
import { parseTestTopology } from "../../../../test/support/fixtures/topology-text.ts";
import { getUserCredentials } from "./client-config.ts";

it.each([
  ["passwordFile: pw", "", { command: "cat /srv/app/pw" }],
  ["passwordEnv: BILLING", "", { variable: "BILLING", command: null }],
  ["passwordCommand: pass show billing", "runtime: docker", { command: "pass show billing" }],
  ["passwordFile: /pw", "hosts: [a, b, c]", { command: expect.stringMatching(/^ssh .*\/pw/) }],
  [
    "passwordSecret: billing",
    "runtime: kubernetes",
    { command: expect.stringContaining("get secret billing -o jsonpath='{.data.password}'") },
  ],
])("says how to read an additional user's password from %s", (source, yaml, expected) => {
  const { topology } = parseTestTopology(
    `security: { auth: acl, users: { billing: { rules: +get, ${source} } } }\n${yaml}`,
  );
  expect(getUserCredentials(topology, "billing")).toMatchObject({ username: "billing", ...expected });
});
