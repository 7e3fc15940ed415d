import { hasPrivateKey } from "./private-keys.ts";
import type { Advice } from "./remedy.ts";

/**
 * Finds paths that would silently mean a local name such as `~` or `s3:`. Vedette expands nothing, because the
 * supervisor, a host and a pod each have another user and environment than the command that the user typed.
 */

const URL_PREFIX = /^[a-z][\w+.@-]*:\//i;
const WINDOWS_PREFIX = /^(?:[a-z]:[\\/]|\\\\|\.\.?\\)/i;
const HOME_PREFIX = /^(?:~|\$HOME|\$\{HOME\})(?=\/|$)/;
/** Matches `${x}`, `$(x)`, `$X`, `/$x` and `%XY%`, but not the `$` inside a name such as `c$` or `a$b`. */
export const VARIABLE_PATTERN = /\$[{(A-Z_]|(?:^|\/)\$[a-z]|%[A-Z][A-Z_]{2,}%/;

export interface PathProblem {
  /** Continues a sentence that starts with the key or option. Omits the path, which may be a misplaced secret. */
  message: string;
  hint: Advice;
}

export interface PathContext {
  /** The home directory for the suggested spelling, if it is known. */
  home?: string | undefined;
  /** What to do instead of giving a URL, if there is a place for one. */
  urlHint?: Advice | undefined;
}

/** Returns why a path does not mean what it seems to, or null if it does. */
export function findPathProblem(
  text: string,
  { home = "/home/USER", urlHint }: PathContext = {},
): PathProblem | null {
  if (hasPrivateKey(text))
    return {
      message: "is a secret key, not a path",
      hint: "save the key in a file, and give that file's path",
    };
  if (WINDOWS_PREFIX.test(text))
    return { message: "is a Windows path", hint: "write it with /, such as /mnt/c/redis in WSL" };
  if (URL_PREFIX.test(text)) {
    const hint = /^file:/i.test(text)
      ? "remove file://"
      : (urlHint ?? "give the path of a file or directory");
    return { message: "is a URL or a remote location, not a path", hint };
  }
  const rest = text.replace(HOME_PREFIX, "");
  const isOnlyHome = rest !== text && !VARIABLE_PATTERN.test(rest);
  const hint = `write the absolute path${isOnlyHome ? `, such as ${home}${rest}` : ""}`;
  if (text.startsWith("~")) return { message: "starts with ~, which Vedette does not expand", hint };
  return VARIABLE_PATTERN.test(text)
    ? { message: "contains a variable, which Vedette does not expand", hint }
    : null;
}
