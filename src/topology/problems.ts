import { UsageError } from "../errors.ts";

/** One thing to mend in a topology file. `info` is advice and never stops anything. */
export interface ConfigProblem {
  level: "error" | "info";
  /** The file as the user would name it. */
  file: string;
  /** From 1; null when the problem has no place in the text. */
  line: number | null;
  column: number | null;
  /** `sentinel.quorum`; null for the file as a whole. */
  key: string | null;
  /** The value found, shortened; never a secret. */
  found: string | null;
  message: string;
  hint: string | null;
}

export interface SourcePosition {
  line: number;
  column: number;
}

/** `vedette.yaml:5:3 sentinel.quorum: must be … (found 4); did you mean …` */
export function formatConfigProblem(problem: ConfigProblem): string {
  const location =
    problem.line === null ? problem.file : `${problem.file}:${problem.line}:${problem.column ?? 1}`;
  const key = problem.key === null ? "" : ` ${escapeControlCharacters(problem.key)}:`;
  const found = problem.found === null ? "" : ` (found ${problem.found})`;
  const hint = problem.hint === null ? "" : `; ${problem.hint}`;
  return `${location}${key} ${problem.message}${found}${hint}`;
}

/** Keys are the user's text and may hold anything. */
function escapeControlCharacters(text: string): string {
  return text.replaceAll(/[\p{Cc}\u2028\u2029]/gu, (character) => JSON.stringify(character).slice(1, -1));
}

/** A topology that cannot be used; `problems` has every reason, in the order of the file. */
export class TopologyError extends UsageError {
  readonly problems: readonly ConfigProblem[];

  constructor(problems: readonly ConfigProblem[]) {
    super(problems.map(formatConfigProblem).join("\n"), {
      next: `Fix ${problems.length === 1 ? "it" : "them"} and check with: vedette validate`,
    });
    this.problems = problems;
  }
}

/** A value as a problem shows it: one line, at most about 60 characters. */
export function formatFoundValue(value: unknown): string {
  if (value === null || value === undefined) return "nothing";
  if (Array.isArray(value)) return value.length === 0 ? "an empty list" : "a list";
  if (typeof value === "object") return "a mapping";
  const isUnquoted = typeof value === "number" || typeof value === "boolean" || typeof value === "bigint";
  const text = isUnquoted ? String(value) : JSON.stringify(value);
  return text.length > 60 ? `${text.slice(0, 57)}…` : text;
}

interface ProblemDetails {
  found?: unknown;
  hint?: string | null;
  /** Point at the key instead of its value. */
  atKey?: boolean;
}

/** Collects problems of one file and knows where its keys stand. */
export class ProblemCollector {
  readonly list: ConfigProblem[] = [];
  /** Where keys and values of the file stand. */
  readonly positions = { keys: new Map<string, SourcePosition>(), values: new Map<string, SourcePosition>() };
  /** Keys whose values were unusable: rules about them would only echo the first complaint. */
  readonly #invalidKeys = new Set<string>();

  constructor(readonly file: string) {}

  error(key: string | null, message: string, details: ProblemDetails = {}): void {
    this.#add("error", key, message, details);
    if (key !== null) this.#invalidKeys.add(key);
  }

  info(key: string | null, message: string, details: ProblemDetails = {}): void {
    this.#add("info", key, message, details);
  }

  /** A problem of the text itself, at a known place. */
  errorAt(
    position: SourcePosition | null,
    key: string | null,
    message: string,
    hint: string | null = null,
  ): void {
    const location = { line: position?.line ?? null, column: position?.column ?? null };
    this.list.push({ level: "error", file: this.file, ...location, key, found: null, message, hint });
  }

  /** True when `key`, something inside it or something around it was already complained about. */
  hasError(...keys: string[]): boolean {
    return keys.some((key) =>
      [...this.#invalidKeys].some(
        (invalid) => invalid === key || invalid.startsWith(`${key}.`) || key.startsWith(`${invalid}.`),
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
      key,
      found: "found" in details ? formatFoundValue(details.found) : null,
      message,
      hint: details.hint ?? null,
    });
  }

  /** The place of a key's value, else of the nearest key around it that is written down. */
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

/** As they stand in the file. */
export function sortProblemsByPosition(problems: ConfigProblem[]): ConfigProblem[] {
  const getLine = (problem: ConfigProblem): number => problem.line ?? Number.MAX_SAFE_INTEGER;
  return problems.toSorted((a, b) => getLine(a) - getLine(b) || (a.column ?? 0) - (b.column ?? 0));
}
