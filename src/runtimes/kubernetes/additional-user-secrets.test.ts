import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import { readAdditionalPasswords } from "../control-plane/secrets/additional-passwords.ts";
import {
  assertAdditionalUserSecretsUsable,
  copyMountedAdditionalPasswords,
} from "./additional-user-secrets.ts";

function parseWithUsers(dir: string, ...names: string[]) {
  const users = names.map((name) => `    ${name}: { rules: +get, passwordSecret: ${name}-redis }\n`);
  const text = `runtime: kubernetes\nsecurity:\n  users:\n${users.join("")}  auth: acl`;
  return parseTopology(text, join(dir, "vedette.yaml"), "vedette.yaml").topology;
}

it("refuses every missing or unusable Secret with its line, and shows no password", async () => {
  const secrets: Record<string, object> = {
    "good-redis": { data: { password: btoa("secret\n") } },
    "keyless-redis": { data: { other: btoa("secret") } },
    "spaced-redis": { data: { password: btoa("hunter 2") } },
  };
  const check = (...names: string[]) =>
    assertAdditionalUserSecretsUsable({
      topology: parseWithUsers("/srv/app", ...names),
      find: async (_, name) => secrets[name] ?? null,
    });
  await check("good");
  const message = await check("good", "absent", "keyless", "spaced").catch(String);
  expect(message).toMatch(
    /yaml:5:.*absent-redis.*does not exist.*\n.*yaml:6:.*does not exist.*\n.*yaml:7:.*spaces/,
  );
  expect(message).not.toContain("hunter");
});

it("copies the mounted passwords into a pod, and deletes that of a removed user", () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-users-"));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  mkdirSync(join(dir, "additional-users"));
  for (const name of ["a", "b"]) writeFileSync(join(dir, "additional-users", name), `secret-${name}\n`);
  const topology = parseWithUsers(dir, "a");
  expect(readAdditionalPasswords(topology)).toEqual([]); // as on a workstation
  copyMountedAdditionalPasswords(parseWithUsers(dir, "a", "b"), dir);
  copyMountedAdditionalPasswords(topology, dir);
  expect(readAdditionalPasswords(topology)).toEqual([{ user: "a", password: "secret-a" }]);
  expect(readdirSync(join(topology.stateDir, "secrets", "additional-users"))).toEqual(["a"]);
  // An old pod can see the configuration of a rollout that has not replaced it yet.
  copyMountedAdditionalPasswords(parseWithUsers(dir, "unmounted"), dir);
  expect(readAdditionalPasswords(parseWithUsers(dir, "unmounted"))).toEqual([]);
});
