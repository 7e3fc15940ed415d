import { pollUntil, type PollOptions } from "../../src/clock.ts";

/**
 * A test waited in vain for something that a busy machine can delay, such as a server start or a failover.
 *
 * This is the only failure that scripts/test.mjs retries. Never throw it for a safety violation, such as a lost write, a second
 * master or a leaked secret.
 */
export class WaitTimeoutError extends Error {
  override readonly name = "WaitTimeoutError";
}

/** Like `until`, but throws a `WaitTimeoutError` at the deadline. `what` completes "waiting for". */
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
