import { existsSync, renameSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { UsageError } from "../../../base/errors.ts";
import { advise, setting, vedette } from "../../../base/remedy.ts";
import type { Topology } from "../../../config/topology.ts";
import { describeSecretSource, getSecretFilePath } from "../../../config/settings/security-settings.ts";
import { ACL_USERS, type UserPasswords, type AclUser } from "../../../config/acl-users.ts";
import { readText, replaceFile } from "../../../state/state-files.ts";
import { getStatePaths } from "../../../state/state-paths.ts";
import { generatePassword, readPasswordFile } from "./password-source.ts";

/** Returns the path of the password file that Vedette manages for one of its ACL users. */
export function getManagedPasswordFile({ stateDir }: Topology, user: AclUser): string {
  return join(stateDir, "secrets", user);
}

/**
 * Returns the path of the file that holds a user's current password.
 * @throws {UsageError} if the password comes from a command or an environment variable
 */
export function requirePasswordFile(topology: Topology, user: AclUser): string {
  if (user !== "application") return getManagedPasswordFile(topology, user);
  const { password } = topology.security;
  if (topology.hosts.length > 0 && password?.from === "file")
    throw new UsageError(
      `rotating the password of ${topology.name}: the hosts have read-only copies of security.passwordFile, which Vedette cannot change`,
      {
        next: advise`change that file on the workstation and run ${vedette`restart --all-at-once`}, which causes downtime`,
      },
    );
  const file = getSecretFilePath(password);
  if (file !== null) return file;
  throw new UsageError(
    `rotating the password of ${topology.name}: the password comes from ${describeSecretSource(password)}, which Vedette cannot change`,
    {
      next: advise`use ${setting("security.passwordFile")} instead, or change the password at its source and run ${vedette`restart --all-at-once`}`,
    },
  );
}

/** Returns the path of the file that holds a user's next or previous password during a rotation. */
export function getRotationFile(topology: Topology, user: AclUser, which: "next" | "previous"): string {
  return `${getManagedPasswordFile(topology, user)}.${which}`;
}

/** Removes one trailing newline, which is not part of a password. */
export function stripNewline(text: string): string {
  return text.replace(/\r?\n$/, "");
}

/**
 * Creates the next password of each user, unless it already exists.
 * @param newPasswordFile a file with the new application password; null to generate one
 */
export function createNextPasswordFiles(
  topology: Topology,
  users: readonly AclUser[],
  newPasswordFile: string | null,
): void {
  for (const user of users) requirePasswordFile(topology, user); // throws before any write if a password cannot be rotated
  const text =
    newPasswordFile === null
      ? null
      : readPasswordFile(newPasswordFile, `reading the new password from ${newPasswordFile}`);
  for (const user of users) {
    const file = getRotationFile(topology, user, "next");
    if (!existsSync(file)) replaceFile(file, `${text ?? generatePassword()}\n`);
  }
}

/**
 * Makes each user's next password current and keeps the old one in a `.previous` file. Safe to repeat after a
 * crash.
 */
export function promoteNextPasswordFiles(topology: Topology, users: readonly AclUser[]): void {
  for (const user of users) {
    const [next, current] = [getRotationFile(topology, user, "next"), requirePasswordFile(topology, user)];
    const text = readText(next);
    if (text === null) continue; // already promoted
    const old = readText(current);
    if (old !== null && stripNewline(old) !== stripNewline(text))
      replaceFile(getRotationFile(topology, user, "previous"), old);
    if (user === "application") {
      // Copy instead of renaming: the target may be the user's own file, on another file system.
      if (old !== text) replaceFile(current, text);
      rmSync(next);
    } else renameSync(next, current);
  }
}

/** Deletes the previous passwords of the given users at the end of a rotation. */
export function deletePreviousPasswordFiles(topology: Topology, users: readonly AclUser[]): void {
  for (const user of users) rmSync(getRotationFile(topology, user, "previous"), { force: true });
}

/**
 * Returns the names and contents of the files that `promoteNextPasswordFiles` will write, for runtimes that
 * recreate the secrets directory at every start.
 *
 * Strips trailing newlines, because Kubernetes passes a Secret to applications byte for byte.
 */
export function previewPromotedPasswordFiles(
  topology: Topology,
  users: readonly AclUser[],
): Record<string, string> {
  const files = users.flatMap((user) => {
    const current = requirePasswordFile(topology, user);
    const [next, old] = [readText(getRotationFile(topology, user, "next")), readText(current)];
    if (next === null || old === null || stripNewline(next) === stripNewline(old)) return [];
    return [
      [basename(current), stripNewline(next)],
      [basename(getRotationFile(topology, user, "previous")), stripNewline(old)],
    ];
  });
  return Object.fromEntries(files) as Record<string, string>;
}

/**
 * Returns the additional (next or previous) passwords that are accepted during a rotation. Ignores files left
 * by a rotation that never started.
 */
export function readRotationPasswords(topology: Topology): Partial<UserPasswords> {
  return existsSync(getStatePaths(topology).rotation) ? readRotationPasswordFiles(topology) : {};
}

/** Returns the next or previous passwords in the state directory, whether or not it records a rotation. */
export function readRotationPasswordFiles(topology: Topology): Partial<UserPasswords> {
  if (topology.security.auth === "off") return {};
  const entries = ACL_USERS.flatMap((user) => {
    const text =
      readText(getRotationFile(topology, user, "next")) ??
      readText(getRotationFile(topology, user, "previous"));
    return text === null ? [] : [[user, text.trim()] as const];
  });
  return Object.fromEntries(entries);
}
