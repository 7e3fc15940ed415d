import { userInfo } from "node:os";
import { readAttribution } from "../runtimes/history.ts";

/** The user giving this command: the console's user, else the terminal's owner. A user id that no account stands for (containers) makes userInfo throw. */
export function getCurrentUser(): string {
  const { user: consoleUser } = readAttribution(process.env);
  if (consoleUser !== null) return consoleUser;
  try {
    return userInfo().username;
  } catch {
    return `user ${process.getuid?.() ?? "unknown"}`;
  }
}
