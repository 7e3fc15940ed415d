import { pollUntil, type PollOptions } from "../../src/base/clock.ts";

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

/**
 * Polls `condition` like `pollUntil`, but throws a `WaitTimeoutError` on timeout.
 * @param description the text that follows "waiting for" in the error message
 */
export async function waitFor<T>(
  description: string,
  condition: () => Promise<T | null | undefined | false>,
  options: PollOptions,
): Promise<T> {
  const value = await pollUntil(condition, options);
  if (value === null)
    throw new WaitTimeoutError(`timed out after ${options.timeoutMs} ms waiting for ${description}`);
  return value;
}
