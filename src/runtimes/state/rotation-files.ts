import { existsSync, renameSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { UsageError } from "../../errors.ts";
import type { Topology } from "../../topology/model.ts";
import { describeSecretSource, getSecretFilePath } from "../../topology/security.ts";
import { ACL_USERS, type UserPasswords, type AclUser } from "../../topology/users.ts";
import { readText, replaceFile } from "./files.ts";
import { getStatePaths } from "./paths.ts";
import { generatePassword, readPasswordFile } from "./password.ts";

/** Where the password of one of Vedette's own users is kept. */
export function getManagedPasswordFile({ stateDir }: Topology, user: AclUser): string {
  return join(stateDir, "secrets", user);
}

/** The file that holds the password of a user. @throws UsageError when somebody else keeps it */
export function requirePasswordFile(topology: Topology, user: AclUser): string {
  if (user !== "application") return getManagedPasswordFile(topology, user);
  const { password } = topology.security;
  const file = getSecretFilePath(password);
  if (file !== null) return file;
  throw new UsageError(
    `rotating the password of ${topology.name}: it is kept in ${describeSecretSource(password)}`,
    {
      next: "Vedette cannot change it there: use security.passwordFile, or change it and `vedette restart --all-at-once`",
    },
  );
}

function getRotationFile(topology: Topology, user: AclUser, which: "next" | "previous"): string {
  return `${getManagedPasswordFile(topology, user)}.${which}`;
}

const stripNewline = (text: string) => text.replace(/\r?\n$/, "");

/** Makes the passwords that are to come; those that are there already stay. `given` is the file of the application's. */
export function createNextPasswordFiles(
  topology: Topology,
  users: readonly AclUser[],
  newPasswordFile: string | null,
): void {
  for (const user of users) requirePasswordFile(topology, user); // all can be changed, or none is
  const text =
    newPasswordFile === null
      ? null
      : readPasswordFile(newPasswordFile, `reading the new password from ${newPasswordFile}`);
  for (const user of users) {
    const file = getRotationFile(topology, user, "next");
    if (!existsSync(file)) replaceFile(file, `${text ?? generatePassword()}\n`);
  }
}

/** The new ones take the place of the old ones, which are kept beside them. May be repeated after a crash. */
export function promoteNextPasswordFiles(topology: Topology, users: readonly AclUser[]): void {
  for (const user of users) {
    const [next, current] = [getRotationFile(topology, user, "next"), requirePasswordFile(topology, user)];
    const text = readText(next);
    if (text === null) continue; // done already
    const old = readText(current);
    if (old !== null && stripNewline(old) !== stripNewline(text))
      replaceFile(getRotationFile(topology, user, "previous"), old);
    if (user === "application") {
      // Perhaps in another file system, and the user's own file.
      if (old !== text) replaceFile(current, text);
      rmSync(next);
    } else renameSync(next, current);
  }
}

export function deletePreviousPasswordFiles(topology: Topology, users: readonly AclUser[]): void {
  for (const user of users) rmSync(getRotationFile(topology, user, "previous"), { force: true });
}

/**
 * The names and contents of the files that `adoptNext` is about to leave in the directory of secrets: for a place that writes them there anew at
 * each start. Without their line ends: Kubernetes hands a Secret to applications byte for byte.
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

/** The other passwords that let users in while a rotation is under way; those left by one that never began let nobody in. */
export function readRotationPasswords(topology: Topology): Partial<UserPasswords> {
  const isRotating = existsSync(getStatePaths(topology).rotation);
  if (topology.security.auth === "off" || !isRotating) return {};
  const entries = ACL_USERS.flatMap((user) => {
    const text =
      readText(getRotationFile(topology, user, "next")) ??
      readText(getRotationFile(topology, user, "previous"));
    return text === null ? [] : [[user, text.trim()] as const];
  });
  return Object.fromEntries(entries);
}
