import { confirm, isCancel, select, text } from "@clack/prompts";
import { leaving } from "./print/colours.ts";

/** Questions to a person, on stderr so that results can be piped. Loaded only when one is asked. */

/** False when the person says no or cancels. */
export async function askYes(question: string): Promise<boolean> {
  const answer = await confirm({ message: leaving(question), initialValue: false, output: process.stderr });
  return !isCancel(answer) && answer;
}

/** The typed answer, or null when the person cancels. */
export async function askWord(question: string): Promise<string | null> {
  const answer = await text({ message: leaving(question), output: process.stderr });
  return isCancel(answer) ? null : answer;
}

/** One of some words, or null when the person cancels. */
export async function askWhich(question: string, words: readonly string[]): Promise<string | null> {
  const options = words.map((value) => ({ value }));
  const answer = await select({ message: leaving(question), options, output: process.stderr });
  return isCancel(answer) ? null : answer;
}
