import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { canLeaveDirectory } from "../../base/paths.ts";

/** The methods that receive the content of files, which may be any text. They validate their paths themselves. */
const CONTENT_METHODS = ["state.write", "backups.replace", "config.markApplied"];

/**
 * Refuses a call from a peer if any text in its arguments could lead out of a directory. Node IDs, file names, tasks
 * and time stamps all become parts of paths, so the rule covers every method unless it is listed as an exception.
 *
 * @param method `PART.METHOD`
 * @throws {VedetteError}
 */
export function assertSafeArguments(method: string, args: unknown): void {
  if (CONTENT_METHODS.includes(method)) return;
  // A lock's name only describes its holder, as in `restore ../dump.rdb`.
  const unsafe = listTexts(args, method === "locks.acquire" ? "name" : null).find(canLeaveDirectory);
  if (unsafe !== undefined) throw createUnsafeNameError(`calling ${method}`, unsafe);
}

/** Creates the error for a path or name that a peer must not use. */
export function createUnsafeNameError(action: string, name: unknown): VedetteError {
  return new VedetteError(`${action}: a peer sent the invalid name ${JSON.stringify(name)}`, {
    next: advise`run ${vedette`up`} from a workstation, so that all hosts have the same version of Vedette; if they do, a host may be compromised`,
  });
}

/** Lists the strings and keys in a JSON value. */
function listTexts(value: unknown, ignoredKey: string | null): string[] {
  if (typeof value === "string") return [value];
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, each]) =>
    key === ignoredKey ? [] : [key, ...listTexts(each, ignoredKey)],
  );
}
