/**
 * Errors as people meet them: what we were doing, to whom, why it failed, and what to do next.
 *
 * `VedetteError` is an expected failure of the world (exit code 1), `UsageError` a wrong command line or
 * configuration (exit code 2). Anything else that reaches the top is a bug and is reported as one.
 */
export class VedetteError extends Error {
  override readonly name: string = "VedetteError";
  /** The user's next step: one sentence, usually with the command to type. */
  readonly next: string | null;

  constructor(message: string, options: { cause?: unknown; next?: string | null | undefined } = {}) {
    super(message, options.cause === undefined ? {} : { cause: options.cause });
    this.next = options.next ?? null;
  }

  get exitCode(): 1 | 2 {
    return 1;
  }
}

/** The refusal of an operation that has changed nothing yet. */
export function createRefusalError(message: string, next: string): VedetteError {
  return new VedetteError(`${message}; nothing was touched`, { next });
}

/** Wrong usage or configuration; nothing was touched. */
export class UsageError extends VedetteError {
  override readonly name = "UsageError";

  override get exitCode(): 1 | 2 {
    return 2;
  }
}

/** Text of others as a part of one line of ours: what follows a line end would look as if we had said it. */
export function toSingleLine(text: string): string {
  return text.replaceAll(/\s*[\n\v\f\r\u0085\u2028\u2029]\s*/g, " ");
}

/** The chain of messages from `error` down to its root cause, joined as one sentence. */
export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return toSingleLine(String(error));
  const rawMessage = error.message || error.name;
  const message = error instanceof VedetteError ? rawMessage : toSingleLine(rawMessage);
  if (error.cause === undefined) return message;
  const cause = describeError(error.cause);
  return message.includes(cause) ? message : `${message}: ${cause}`;
}

/** The `code` of a Node.js system error (`ENOENT`, `ECONNREFUSED`, …), or null. */
export function getErrorCode(error: unknown): string | null {
  if (typeof error !== "object" || error === null || !("code" in error)) return null;
  return typeof error.code === "string" ? error.code : null;
}

/** For `catch`: what stands for a system error of this code. Any other is thrown on. */
export function fallbackOnErrorCode<T>(code: string, value: T): (error: unknown) => T {
  return (error) => {
    if (getErrorCode(error) === code) return value;
    throw error;
  };
}

/** Null when it throws, whatever for. */
export function tryOrNull<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}
