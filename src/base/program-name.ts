import { renderAdvice, type Advice } from "./remedy.ts";
import { shellQuote } from "./shell-quote.ts";

/**
 * Returns the word that starts Vedette in the user's shell, for suggested commands: `vedette`, or the path of a
 * checkout's launcher, such as `./vedette`. The path is quoted if the shell needs that.
 */
export function getProgramName(): string {
  const name = process.env["VEDETTE_PROGRAM"] || "vedette";
  return /^[\w./-]+$/.test(name) ? name : shellQuote(name);
}

/** Renders advice for the user of this process, with each command in backticks. */
export function formatAdvice(advice: Advice): string {
  return renderAdvice(advice, getProgramName());
}
