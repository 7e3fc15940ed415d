import { userInfo } from "node:os";
import { behalfIn } from "../runtimes/history.ts";

/** The user giving this command: the console's user, else the terminal's owner. A user id that no account stands for (containers) makes userInfo throw. */
export function whoAmI(): string {
  const { who } = behalfIn(process.env);
  if (who !== null) return who;
  try {
    return userInfo().username;
  } catch {
    return `user ${process.getuid?.() ?? "unknown"}`;
  }
}
