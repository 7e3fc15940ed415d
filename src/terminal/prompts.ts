import { confirm, isCancel, select, text } from "@clack/prompts";
import { sanitizeOutput } from "./colors.ts";

/**
 * Interactive prompts. They write to stderr so that results can be piped. This module is imported only when a
 * prompt is needed.
 */

/** Prompts for yes or no. Returns false if the user declines or cancels. */
export async function promptYesNo(question: string): Promise<boolean> {
  const answer = await confirm({
    message: sanitizeOutput(question),
    initialValue: false,
    output: process.stderr,
  });
  return !isCancel(answer) && answer;
}

/** Prompts for a line of text. Returns null if the user cancels. */
export async function promptText(question: string): Promise<string | null> {
  const answer = await text({ message: sanitizeOutput(question), output: process.stderr });
  return isCancel(answer) ? null : answer;
}

/** Prompts the user to select one of the choices. Returns null if the user cancels. */
export async function promptChoice(question: string, choices: readonly string[]): Promise<string | null> {
  const options = choices.map((value) => ({ value }));
  const answer = await select({ message: sanitizeOutput(question), options, output: process.stderr });
  return isCancel(answer) ? null : answer;
}
