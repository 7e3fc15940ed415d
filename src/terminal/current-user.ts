import { userInfo } from "node:os";
import { readAttribution } from "../state/history-file.ts";

/**
 * Returns the name of the user who issued this command: the console user, otherwise the operating system
 * user. Falls back to the uid if it has no account, which is common in containers and makes `userInfo` throw.
 */
export function getCurrentUser(): string {
  const { user: consoleUser } = readAttribution(process.env);
  if (consoleUser !== null) return consoleUser;
  try {
    return userInfo().username;
  } catch {
    return `user ${process.getuid?.() ?? "unknown"}`;
  }
}
