import {
  isAlias,
  isMap,
  isNode,
  isScalar,
  isSeq,
  LineCounter,
  parseDocument,
  type Alias,
  type Document,
  type ParseOptions,
} from "yaml";
import { createSizeLimitError } from "../base/user-text.ts";
import { ConfigProblemCollector, formatInvalidConfigValue, type SourcePosition } from "./config-problems.ts";

/** Parses YAML into plain values and records the source position of every key and value. */

/** Size limits that stop deeply nested documents and alias expansion attacks from exhausting memory. */
const MAX_NODES = 10_000;
const MAX_DEPTH = 40;
/** The size limit of a configuration file, which docs/reference/limits.md states. */
export const MAX_CONFIG_BYTES = 256 * 1024;
/** A file of another format can have a syntax error in every word. */
const MAX_SYNTAX_ERRORS = 20;

const CRON_EXPRESSION = /^(?:[\w*/,?#-]+ +){4}[\w*/,?#-]*[\w*?]/;

/**
 * Parses YAML into the library's document, in linear time. The library's check for duplicate keys compares every
 * pair of keys, so `parseYamlDocument` finds them instead.
 */
export function parseYamlSyntax(text: string, options: ParseOptions = {}): Document {
  return parseDocument(replaceBareCarriageReturns(text), { ...options, uniqueKeys: false });
}

/** YAML allows CR as a line end, but the library reads it as text. Every offset stays the same. */
export function replaceBareCarriageReturns(text: string): string {
  return text.replaceAll(/\r(?!\n)/g, "\n");
}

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
  const converter = new YamlConverter(text, problems, getPosition);
  const value = converter.convert(document.contents, "", 0);
  // The syntax errors after an unquoted `*` are only its consequences.
  const issues = [...document.errors, ...document.warnings].filter(
    ({ pos }) => pos[0] < converter.firstAsterisk,
  );
  for (const { pos, code, message } of issues.slice(0, MAX_SYNTAX_ERRORS))
    problems.errorAt(getPosition(pos[0]), null, describeYamlError(code, message), getYamlErrorHint(code));
  const isWellFormed = converter.isComplete && document.errors.length === 0;
  return { value: value ?? null, isWellFormed, problems };
}

function tryParseDocument(
  text: string,
  lineCounter: LineCounter,
  problems: ConfigProblemCollector,
): Document | null {
  if (Buffer.byteLength(text) > MAX_CONFIG_BYTES) {
    const { message, remedy } = createSizeLimitError(MAX_CONFIG_BYTES);
    problems.errorAt(null, null, `cannot be read: ${message}`, remedy);
    return null;
  }
  try {
    return parseYamlSyntax(text, { lineCounter, prettyErrors: false, strict: true });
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

function describeYamlError(code: string, message: string): string {
  if (code === "MULTIPLE_DOCS") return "contains more than one YAML document";
  return `invalid YAML: ${message.replaceAll(/\s*\n\s*/g, " ")}`;
}

function getYamlErrorHint(code: string): string | null {
  if (code === "BAD_SCALAR_START") return "put the value in quotes";
  return code === "TAB_AS_INDENT" ? "indent with spaces" : null;
}

class YamlConverter {
  /** False if a part of the document has no value. */
  isComplete = true;
  /** The offset of the first value that starts with `*` but is not meant as an alias. */
  firstAsterisk = Infinity;
  #nodeCount = 0;
  #overflow = false;
  /** The latest node with each anchor. The library's `Alias.resolve` would search the document for every alias. */
  readonly #anchors = new Map<string, unknown>();
  readonly #aliasTargets = new Map<Alias, unknown>();
  /** The nodes that were converted in their own place. An alias converts them again. */
  readonly #visited = new Set<unknown>();

  constructor(
    private readonly text: string,
    private readonly problems: ConfigProblemCollector,
    private readonly getPosition: (offset: number | undefined) => SourcePosition | null,
  ) {}

  convert(node: unknown, key: string, depth: number): unknown {
    if (++this.#nodeCount > MAX_NODES || depth > MAX_DEPTH) return this.#reportOverflow();
    const isFirstVisit = this.#visit(node);
    if (isAlias(node)) return this.#convertAlias(node, key, depth);
    if (isScalar(node)) return node.value;
    if (isSeq(node)) return node.items.map((item, i) => this.#convertEntry(item, `${key}[${i}]`, depth));
    if (!isMap(node)) return null;
    // Without a prototype, `__proto__` is an ordinary key.
    const result: Record<string, unknown> = Object.create(null);
    const firstLines = new Map<string, number>();
    for (const pair of node.items) {
      if (this.#overflow) break;
      this.#visit(pair.key);
      const name = isScalar(pair.key) ? pair.key.value : null;
      if (typeof name !== "string" && typeof name !== "number") {
        const offset =
          isScalar(pair.key) || isMap(pair.key) || isSeq(pair.key) ? pair.key.range?.[0] : undefined;
        if (isFirstVisit) this.problems.errorAt(this.getPosition(offset), null, "a key must be a string");
        this.isComplete = false;
        this.#nodeCount++;
        continue;
      }
      const path = key === "" ? String(name) : `${key}.${name}`;
      const position = isScalar(pair.key) ? this.getPosition(pair.key.range?.[0]) : null;
      if (position !== null) this.problems.positions.keys.set(path, position);
      const firstLine = firstLines.get(path);
      if (firstLine === undefined) firstLines.set(path, position?.line ?? 1);
      else if (isFirstVisit)
        this.problems.errorAt(
          position,
          null,
          `duplicate key ${formatInvalidConfigValue(name)}, first set on line ${firstLine}`,
          "a key can appear only once, so merge the two or remove one",
        );
      result[String(name)] = this.#convertEntry(pair.value, path, depth);
    }
    return result;
  }

  /** Records a node's anchor, or an alias's target, in document order. Returns false if it has done so before. */
  #visit(node: unknown): boolean {
    if (this.#visited.has(node)) return false;
    this.#visited.add(node);
    if (isAlias(node)) this.#aliasTargets.set(node, this.#anchors.get(node.source));
    else if (isNode(node) && node.anchor !== undefined) this.#anchors.set(node.anchor, node);
    return true;
  }

  #convertAlias(node: Alias, key: string, depth: number): unknown {
    const target = this.#aliasTargets.get(node);
    if (target !== undefined) return this.convert(target, key, depth + 1);
    this.isComplete = false;
    const offset = node.range?.[0] ?? 0;
    if (/^\w/.test(node.source))
      this.problems.errorAt(this.getPosition(offset), key, `refers to the undefined anchor &${node.source}`);
    else this.#reportAsterisk(offset, key);
    return null;
  }

  #reportAsterisk(offset: number, key: string): void {
    const position = this.getPosition(offset);
    if (this.firstAsterisk !== Infinity && this.getPosition(this.firstAsterisk)?.line === position?.line)
      return;
    this.firstAsterisk = Math.min(this.firstAsterisk, offset);
    const schedule = CRON_EXPRESSION.exec(this.text.slice(offset, offset + 200))?.[0];
    const hint = `put the value in quotes${schedule === undefined ? "" : `: "${schedule}"`}`;
    this.problems.errorAt(position, key, "starts with *, which YAML reads as an alias", hint);
  }

  #convertEntry(node: unknown, path: string, depth: number): unknown {
    if (this.#overflow) return null;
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
    this.isComplete = false;
    return null;
  }
}
