import { advise, renderAdvice, toRemedy, type Advice, type Remedy } from "./remedy.ts";

/** The codes of errors, a stable interface for scripts. */
export const ERROR_CODES = [
  /**
   * The command cannot run as given, for example because of an invalid option or a missing `--yes`. Nothing was
   * changed.
   */
  "USAGE",
  /** `vedette.yaml` is invalid. Nothing was changed. */
  "INVALID_CONFIG",
  /** A precondition of the operation does not hold. */
  "REFUSED",
  /** Another operation is in progress. Try again later. */
  "LEASE_HELD",
  /**
   * On Linux hosts, `vedette.yaml` [undoes an earlier change](docs/guides/hosts.md#several-operators). Nothing was
   * changed.
   */
  "OUTDATED_CONFIG",
  /** A reply or an expected state did not arrive in time. The action may still take effect. */
  "TIMEOUT",
  /** A node or a host could not be reached. */
  "UNREACHABLE",
  /** The operating system denied access. */
  "PERMISSION_DENIED",
  /** A signal, such as Ctrl-C, ended the command. */
  "INTERRUPTED",
  /** Any other failure. */
  "FAILED",
  /** An unexpected error in Vedette. Run the command again with `--debug`, and report the output. */
  "BUG",
] as const;

export type ErrorCode = (typeof ERROR_CODES)[number];

/** The codes that stay true when an error is wrapped. The others say that nothing was changed, or name no cause. */
const INHERITED_CODES: readonly ErrorCode[] = ["TIMEOUT", "UNREACHABLE", "PERMISSION_DENIED", "INTERRUPTED"];

export interface VedetteErrorOptions<Code extends ErrorCode = ErrorCode> {
  /** Defaults to the code of the cause if that is inherited, and otherwise to `FAILED`. */
  code?: Code | undefined;
  cause?: unknown;
  next?: Advice | null | undefined;
}

/**
 * An expected runtime failure (exit code 1). The error states what was attempted, on which node, why it
 * failed, and what to do next.
 *
 * `UsageError` reports an invalid command line or configuration (exit code 2). Any other error that reaches
 * the top level is reported as a bug.
 */
export class VedetteError extends Error {
  override readonly name: string = "VedetteError";
  readonly code: ErrorCode;
  /** Set if this error stands for a system error of another process, such as `ENOENT` on another host. */
  systemCode: string | null = null;
  /** The suggested next step for the user: one sentence, usually with the command to run. */
  readonly remedy: Remedy | null;
  /** The remedy as text. To pass it on to another error, use `remedy`, which can still be adapted to the user. */
  readonly next: string | null;
  /** The message as data, if it lists several problems with their own remedies. */
  readonly messageParts: Remedy | null;

  constructor(message: Advice, { code, cause, next = null }: VedetteErrorOptions = {}) {
    super(renderAdvice(message), cause === undefined ? {} : { cause });
    this.messageParts = typeof message === "string" ? null : message;
    this.code = code ?? INHERITED_CODES.find((each) => each === classifyError(cause)) ?? "FAILED";
    this.remedy = next === null ? null : toRemedy(next);
    this.next = next === null ? null : renderAdvice(next);
  }

  get exitCode(): 1 | 2 {
    return 1;
  }
}

/** Creates the error for an operation that was refused before it changed anything. */
export function createRefusalError(message: string, next: Advice): VedetteError {
  return new VedetteError(`${message}; nothing was changed`, { code: "REFUSED", next });
}

/** An invalid command line or configuration (exit code 2). Nothing was changed. */
export class UsageError extends VedetteError {
  override readonly name = "UsageError";

  constructor(message: Advice, options: VedetteErrorOptions<"USAGE" | "INVALID_CONFIG"> = {}) {
    super(message, { ...options, code: options.code ?? "USAGE" });
  }

  override get exitCode(): 1 | 2 {
    return 2;
  }
}

/** Returns the code of any thrown value. A system error, such as `ENOSPC`, is caused by the environment and is no bug. */
export function classifyError(error: unknown): ErrorCode {
  if (error instanceof VedetteError) return error.code;
  const systemCode = getErrorCode(error);
  if (systemCode === "EACCES" || systemCode === "EPERM") return "PERMISSION_DENIED";
  return systemCode === null ? "BUG" : "FAILED";
}

/**
 * Replaces line breaks with spaces, so that external text embedded in a message cannot pass for a separate
 * line of Vedette's output.
 */
export function toSingleLine(text: string): string {
  return text.replaceAll(/\s*[\n\v\f\r\u0085\u2028\u2029]\s*/g, " ");
}

/** Joins the messages of `error` and its chain of causes into one string. */
export function describeError(error: unknown): string {
  return renderAdvice(describeErrorAsAdvice(error));
}

/** Like `describeError`, but keeps the remedies inside the messages as data, for `formatAdvice`. */
export function describeErrorAsAdvice(error: unknown): Advice {
  if (!(error instanceof Error)) return toSingleLine(String(error));
  // If the cleanup of a `using` declaration fails too, report its error, as a `finally` block would.
  if (error instanceof SuppressedError) return describeErrorAsAdvice(error.error);
  const text = error.message || error.name;
  const message = error instanceof VedetteError ? (error.messageParts ?? text) : toSingleLine(text);
  if (error.cause === undefined) return message;
  const cause = describeErrorAsAdvice(error.cause);
  return renderAdvice(message).includes(renderAdvice(cause)) ? message : advise`${message}: ${cause}`;
}

/** Lists an error and its causes, outermost first. */
export function listErrorChain(error: unknown): unknown[] {
  return error instanceof Error && error.cause !== undefined
    ? [error, ...listErrorChain(error.cause)]
    : [error];
}

/** Returns the first error of a class among `error` and its causes, or null. */
export function findErrorInChain<T>(error: unknown, type: abstract new (...args: never[]) => T): T | null {
  return listErrorChain(error).find((each): each is T => each instanceof type) ?? null;
}

/** Returns the `code` of a Node.js system error (`ENOENT`, `ECONNREFUSED`, …), or null. It is never an `ErrorCode`. */
export function getErrorCode(error: unknown): string | null {
  if (error instanceof VedetteError) return error.systemCode;
  if (error instanceof SuppressedError) return getErrorCode(error.error);
  if (typeof error !== "object" || error === null || !("code" in error)) return null;
  return typeof error.code === "string" ? error.code : null;
}

/**
 * Returns a `catch` handler that yields `value` for a system error with this code and rethrows any other
 * error.
 */
export function fallbackOnErrorCode<T>(code: string, value: T): (error: unknown) => T {
  return (error) => {
    if (getErrorCode(error) === code) return value;
    throw error;
  };
}

/** Returns the result of `read`, or null if it throws any error. */
export function tryOrNull<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}

/** The shell's exit code for SIGPIPE, which ends a program when a reader such as `head` closes its output. */
export const BROKEN_PIPE_EXIT_CODE = 141;
