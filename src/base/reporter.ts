/**
 * - `info`: normal operation. A healthy cluster logs nothing more severe.
 * - `warn`: a fault that Vedette handles or retries.
 * - `error`: a failure that probably needs an operator.
 * - `fatal`: the process exits.
 */
export type LogLevel = "info" | "warn" | "error" | "fatal";

/** The level and the searchable fields of a log entry. Never pass a secret. */
export interface LogFields {
  /** Defaults to `info`. */
  level?: LogLevel;
  node?: string;
  /** The name of a supervisor task. */
  task?: string;
  /** The kind of a history event, or the name of a console event. */
  event?: string;
  /** The caught error. The message must describe it too. */
  err?: unknown;
  [field: string]: unknown;
}

/**
 * Reports one sentence. The supervisor and the console log it with its fields. The CLI prints only the sentence,
 * which must therefore be complete without them.
 */
export type Reporter = (line: string, fields?: LogFields) => void;
