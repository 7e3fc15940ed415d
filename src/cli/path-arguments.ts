import { lstatSync, readlinkSync } from "node:fs";
import { dirname, isAbsolute, resolve } from "node:path";
import { tryOrNull, UsageError } from "../base/errors.ts";
import { advise, shell } from "../base/remedy.ts";
import { SERVER_USER } from "../config/server-user.ts";
import { isRestorePath } from "../features/restore/restore-source.ts";
import type { Invocation } from "../terminal/command.ts";

/** The Linux limit on symbolic links in one path (MAXSYMLINKS). */
const MAX_SYMLINKS = 40;

/** Lists the files and directories that a command line makes a command read or write. */
export function listPathArguments(
  command: string,
  { args, options }: Pick<Invocation, "args" | "options">,
): string[] {
  const { out, report, identity, fromFile, into, store, webhookFile, heartbeatFile } = options;
  return [
    ...(command === "restore" ? args.filter(isRestorePath) : []),
    ...(command === "support-bundle" && out === undefined ? ["."] : []),
    ...[
      out,
      report,
      identity,
      fromFile,
      into,
      webhookFile,
      heartbeatFile,
      options.ca,
      options.export,
      options.credentialsFile,
    ].flatMap((path) => path ?? []),
    ...(store === undefined || store.includes("://") ? [] : [store]),
  ];
}

/**
 * Refuses a path that leads through a file, link or directory of the server user. That user could point it to a secret,
 * which the command would read or overwrite with its own permissions. The units are protected by `InaccessiblePaths`,
 * but a command runs outside them.
 *
 * @throws {UsageError}
 */
export function assertNotServerControlled(path: string, serverUid: number, cwd: string): void {
  // `resolve` removes `..` before it follows a link, and the kernel does so afterward. Commands use both.
  for (const absolute of [resolve(cwd, path), isAbsolute(path) ? path : `${cwd}/${path}`]) {
    const owned = findOwnedComponent(absolute, serverUid, MAX_SYMLINKS);
    if (owned === null) continue;
    throw new UsageError(
      `using ${path}: ${owned} belongs to the user ${SERVER_USER}, which could replace it with a link to a secret; nothing was changed`,
      {
        next: advise`use another directory; to read a file of that user, first copy its content with ${shell`sudo -u ${SERVER_USER} cat ${absolute} >COPY`}`,
      },
    );
  }
}

/** Returns the first part of an absolute path, or of a link's target on the way, that belongs to a user. */
function findOwnedComponent(path: string, uid: number, remainingLinks: number): string | null {
  let prefix = "";
  for (const name of path.split("/").filter(Boolean)) {
    const current = (prefix += `/${name}`);
    const stats = tryOrNull(() => lstatSync(current));
    if (stats === null) return null;
    if (stats.uid === uid) return current;
    if (!stats.isSymbolicLink() || remainingLinks === 0) continue;
    const target = readlinkSync(current);
    const absolute = isAbsolute(target) ? target : `${dirname(current)}/${target}`;
    const owned = findOwnedComponent(absolute, uid, remainingLinks - 1);
    if (owned !== null) return owned;
  }
  return null;
}
