import { COMMANDS } from "./commands.ts";

const COMMAND_NAMES = [...new Set(COMMANDS.map(({ usage }) => usage.split(" ")[0] ?? ""))].join("|");
/** Not where it tells who did something: `by vedette up`. */
const SUGGESTED_COMMAND = new RegExp(
  String.raw`(?<!by |npx |[\w./-])vedette(?=\s+(?:${COMMAND_NAMES})(?![\w-]))`,
  "g",
);

/** Whether `make` runs this command. */
export function isStartedByMake(): boolean {
  return process.env["VEDETTE_VIA"] === "make";
}

/** In a checkout `vedette` is on no PATH, but `npx` finds it: what a message has somebody type must work there, too. */
export function prefixCommandsWithNpx(text: string): string {
  return text.replace(SUGGESTED_COMMAND, "npx vedette");
}
