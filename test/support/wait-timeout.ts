import { inspect } from "node:util";
import { pollUntil, systemClock, type PollOptions } from "../../src/base/clock.ts";
import { describeError } from "../../src/base/errors.ts";

/** Starts the message of every `WaitTimeoutError`, so that the seeded-defects area can recognize one in Vitest's report. */
export const WAIT_TIMEOUT_PREFIX = "wait timeout: ";

/**
 * Thrown when a test times out waiting for something that a busy host can delay, such as a server start or a
 * failover.
 *
 * Never throw it for a safety violation, such as a lost write, a second master or a leaked secret.
 */
export class WaitTimeoutError extends Error {
  override readonly name = "WaitTimeoutError";

  constructor(message: string) {
    super(WAIT_TIMEOUT_PREFIX + message);
  }
}

export interface WaitOptions extends PollOptions {
  /** Returns the state that the condition examines, for the error message. It is called once, after a timeout. */
  describeState?: () => unknown;
}

/**
 * Polls `condition` until it returns something other than null, undefined or false, and returns that value. In a
 * process test, the timeout stretches while this process waits for a CPU, unless `options.stretches` is false.
 * @param description the text that follows "waiting for" in the error message
 * @throws {WaitTimeoutError} with the description, the condition's last result and `options.describeState`
 */
export async function waitFor<T>(
  description: string,
  condition: () => Promise<T | null | undefined | false>,
  { describeState, ...options }: WaitOptions,
): Promise<T> {
  const { clock = systemClock } = options;
  const startedAt = clock.monotonic();
  let checkCount = 0;
  let lastResult: T | null | undefined | false;
  const check = async () => {
    checkCount += 1;
    return (lastResult = await condition());
  };
  const value = await pollUntil(check, { stretches: true, ...options });
  if (value !== null) return value;
  const elapsedMs = Math.round(clock.monotonic() - startedAt);
  const state = describeState === undefined ? "" : `\nLast state: ${await formatState(describeState)}`;
  throw new WaitTimeoutError(
    `timed out after ${elapsedMs} ms waiting for ${description}; the last of ${checkCount} checks returned ${inspect(lastResult)}${state}`,
  );
}

/** An error in `describeState` must not replace the timeout. */
async function formatState(describeState: () => unknown): Promise<string> {
  try {
    const state = await describeState();
    return typeof state === "string" ? state : inspect(state, { depth: 5 });
  } catch (error) {
    return `unknown (${describeError(error)})`;
  }
}
