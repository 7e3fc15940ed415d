import { rmSync } from "node:fs";
import { join } from "node:path";
import { UsageError } from "../../base/errors.ts";
import { advise, shell } from "../../base/remedy.ts";
import { TopologyError, type ConfigProblem } from "../../config/config-problems.ts";
import { ADDITIONAL_PASSWORDS_DIR } from "../../config/settings/security-settings.ts";
import type { Topology } from "../../config/topology.ts";
import { POD_SECRETS_DIR } from "../../render/kubernetes/pod-paths.ts";
import { createPrivateDir, readText, replaceFile, replaceFileIfChanged } from "../../state/state-files.ts";
import { toPasswordProblem } from "../control-plane/secrets/additional-passwords.ts";
import { stripNewline } from "../control-plane/secrets/password-rotation-files.ts";
import { validatePassword } from "../../base/password-rules.ts";
import type { KubectlOperation } from "./kubectl.ts";
import { readSecretData } from "./kubernetes-secrets.ts";

// Each user of `security.users` has a Secret of its own, so that its application needs no access to other passwords.

/**
 * Checks that the Secret of each additional user has a usable password. Changes nothing.
 * @throws {TopologyError} with one problem for each Secret that is missing or unusable
 */
export async function assertAdditionalUserSecretsUsable(
  operation: Pick<KubectlOperation, "topology" | "find">,
): Promise<void> {
  const { topology } = operation;
  const problems: ConfigProblem[] = [];
  for (const user of topology.security.users) {
    if (user.secret === null) continue;
    const data = await readSecretData(operation, user.secret);
    try {
      validateSecretPassword(user.secret, data?.["password"] ?? null);
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      problems.push(toPasswordProblem(topology, user, error));
    }
  }
  if (problems.length > 0) throw new TopologyError(problems);
}

/**
 * Replaces the additional users' passwords in a pod's state directory with the mounted ones. A user without a mounted
 * password gets none, and cannot authenticate.
 * @throws {UsageError} if a password is unusable
 */
export function copyMountedAdditionalPasswords(
  { security, stateDir }: Topology,
  mountDir = POD_SECRETS_DIR,
): void {
  const dir = join(stateDir, "secrets", ADDITIONAL_PASSWORDS_DIR);
  // The supervisor's volume outlives its pod, and must not keep the password of a removed user.
  rmSync(dir, { recursive: true, force: true });
  for (const { name, secret } of security.users) {
    if (secret === null) continue;
    const text = readText(join(mountDir, ADDITIONAL_PASSWORDS_DIR, name));
    // A pod that restarts before a rollout replaces it has the new configuration, but not the new user's Secret.
    if (text === null) continue;
    createPrivateDir(dir);
    replaceFile(join(dir, name), validateSecretPassword(secret, text));
  }
}

/**
 * Reads the additional users' mounted passwords, which Kubernetes keeps current, and updates their copies in the state directory.
 * A command in this pod would otherwise give a node a password that its Secret no longer has.
 *
 * @returns each user whose Secret is mounted; `password` is null if it is unusable
 */
export function refreshAdditionalPasswords(
  { security, stateDir }: Topology,
  mountDir: string,
): { user: string; secret: string; password: string | null }[] {
  const dir = join(stateDir, "secrets", ADDITIONAL_PASSWORDS_DIR);
  return security.users.flatMap(({ name: user, secret }) => {
    const text = readText(join(mountDir, ADDITIONAL_PASSWORDS_DIR, user));
    if (secret === null || text === null) return [];
    let password: string | null = null;
    try {
      password = validateSecretPassword(secret, text);
      createPrivateDir(dir);
      replaceFileIfChanged(join(dir, user), password);
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
    }
    return [{ user, secret, password }];
  });
}

function validateSecretPassword(secret: string, text: string | null): string {
  const action = `reading the key password of the Secret ${secret}`;
  if (text !== null) return validatePassword(stripNewline(text), action);
  throw new UsageError(`${action}: the Secret or its key does not exist`, {
    next: advise`create it in the cluster's namespace: ${shell`kubectl create secret generic ${secret} --from-file=password=FILE`}`,
  });
}
