import { existsSync } from "node:fs";
import { basename, dirname, isAbsolute } from "node:path";
import { UsageError } from "../base/errors.ts";
import { findPathProblem, VARIABLE_PATTERN } from "../base/path-spelling.ts";
import type { Advice } from "../base/remedy.ts";
import { isRestorePath } from "../features/restore/restore-source.ts";
import type { Invocation } from "../terminal/command.ts";

/**
 * Refuses a path that is a URL, or that has a `~` or a variable because no shell expanded it, as in `--out=~/x`.
 * @throws {UsageError}
 */
export function assertPathArgumentsLiteral(
  command: string,
  { args, options }: Pick<Invocation, "args" | "options">,
): void {
  const { file, out, report, identity, fromFile, into, store, webhookFile, target } = options;
  const paths = Object.entries({
    "--file": file,
    "--out": out,
    "--report": report,
    "--identity": identity,
    "--from-file": fromFile,
    "--into": into,
    "--webhook-file": webhookFile,
    "--credentials-file": options.credentialsFile,
    "--heartbeat-file": options.heartbeatFile,
    "--ca": options.ca,
    "--export": options.export,
    "--store": store?.includes("://") === true ? undefined : store,
    // An image name can look like a remote location.
    "--target": /^[~$/.]/.test(target ?? "") ? target : undefined,
    "the source": command === "restore" ? args.find(isRestorePath) : undefined,
  });
  for (const [name, path] of paths) {
    // Vedette passes absolute paths to its own processes, and a real directory may have a `$` in its name.
    if (path === undefined || (isAbsolute(path) && hasOnlyRealNames(path))) continue;
    const problem = findPathProblem(path, { home: process.env["HOME"], urlHint: URL_HINTS[name] });
    if (problem !== null)
      throw new UsageError(`${name} ${problem.message}; nothing was changed`, { next: problem.hint });
  }
}

const URL_HINTS: Record<string, Advice> = {
  "--store": "give a directory, or a bucket as s3://BUCKET/FOLDER",
  "the source": "download the file first, or pass a backup ID with --store s3://BUCKET/FOLDER",
};

/** Returns true if every part of an absolute path that looks like a variable is the name of something that exists. */
function hasOnlyRealNames(path: string): boolean {
  return (
    !VARIABLE_PATTERN.test(path) ||
    existsSync(path) ||
    (!VARIABLE_PATTERN.test(basename(path)) && hasOnlyRealNames(dirname(path)))
  );
}
