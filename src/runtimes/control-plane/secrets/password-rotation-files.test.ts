import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { OPEN_SECURITY } from "../../../../test/support/fixtures/security-fixtures.ts";
import { parseTestTopology } from "../../../../test/support/fixtures/topology-text.ts";
import { UsageError } from "../../../base/errors.ts";
import type { Topology } from "../../../config/topology.ts";
import type { SecretSource } from "../../../config/settings/security-settings.ts";
import {
  previewPromotedPasswordFiles,
  promoteNextPasswordFiles,
  deletePreviousPasswordFiles,
  createNextPasswordFiles,
  readRotationPasswords,
} from "./password-rotation-files.ts";
import { createReloadingSecrets, ensurePasswords, readSecrets } from "./cluster-secrets.ts";

let stateDir: string;
beforeEach(() => {
  stateDir = mkdtempSync(join(tmpdir(), "vedette-rotation-"));
});

function createTopology(password?: SecretSource): Topology {
  const source = password ?? { from: "generated", path: join(stateDir, "secrets", "app") };
  return {
    ...buildDefaultCluster().topology,
    stateDir,
    security: { ...OPEN_SECURITY, auth: "acl", password: source },
  };
}

const startRotation = () => writeFileSync(join(stateDir, "rotation.json"), "{}");

it("previews Secret contents without newlines, and keeps the old password if they are written back mid-rotation", () => {
  const topology = createTopology();
  ensurePasswords(topology);
  const old = readSecrets(topology).passwords?.application;
  createNextPasswordFiles(topology, ["application"], null);
  startRotation();
  const next = readSecrets(topology).alternatePasswords.application;
  const secret = previewPromotedPasswordFiles(topology, ["application"]);
  expect(secret).toEqual({ app: next, "application.previous": old });
  for (const [name, text] of Object.entries(secret)) writeFileSync(join(stateDir, "secrets", name), text);
  expect(previewPromotedPasswordFiles(topology, ["application"])).toEqual({});
  promoteNextPasswordFiles(topology, ["application"]);
  expect(readSecrets(topology)).toMatchObject({
    passwords: { application: next },
    alternatePasswords: { application: old },
  });
});

it("accepts both passwords during a rotation, and can repeat every step", () => {
  const topology = createTopology();
  ensurePasswords(topology);
  const old = readSecrets(topology);
  const users = ["operator", "application"] as const;
  createNextPasswordFiles(topology, users, null);
  expect(readSecrets(topology)).toEqual(old); // the rotation has not started
  startRotation();
  const both = readSecrets(topology);
  expect(both.passwords).toEqual(old.passwords);
  expect(Object.keys(both.alternatePasswords).toSorted()).toEqual(["application", "operator"]);
  createNextPasswordFiles(topology, users, null);
  expect(readSecrets(topology)).toEqual(both);
  for (let again = 0; again < 2; again++) {
    promoteNextPasswordFiles(topology, users);
    const fresh = readSecrets(topology);
    expect([fresh.passwords?.operator, fresh.alternatePasswords.operator]).toEqual([
      both.alternatePasswords.operator,
      old.passwords?.operator,
    ]);
    expect(fresh.alternatePasswords.application).toBe(old.passwords?.application);
    expect(fresh.passwords?.backup).toBe(old.passwords?.backup);
  }
  deletePreviousPasswordFiles(topology, users);
  expect(readRotationPasswords(topology)).toEqual({});
});

it("writes nothing if any password is managed externally or the new password file is insecure", () => {
  mkdirSync(join(stateDir, "secrets"));
  const topology = createTopology({ from: "command", command: "pass show redis" });
  expect(() => createNextPasswordFiles(topology, ["operator", "application"], null)).toThrow(UsageError);
  expect(existsSync(join(stateDir, "secrets", "operator.next"))).toBe(false);
  const readable = join(stateDir, "given");
  writeFileSync(readable, "new\n", { mode: 0o644 });
  expect(() => createNextPasswordFiles(createTopology(), ["application"], readable)).toThrow(
    /users other than its owner/,
  );
});

it("writes the new password to the user's own password file", () => {
  const [userFile, newPasswordFile] = [join(stateDir, "own"), join(stateDir, "given")];
  writeFileSync(userFile, "first\n", { mode: 0o600 });
  writeFileSync(newPasswordFile, "second\n", { mode: 0o600 });
  const topology = createTopology({ from: "file", path: userFile });
  createNextPasswordFiles(topology, ["application"], newPasswordFile);
  startRotation();
  promoteNextPasswordFiles(topology, ["application"]);
  expect(readFileSync(userFile, "utf8")).toBe("second\n");
  expect(readRotationPasswords(topology)).toEqual({ application: "first" });
});

it("gives a long-running process the new passwords, even if a file is deleted after the rotation", () => {
  const topology = createTopology();
  ensurePasswords(topology);
  const followed = createReloadingSecrets(topology);
  const old = followed.passwords?.operator;
  createNextPasswordFiles(topology, ["operator"], null);
  startRotation();
  expect(followed.alternatePasswords.operator).toBeTruthy();
  promoteNextPasswordFiles(topology, ["operator"]);
  deletePreviousPasswordFiles(topology, ["operator"]);
  rmSync(join(stateDir, "rotation.json"));
  const fresh = readSecrets(topology).passwords?.operator;
  expect(fresh).not.toBe(old);
  expect([followed.passwords?.operator, followed.alternatePasswords]).toEqual([fresh, {}]);
  rmSync(join(stateDir, "secrets", "backup"));
  expect(followed.passwords?.operator).toBe(fresh);
});

it("refuses to rotate a supplied password file on plain hosts, but rotates the internal passwords", () => {
  const { hosts } = parseTestTopology("hosts: [a, b, c]\n").topology;
  const topology = { ...createTopology({ from: "file", path: join(stateDir, "supplied") }), hosts };
  expect(() => createNextPasswordFiles(topology, ["application"], null)).toThrow("read-only copies");
  createNextPasswordFiles(topology, ["operator"], null);
  expect(existsSync(join(stateDir, "secrets", "operator.next"))).toBe(true);
});
