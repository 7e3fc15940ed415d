import {
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  parseDocument,
  visit,
  type Alias,
  type Document,
} from "yaml";
import { ConfigProblemCollector, formatInvalidConfigValue, type SourcePosition } from "./config-problems.ts";

/** Parses YAML into plain values and records the source position of every key and value. */

/** Size limits that stop deeply nested documents and alias expansion attacks from exhausting memory. */
const MAX_NODES = 10_000;
const MAX_DEPTH = 40;

export interface ParsedYamlDocument {
  /** Null for an empty document. */
  value: unknown;
  /** False if the YAML is malformed. The partially recovered value should then not be validated. */
  isWellFormed: boolean;
  problems: ConfigProblemCollector;
}

/**
 * Parses the YAML of a configuration file. Never throws: errors are returned in
 * `ParsedYamlDocument.problems`.
 */
export function parseYamlDocument(text: string, file: string): ParsedYamlDocument {
  const lines = new LineCounter();
  const problems = new ConfigProblemCollector(file);
  const document = tryParseDocument(text, lines, problems);
  if (document === null) return { value: null, isWellFormed: false, problems };
  const getPosition = (offset: number | undefined): SourcePosition | null => {
    const { line, col } = lines.linePos(offset ?? 0);
    return line === 0 ? null : { line, column: col };
  };
  for (const issue of [...document.errors, ...document.warnings]) {
    problems.errorAt(
      getPosition(issue.pos[0]),
      null,
      issue.code === "DUPLICATE_KEY"
        ? describeDuplicateKey(document, lines, issue.pos[0])
        : describeYamlError(issue.code, issue.message),
      getYamlErrorHint(issue.code),
    );
  }
  const previousProblemCount = problems.list.length;
  const value = new YamlConverter(document, problems, getPosition).convert(document.contents, "", 0);
  const isConverted = problems.list.length === previousProblemCount;
  const isWellFormed = isConverted && document.errors.every(({ code }) => code === "DUPLICATE_KEY");
  return { value: value ?? null, isWellFormed, problems };
}

function tryParseDocument(
  text: string,
  lineCounter: LineCounter,
  problems: ConfigProblemCollector,
): Document | null {
  try {
    return parseDocument(text, { lineCounter, prettyErrors: false, strict: true, uniqueKeys: true });
  } catch (error) {
    // The parser is recursive, so thousands of nested brackets cause a RangeError.
    problems.errorAt(
      null,
      null,
      `cannot be parsed as YAML: ${error instanceof Error ? error.message : "unreadable"}`,
    );
    return null;
  }
}

/** Names the repeated key at `offset` and the line of its first occurrence, which the parser does not report. */
function describeDuplicateKey(document: Document, lines: LineCounter, offset: number): string {
  let message = "duplicate key";
  visit(document, {
    Map(_, map) {
      const keys = map.items.map(({ key }) => key).filter(isScalar);
      const repeated = keys.find(({ range }) => range?.[0] === offset);
      if (repeated === undefined) return undefined;
      const first = keys.find(({ value }) => value === repeated.value);
      const { line } = lines.linePos(first?.range?.[0] ?? offset);
      message = `duplicate key ${formatInvalidConfigValue(repeated.value)}, first set on line ${line}`;
      return visit.BREAK;
    },
  });
  return message;
}

function describeYamlError(code: string, message: string): string {
  if (code === "MULTIPLE_DOCS") return "contains more than one YAML document";
  return `invalid YAML: ${message.replaceAll(/\s*\n\s*/g, " ")}`;
}

function getYamlErrorHint(code: string): string | null {
  if (code === "TAB_AS_INDENT") return "indent with spaces";
  if (code === "DUPLICATE_KEY") return "a key can appear only once, so merge the two or remove one";
  return null;
}

class YamlConverter {
  #nodeCount = 0;
  #overflow = false;

  constructor(
    private readonly document: Document,
    private readonly problems: ConfigProblemCollector,
    private readonly getPosition: (offset: number | undefined) => SourcePosition | null,
  ) {}

  convert(node: unknown, key: string, depth: number): unknown {
    if (++this.#nodeCount > MAX_NODES || depth > MAX_DEPTH) return this.#reportOverflow();
    if (isAlias(node)) return this.#convertAlias(node, key, depth);
    if (isScalar(node)) return node.value;
    if (isSeq(node)) return node.items.map((item, i) => this.#convertEntry(item, `${key}[${i}]`, depth));
    if (!isMap(node)) return null;
    // Without a prototype, `__proto__` is an ordinary key.
    const result: Record<string, unknown> = Object.create(null);
    for (const pair of node.items) {
      const name = isScalar(pair.key) ? pair.key.value : null;
      if (typeof name !== "string" && typeof name !== "number") {
        const offset =
          isScalar(pair.key) || isMap(pair.key) || isSeq(pair.key) ? pair.key.range?.[0] : undefined;
        this.problems.errorAt(this.getPosition(offset), null, "a key must be a string");
        continue;
      }
      const path = key === "" ? String(name) : `${key}.${name}`;
      const position = isScalar(pair.key) ? this.getPosition(pair.key.range?.[0]) : null;
      if (position !== null) this.problems.positions.keys.set(path, position);
      result[String(name)] = this.#convertEntry(pair.value, path, depth);
    }
    return result;
  }

  #convertAlias(node: Alias, key: string, depth: number): unknown {
    const target = node.resolve(this.document);
    if (target !== undefined) return this.convert(target, key, depth + 1);
    this.problems.errorAt(
      this.getPosition(node.range?.[0]),
      key,
      `refers to the undefined anchor &${node.source}`,
    );
    return null;
  }

  #convertEntry(node: unknown, path: string, depth: number): unknown {
    if ((isScalar(node) && node.value !== null) || isMap(node) || isSeq(node) || isAlias(node)) {
      const position = this.getPosition(node.range?.[0]);
      if (position !== null) this.problems.positions.values.set(path, position);
    }
    return this.convert(node, path, depth + 1);
  }

  #reportOverflow(): null {
    if (!this.#overflow)
      this.problems.errorAt(null, null, "is too large or too deeply nested for a configuration file");
    this.#overflow = true;
    return null;
  }
}
