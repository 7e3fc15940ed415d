import { confirm, isCancel, password, select, text } from "@clack/prompts";
import { PassThrough, type Readable, type Writable } from "node:stream";
import { tryOrNull, VedetteError } from "../base/errors.ts";
import { formatDuration } from "../base/units.ts";
import { sanitizeOutput } from "./colors.ts";
import { getPromptInput } from "./relayed-process.ts";

/**
 * Interactive prompts. They write to stderr so that results can be piped. This module is imported only when a
 * prompt is needed.
 */

/** How long a confirmation waits, in ms. The command may hold a lock or a temporary server, and its plan gets outdated. */
const CONFIRMATION_TIMEOUT_MS = 10 * 60_000;

const END_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
const END_EVENTS = ["end", "close", "error"] as const;
const CTRL_D = "\u0004";

interface PromptStreams {
  input: Readable;
  output: Writable;
  signal: AbortSignal;
}

/**
 * Shows a prompt and waits for its answer. Commands handle signals to clean up, so nothing else would end this wait.
 *
 * @throws {VedetteError} on a signal, at the end of the input, or after `timeoutMs`
 */
export async function waitForAnswer<T>(
  show: (streams: PromptStreams) => Promise<T>,
  timeoutMs: number | null = null,
  input: Readable & { isTTY?: boolean; setRawMode?: (isOn: boolean) => unknown } = getPromptInput(),
): Promise<T> {
  const controller = new AbortController();
  const onSignal = (name: string): void => controller.abort(`received ${name}`);
  const onEnd = (): void => controller.abort("the input has ended");
  // In raw mode, the terminal passes Ctrl-D on as a key.
  const onKey = (key: unknown): void => (key === CTRL_D ? onEnd() : undefined);
  const timer =
    timeoutMs === null
      ? undefined
      : setTimeout(() => controller.abort(`none came within ${formatDuration(timeoutMs)}`), timeoutMs);
  for (const name of END_SIGNALS) process.on(name, onSignal);
  for (const name of END_EVENTS) input.on(name, onEnd);
  // The prompt reads a copy, because readline would crash the process on an error of a lost terminal.
  const setRawMode = (isOn: boolean): unknown => tryOrNull(() => input.setRawMode?.(isOn));
  const keys = Object.assign(new PassThrough(), { isTTY: input.isTTY, setRawMode }).on("keypress", onKey);
  input.pipe(keys, { end: false });
  try {
    if (!input.readable) onEnd();
    const answer = await show({ input: keys, output: process.stderr, signal: controller.signal });
    if (!controller.signal.aborted) return answer;
    throw new VedetteError(`waiting for an answer: ${String(controller.signal.reason)}`, {
      code: "INTERRUPTED",
      next: "run the command again",
    });
  } finally {
    clearTimeout(timer);
    for (const name of END_SIGNALS) process.off(name, onSignal);
    for (const name of END_EVENTS) input.off(name, onEnd);
    input.unpipe(keys).pause();
  }
}

/** Prompts for yes or no. Returns false if the user declines or cancels. */
export async function promptYesNo(question: string): Promise<boolean> {
  const answer = await waitForAnswer(
    (streams) => confirm({ message: sanitizeOutput(question), initialValue: false, ...streams }),
    CONFIRMATION_TIMEOUT_MS,
  );
  return !isCancel(answer) && answer;
}

/** Prompts for a line of text. Returns null if the user cancels. */
export async function promptText(question: string): Promise<string | null> {
  const answer = await waitForAnswer(
    (streams) => text({ message: sanitizeOutput(question), ...streams }),
    CONFIRMATION_TIMEOUT_MS,
  );
  return isCancel(answer) ? null : answer;
}

/**
 * Prompts for the value of a setting, which may be empty only if it is optional. Returns it trimmed, or null if the user
 * cancels.
 */
export async function promptSetting(
  question: string,
  { isOptional = false, isMasked = false }: { isOptional?: boolean; isMasked?: boolean },
): Promise<string | null> {
  const validate = (value = "") =>
    value.trim() === "" && !isOptional ? "Enter a value, or press Ctrl-C to cancel." : undefined;
  const message = sanitizeOutput(`${question}${isOptional ? " (Enter skips this)" : ""}`);
  const prompt = isMasked ? password : text;
  const answer = await waitForAnswer((streams) => prompt({ message, validate, ...streams }));
  return isCancel(answer) ? null : answer.trim();
}

/** Prompts the user to select one of the choices. Returns null if the user cancels. */
export async function promptChoice(question: string, choices: readonly string[]): Promise<string | null> {
  const options = choices.map((value) => ({ value }));
  const answer = await waitForAnswer((streams) =>
    select({ message: sanitizeOutput(question), options, ...streams }),
  );
  return isCancel(answer) ? null : answer;
}
