import { isValidAgeKey } from "./age-keys.ts";
import { readUserText } from "./user-files.ts";
import { UserTextError } from "./user-text.ts";

/**
 * Reads the identities in a file that `age-keygen` has written, and ignores its other lines.
 * @throws {UserTextError} if an identity is invalid, and the errors of `readUserText`
 */
export function readIdentityFile(file: string): string[] {
  const lines = readUserText(file)
    .split("\n")
    .map((line) => line.trim());
  const isIdentity = (line: string): boolean => line.startsWith("AGE-SECRET-KEY-");
  const invalid = lines.findIndex((line) => isIdentity(line) && !isValidAgeKey(line));
  if (invalid !== -1)
    throw new UserTextError(`the identity on line ${invalid + 1} is truncated or mistyped`, {
      next: "copy the whole key again",
    });
  return lines.filter(isIdentity);
}
