import { UsageError } from "../base/errors.ts";
import { advise, joinAdvice, toSuggestedAction, vedette, type Advice, type Remedy } from "../base/remedy.ts";
import { redactPrivateKeys } from "../base/private-keys.ts";

/**
 * An error or a piece of advice about a configuration file. Advice has level `info` and never blocks a
 * command.
 */
export interface ConfigProblem {
  level: "error" | "info";
  /** The file's path, formatted for display. */
  file: string;
  /** Lines and columns start at 1. Null if the problem has no position in the file. */
  line: number | null;
  column: number | null;
  /** The dotted key, such as `sentinel.quorum`; null if the problem concerns the entire file. */
  key: string | null;
  /** The offending value, truncated for display. Never contains a secret. */
  found: string | null;
  message: string;
  /** The suggested fix, as plain text. */
  hint: string | null;
  remedy: Remedy | null;
}

/** Returns the fields of a problem that say how to fix it. */
export function toProblemHint(advice: Advice | null): Pick<ConfigProblem, "hint" | "remedy"> {
  if (advice === null) return { hint: null, remedy: null };
  const { action, remedy } = toSuggestedAction(advice);
  return { hint: action, remedy };
}

export interface SourcePosition {
  line: number;
  column: number;
}

/**
 * Describes a problem in one line, such as `vedette.yaml:5:3 sentinel.quorum: must be … (found 4); did you mean
 * …`.
 */
export function describeConfigProblem(problem: ConfigProblem): Remedy {
  const location =
    problem.line === null ? problem.file : `${problem.file}:${problem.line}:${problem.column ?? 1}`;
  const key = problem.key === null ? "" : ` ${escapeControlCharacters(problem.key)}:`;
  const found = problem.found === null ? "" : ` (found ${problem.found})`;
  const hint = problem.remedy === null ? "" : advise`; ${problem.remedy}`;
  return advise`${location}${key} ${problem.message}${found}${hint}`;
}

/** Escapes control characters and line separators, which keys can contain because they are user input. */
function escapeControlCharacters(text: string): string {
  return text.replaceAll(/[\p{Cc}\u2028\u2029]/gu, (character) => JSON.stringify(character).slice(1, -1));
}

/** Thrown for an invalid configuration. `problems` lists every error in file order. */
export class TopologyError extends UsageError {
  readonly problems: readonly ConfigProblem[];

  constructor(problems: readonly ConfigProblem[]) {
    super(joinAdvice(problems.map(describeConfigProblem), "\n"), {
      code: "INVALID_CONFIG",
      next: advise`Fix ${problems.length === 1 ? "it" : "them"} and then run ${vedette`validate`}`,
    });
    this.problems = problems;
  }
}

/** Formats a value for a problem message, on one line of at most 60 characters. */
export function formatInvalidConfigValue(value: unknown): string {
  if (value === null || value === undefined) return "nothing";
  if (Array.isArray(value)) return value.length === 0 ? "an empty list" : "a list";
  if (typeof value === "object") return "a mapping";
  const isUnquoted = typeof value === "number" || typeof value === "boolean" || typeof value === "bigint";
  const text = isUnquoted ? String(value) : redactPrivateKeys(JSON.stringify(value));
  return text.length > 60 ? `${text.slice(0, 57)}…` : text;
}

interface ProblemDetails {
  found?: unknown;
  hint?: Advice | null;
  /** Whether to report the position of the key instead of its value. */
  atKey?: boolean;
}

/** Collects the problems of one configuration file and looks up their source positions by key. */
export class ConfigProblemCollector {
  readonly list: ConfigProblem[] = [];
  /** The source positions of the file's keys and values, by dotted key. */
  readonly positions = { keys: new Map<string, SourcePosition>(), values: new Map<string, SourcePosition>() };
  /** The keys that already have an error. Rules skip them to avoid follow-up errors. */
  readonly #invalidKeys = new Set<string>();

  constructor(readonly file: string) {}

  error(key: string | null, message: string, details: ProblemDetails = {}): void {
    this.#add("error", key, message, details);
    if (key !== null) this.#invalidKeys.add(key);
  }

  info(key: string | null, message: string, details: ProblemDetails = {}): void {
    this.#add("info", key, message, details);
  }

  /** Reports a YAML-level error at an explicit position. */
  errorAt(
    position: SourcePosition | null,
    key: string | null,
    message: string,
    hint: Advice | null = null,
  ): void {
    const location = { line: position?.line ?? null, column: position?.column ?? null };
    this.list.push({
      level: "error",
      file: this.file,
      ...location,
      key: key && redactPrivateKeys(key),
      found: null,
      message: redactPrivateKeys(message),
      ...toProblemHint(hint),
    });
  }

  /**
   * Returns whether an error was reported for any of these keys, or for one of their ancestors or
   * descendants.
   */
  hasError(...keys: string[]): boolean {
    return keys.some((key) =>
      [...this.#invalidKeys].some(
        (invalid) =>
          invalid === key ||
          invalid.startsWith(`${key}.`) ||
          invalid.startsWith(`${key}[`) ||
          key.startsWith(`${invalid}.`),
      ),
    );
  }

  get errors(): ConfigProblem[] {
    return sortProblemsByPosition(this.list.filter((problem) => problem.level === "error"));
  }

  get advice(): ConfigProblem[] {
    return sortProblemsByPosition(this.list.filter((problem) => problem.level === "info"));
  }

  #add(level: ConfigProblem["level"], key: string | null, message: string, details: ProblemDetails): void {
    const position = key === null ? null : this.#findPosition(key, details.atKey ?? false);
    this.list.push({
      level,
      file: this.file,
      line: position?.line ?? null,
      column: position?.column ?? null,
      key: key && redactPrivateKeys(key),
      found: "found" in details ? formatInvalidConfigValue(details.found) : null,
      message: redactPrivateKeys(message),
      ...toProblemHint(details.hint ?? null),
    });
  }

  /**
   * Returns the position of a key or its value, falling back to the nearest ancestor key that is in the file.
   */
  #findPosition(key: string, atKey: boolean): SourcePosition | null {
    const exact = (atKey ? null : this.positions.values.get(key)) ?? this.positions.keys.get(key);
    if (exact !== undefined) return exact;
    for (let end = key.lastIndexOf("."); end > 0; end = key.lastIndexOf(".", end - 1)) {
      const ancestor = this.positions.keys.get(key.slice(0, end));
      if (ancestor !== undefined) return ancestor;
    }
    return null;
  }
}

/** Sorts problems by their position in the file. Problems without a position come last. */
export function sortProblemsByPosition(problems: ConfigProblem[]): ConfigProblem[] {
  const getLine = (problem: ConfigProblem): number => problem.line ?? Number.MAX_SAFE_INTEGER;
  return problems.toSorted((a, b) => getLine(a) - getLine(b) || (a.column ?? 0) - (b.column ?? 0));
}
