import { COMMANDS } from "./commands.ts";

const COMMAND_NAMES = [...new Set(COMMANDS.map(({ usage }) => usage.split(" ")[0] ?? ""))].join("|");
/** Matches `vedette` in a suggested command, but not in an attribution such as `by vedette up`. */
const SUGGESTED_COMMAND = new RegExp(
  String.raw`(?<!by |npx |[\w./-])vedette(?=\s+(?:${COMMAND_NAMES})(?![\w-]))`,
  "g",
);

/**
 * Prefixes the suggested commands in a message with `npx`, because in a source checkout `vedette` is not on
 * PATH.
 */
export function prefixCommandsWithNpx(text: string): string {
  return text.replace(SUGGESTED_COMMAND, "npx vedette");
}
