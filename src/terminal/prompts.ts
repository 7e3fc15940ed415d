import { confirm, isCancel, select, text } from "@clack/prompts";
import { sanitizeOutput } from "./colors.ts";
import { getPromptInput } from "./relayed-process.ts";

/**
 * Interactive prompts. They write to stderr so that results can be piped. This module is imported only when a
 * prompt is needed.
 */

const getStreams = () => ({ input: getPromptInput(), output: process.stderr });

/** Prompts for yes or no. Returns false if the user declines or cancels. */
export async function promptYesNo(question: string): Promise<boolean> {
  const answer = await confirm({
    message: sanitizeOutput(question),
    initialValue: false,
    ...getStreams(),
  });
  return !isCancel(answer) && answer;
}

/** Prompts for a line of text. Returns null if the user cancels. */
export async function promptText(question: string): Promise<string | null> {
  const answer = await text({ message: sanitizeOutput(question), ...getStreams() });
  return isCancel(answer) ? null : answer;
}

/** Prompts for the value of a setting, which must not be empty. Returns it trimmed, or null if the user cancels. */
export async function promptSetting(question: string): Promise<string | null> {
  const validate = (value = "") =>
    value.trim() === "" ? "Enter a value, or press Ctrl-C to cancel." : undefined;
  const answer = await text({ message: sanitizeOutput(question), validate, ...getStreams() });
  return isCancel(answer) ? null : answer.trim();
}

/** Prompts the user to select one of the choices. Returns null if the user cancels. */
export async function promptChoice(question: string, choices: readonly string[]): Promise<string | null> {
  const options = choices.map((value) => ({ value }));
  const answer = await select({ message: sanitizeOutput(question), options, ...getStreams() });
  return isCancel(answer) ? null : answer;
}
