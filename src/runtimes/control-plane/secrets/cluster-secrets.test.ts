import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parseTopology } from "../../../config/load-topology.ts";
import { getStatePaths } from "../../../state/state-paths.ts";
import { createReloadingSecrets, ensurePasswords } from "./cluster-secrets.ts";
import { getManagedPasswordFile, requirePasswordFile } from "./password-rotation-files.ts";

/** Loads the secrets of a new cluster with these `security` settings, and then starts a rotation. */
function loadSecretsBeforeRotation(security: string) {
  const dir = mkdtempSync(join(tmpdir(), "vedette-secrets-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const { topology } = parseTopology(`security: ${security}`, join(dir, "vedette.yaml"), "vedette.yaml");
  ensurePasswords(topology);
  const secrets = createReloadingSecrets(topology);
  writeFileSync(getStatePaths(topology).rotation, "{}");
  return { dir, topology, secrets };
}

it("rereads the managed passwords during a rotation without running passwordCommand again", () => {
  const { dir, topology, secrets } = loadSecretsBeforeRotation(
    '{ auth: acl, passwordCommand: "echo run >>runs; echo from-command" }',
  );
  writeFileSync(getManagedPasswordFile(topology, "operator"), "rotated\n");
  expect(secrets.passwords).toMatchObject({ operator: "rotated", application: "from-command" });
  expect(readFileSync(join(dir, "runs"), "utf8")).toBe("run\n");
});

it("rereads the application's password file during a rotation", () => {
  const { topology, secrets } = loadSecretsBeforeRotation("{ auth: acl }");
  writeFileSync(requirePasswordFile(topology, "application"), "rotated\n");
  expect(secrets.passwords?.application).toBe("rotated");
});
