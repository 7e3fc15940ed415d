/**
 * A test waited in vain for something that a busy machine can delay, such as a server start or a failover.
 *
 * This is the only failure that scripts/test.mjs retries. Never throw it for a safety violation, such as a lost write, a second
 * master or a leaked secret.
 */
export class WaitTimeoutError extends Error {
  override readonly name = "WaitTimeoutError";
}
