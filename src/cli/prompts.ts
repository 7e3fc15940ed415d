import { confirm, isCancel, select, text } from "@clack/prompts";
import { sanitizeOutput } from "./print/colours.ts";

/** Questions to a person, on stderr so that results can be piped. Loaded only when one is asked. */

/** False when the person says no or cancels. */
export async function promptYesNo(question: string): Promise<boolean> {
  const answer = await confirm({
    message: sanitizeOutput(question),
    initialValue: false,
    output: process.stderr,
  });
  return !isCancel(answer) && answer;
}

/** The typed answer, or null when the person cancels. */
export async function promptText(question: string): Promise<string | null> {
  const answer = await text({ message: sanitizeOutput(question), output: process.stderr });
  return isCancel(answer) ? null : answer;
}

/** One of some words, or null when the person cancels. */
export async function promptChoice(question: string, choices: readonly string[]): Promise<string | null> {
  const options = choices.map((value) => ({ value }));
  const answer = await select({ message: sanitizeOutput(question), options, output: process.stderr });
  return isCancel(answer) ? null : answer;
}
