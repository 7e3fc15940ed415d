import { NO_SECRETS } from "../../../runtimes/interface/credentials.ts";
import { expect, it } from "vitest";
import { parseTopology } from "../../../config/load-topology.ts";
import { ACL_USERS, type UserPasswords } from "../../../config/acl-users.ts";
import { formatPasswordHashRule } from "../../../runtimes/shared/node-config/auth-config.ts";
import { findFailingSettings, runConfigDryRun, type ConfigTestRunner } from "./config-dry-run.ts";
import type { ConfigFailure } from "./config-test-failures.ts";
import { listTestSettings, listConfigTests } from "./config-test.ts";

/**
 * Returns the keys that are identified as causes. The callback simulates a server: it returns the errors for
 * a configuration, given which keys are set.
 */
async function findBlamedKeys(
  yaml: string,
  simulateErrors: (has: (key: string) => boolean) => string[],
): Promise<(string | null)[]> {
  const { topology } = parseTopology(yaml, "/srv/vedette.yaml", "vedette.yaml");
  const runTests: ConfigTestRunner = async (tests) =>
    tests.map((test) => {
      const keys = listTestSettings(test);
      const errors =
        test.node.kind === "redis" ? simulateErrors((key) => keys.includes(`redis.config.${key}`)) : [];
      return errors.map((message): ConfigFailure => ({ kind: "refused", message, configLine: null }));
    });
  return (await findFailingSettings(listConfigTests(topology, NO_SECRETS), runTests)).map(
    ({ setting }) => setting,
  );
}

const THREE_SETTINGS = "redis: { config: { hz: 1, timeout: 2, databases: 3 } }";

it("finds a failing key and the failing keys that it masked", async () => {
  expect(await findBlamedKeys(THREE_SETTINGS, () => [])).toEqual([]);
  expect(await findBlamedKeys(THREE_SETTINGS, (has) => (has("timeout") ? ["no"] : []))).toEqual([
    "redis.config.timeout",
  ]);
  const first = await findBlamedKeys(THREE_SETTINGS, (has) =>
    has("databases") ? ["a"] : has("hz") ? ["b"] : [],
  );
  expect(first).toEqual(["redis.config.databases", "redis.config.hz"]);
});

it("reports one of two conflicting keys, and both of two keys that fail independently", async () => {
  expect(
    await findBlamedKeys(THREE_SETTINGS, (has) => (has("hz") && has("databases") ? ["no"] : [])),
  ).toEqual(["redis.config.hz"]);
  expect(
    await findBlamedKeys(THREE_SETTINGS, (has) => (has("hz") || has("databases") ? ["no"] : [])),
  ).toEqual(["redis.config.hz", "redis.config.databases"]);
});

it("attributes a failure that needs no key to none, and still finds the other keys", async () => {
  expect(await findBlamedKeys(THREE_SETTINGS, () => ["no"])).toEqual([null]);
  expect(await findBlamedKeys(THREE_SETTINGS, (has) => (has("hz") ? ["no", "b"] : ["no"]))).toEqual([
    null,
    "redis.config.hz",
  ]);
});

it("ignores a failure that cannot be reproduced", async () => {
  let times = 0;
  expect(await findBlamedKeys(THREE_SETTINGS, () => (times++ === 0 ? ["transient failure"] : []))).toEqual(
    [],
  );
});

it("gives the test servers none of the cluster's ACL passwords", async () => {
  const { topology } = parseTopology("security: { auth: acl }", "/srv/vedette.yaml", "vedette.yaml");
  const passwords = Object.fromEntries(ACL_USERS.map((user) => [user, "known-now"])) as UserPasswords;
  const secrets = { passwords, alternatePasswords: { operator: "known-before" }, tls: null };
  let content = "";
  await runConfigDryRun(
    { topology, secrets },
    {
      view: topology,
      serverBuildId: "",
      readCache: () => null,
      writeCache: () => {},
      run: async (files) => {
        content += [...files.values()].join("\n");
        return "";
      },
    },
  );
  expect(content).toContain("user operator on");
  for (const password of ["known-now", "known-before"]) {
    expect(content).not.toContain(password);
    expect(content).not.toContain(formatPasswordHashRule(password));
  }
});
