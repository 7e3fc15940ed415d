import { renderAdvice, type Advice } from "./remedy.ts";
import { shellQuote } from "./shell-quote.ts";

/** The environment variable with the words that start Vedette in the user's shell, separated by tabs. */
export const PROGRAM_VARIABLE = "VEDETTE_PROGRAM";

/** Returns the words that start Vedette in the user's shell: `vedette`, `./vedette`, `sudo vedette-NAME` or `kubectl vedette`. */
export function listProgramWords(): string[] {
  return (process.env[PROGRAM_VARIABLE] || "vedette").split("\t");
}

/** Sets the program name of the commands that this process and its children suggest. */
export function setProgramWords(words: readonly string[]): void {
  process.env[PROGRAM_VARIABLE] = words.join("\t");
}

/** Returns the start of a suggested command, such as `./vedette`, quoted if the shell needs that. */
export function getProgramName(): string {
  return listProgramWords()
    .map((word) => (/^[\w./-]+$/.test(word) ? word : shellQuote(word)))
    .join(" ");
}

let adaptAdvice: ((advice: Advice) => Advice) | null = null;

/** Sets how `formatAdvice` adapts advice to the cluster of this process. With null, it adapts nothing. */
export function setAdviceAdapter(adapter: typeof adaptAdvice): void {
  adaptAdvice = adapter;
}

/** Renders advice for the user and the cluster of this process, with each command in backticks. */
export function formatAdvice(advice: Advice): string {
  return renderAdvice(adaptAdvice?.(advice) ?? advice, getProgramName());
}
