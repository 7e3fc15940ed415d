import { existsSync, renameSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { UsageError } from "../../errors.ts";
import type { Topology } from "../../topology/model.ts";
import { describeSource, secretFile } from "../../topology/security.ts";
import { USERS, type Passwords, type User } from "../../topology/users.ts";
import { readText, replaceFile } from "./files.ts";
import { statePaths } from "./paths.ts";
import { newPassword, passwordFrom } from "./password.ts";

/** Where the password of one of Vedette's own users is kept. */
export function ownFile({ stateDir }: Topology, user: User): string {
  return join(stateDir, "secrets", user);
}

/** The file that holds the password of a user. @throws UsageError when somebody else keeps it */
export function passwordFile(topology: Topology, user: User): string {
  if (user !== "application") return ownFile(topology, user);
  const { password } = topology.security;
  const file = secretFile(password);
  if (file !== null) return file;
  throw new UsageError(
    `rotating the password of ${topology.name}: it is kept in ${describeSource(password)}`,
    {
      next: "Vedette cannot change it there: use security.passwordFile, or change it and `vedette restart --all-at-once`",
    },
  );
}

function beside(topology: Topology, user: User, which: "next" | "previous"): string {
  return `${ownFile(topology, user)}.${which}`;
}

const bare = (text: string) => text.replace(/\r?\n$/, "");

/** Makes the passwords that are to come; those that are there already stay. `given` is the file of the application's. */
export function makeNext(topology: Topology, users: readonly User[], given: string | null): void {
  for (const user of users) passwordFile(topology, user); // all can be changed, or none is
  const text = given === null ? null : passwordFrom(given, `reading the new password from ${given}`);
  for (const user of users) {
    const file = beside(topology, user, "next");
    if (!existsSync(file)) replaceFile(file, `${text ?? newPassword()}\n`);
  }
}

/** The new ones take the place of the old ones, which are kept beside them. May be repeated after a crash. */
export function adoptNext(topology: Topology, users: readonly User[]): void {
  for (const user of users) {
    const [next, current] = [beside(topology, user, "next"), passwordFile(topology, user)];
    const text = readText(next);
    if (text === null) continue; // done already
    const old = readText(current);
    if (old !== null && bare(old) !== bare(text)) replaceFile(beside(topology, user, "previous"), old);
    if (user === "application") {
      // Perhaps in another file system, and the user's own file.
      if (old !== text) replaceFile(current, text);
      rmSync(next);
    } else renameSync(next, current);
  }
}

export function forgetPrevious(topology: Topology, users: readonly User[]): void {
  for (const user of users) rmSync(beside(topology, user, "previous"), { force: true });
}

/**
 * The names and contents of the files that `adoptNext` is about to leave in the directory of secrets: for a place that writes them there anew at
 * each start. Without their line ends: Kubernetes hands a Secret to applications byte for byte.
 */
export function adoptedFiles(topology: Topology, users: readonly User[]): Record<string, string> {
  const files = users.flatMap((user) => {
    const current = passwordFile(topology, user);
    const [next, old] = [readText(beside(topology, user, "next")), readText(current)];
    if (next === null || old === null || bare(next) === bare(old)) return [];
    return [
      [basename(current), bare(next)],
      [basename(beside(topology, user, "previous")), bare(old)],
    ];
  });
  return Object.fromEntries(files) as Record<string, string>;
}

/** The other passwords that let users in while a rotation is under way; those left by one that never began let nobody in. */
export function readAlso(topology: Topology): Partial<Passwords> {
  const underWay = existsSync(statePaths(topology).rotation);
  if (topology.security.auth === "off" || !underWay) return {};
  const found = USERS.flatMap((user) => {
    const text = readText(beside(topology, user, "next")) ?? readText(beside(topology, user, "previous"));
    return text === null ? [] : [[user, text.trim()] as const];
  });
  return Object.fromEntries(found);
}
