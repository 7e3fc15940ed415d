import { dirname, posix } from "node:path";
import ts from "@typescript/typescript6";
import { RUNTIME_KINDS } from "../src/config/settings/cluster-settings.ts";

/**
 * A source file to lint. Each rule in this module takes one and returns its violations as
 * `file:line: message`, or an empty list if the file complies.
 */

export interface ParsedSource {
  /** Path relative to the repository root, with `/` as the separator. */
  path: string;
  text: string;
  tree: ts.SourceFile;
}

interface SourceImport {
  line: number;
  specifier: string;
  /** Repository-relative path of the imported file, or null for a package. */
  target: string | null;
  typeOnly: boolean;
  lazy: boolean;
}

const PARSE_OPTIONS = {
  languageVersion: ts.ScriptTarget.Latest,
  jsDocParsingMode: ts.JSDocParsingMode.ParseNone,
};

/** Parses TypeScript text into the form that the source rules take. */
export function parseSource(path: string, text: string): ParsedSource {
  return { path, text, tree: ts.createSourceFile(path, text, PARSE_OPTIONS, true) };
}

/** Returns the line on which a node starts, counted from 1. */
export function getLineNumber(source: ParsedSource, node: ts.Node): number {
  return source.tree.getLineAndCharacterOfPosition(node.getStart()).line + 1;
}

/** Visits a node and all of its descendants. */
export function walk(node: ts.Node, visit: (node: ts.Node) => void): void {
  visit(node);
  node.forEachChild((child) => walk(child, visit));
}

function isTypeOnlyImport(node: ts.ImportDeclaration): boolean {
  const clause = node.importClause;
  if (!clause) return false;
  if (clause.phaseModifier === ts.SyntaxKind.TypeKeyword) return true;
  const bindings = clause.namedBindings;
  if (clause.name || !bindings || !ts.isNamedImports(bindings)) return false;
  return bindings.elements.length > 0 && bindings.elements.every((each) => each.isTypeOnly);
}

/** Caches each file's imports. Most rules need them, and each walk over all source files takes a second. */
const importCache = new WeakMap<ParsedSource, SourceImport[]>();

/** Returns a file's static imports, re-exports, import types and dynamic imports. */
export function listImports(source: ParsedSource): SourceImport[] {
  const cached = importCache.get(source);
  if (cached !== undefined) return cached;
  const found: SourceImport[] = [];
  importCache.set(source, found);
  const add = (node: ts.Node, specifier: ts.Node | undefined, typeOnly: boolean, lazy = false) => {
    if (!specifier || !ts.isStringLiteralLike(specifier)) return;
    const isRelative = specifier.text.startsWith(".");
    const target = isRelative ? posix.normalize(posix.join(dirname(source.path), specifier.text)) : null;
    found.push({ line: getLineNumber(source, node), specifier: specifier.text, target, typeOnly, lazy });
  };
  walk(source.tree, (node) => {
    if (ts.isImportDeclaration(node)) add(node, node.moduleSpecifier, isTypeOnlyImport(node));
    else if (ts.isExportDeclaration(node)) add(node, node.moduleSpecifier, node.isTypeOnly);
    else if (ts.isImportTypeNode(node) && ts.isLiteralTypeNode(node.argument))
      add(node, node.argument.literal, true);
    else if (ts.isCallExpression(node) && node.expression.kind === ts.SyntaxKind.ImportKeyword)
      add(node, node.arguments[0], false, true);
  });
  return found;
}

/** Returns the packages that an entry file loads at startup, directly or through its static imports. */
export function listStartupPackages(sources: readonly ParsedSource[], entry: string): string[] {
  const [reached, packages] = [new Set([entry]), new Set<string>()];
  for (const path of reached) {
    const source = sources.find((each) => each.path === path);
    for (const { specifier, target, typeOnly, lazy } of source ? listImports(source) : []) {
      if (typeOnly || lazy) continue;
      if (target === null) packages.add(specifier);
      else reached.add(target);
    }
  }
  return [...packages];
}

/**
 * Reports dynamic imports of packages. `await import("ioredis")` has named exports in Node.js but loses them
 * in the bundle, because esbuild gives a dynamically imported CommonJS package only a default export.
 */
export function checkLazyImports(source: ParsedSource): string[] {
  return listImports(source)
    .filter(({ lazy, target, specifier }) => lazy && target === null && !specifier.startsWith("node:"))
    .map(
      ({ line, specifier }) =>
        `${source.path}:${line}: import ${specifier} statically from a project file, and import that file dynamically`,
    );
}

// --- Purity --------------------------------------------------------------------------------------------------

// Files that perform I/O or parse its replies, in directories that are otherwise pure.
const IMPURE_FILES = [
  /^src\/config\/(load-topology|http-proxy-env)\.ts$/,
  /^src\/cluster\/status\/(batch-query|collect-snapshot|served-certificate|(redis|sentinel)-status)\.ts$/,
];

/** Marks the decisions about promoting, demoting, restarting, killing and deleting, in any folder. */
const DECISION_FILES = /^src\/.*-(decision|policy)\.ts$/;

const PURE_FILES = [
  DECISION_FILES,
  /^src\/certificates\/(certificate-expiry|pem)\.ts$/,
  /^src\/(redis\/(aof-manifest|rdb-keys)|state\/(backup-origin|failover-entries|state-format))\.ts$/,
  /^src\/data\/commands\/(aof-scanner|command-kinds|locate-divergence|transactions)\.ts$/,
  /^src\/data\/(catalog\/backup-(manifest|source)|scratch\/load-settings|store\/encoding\/encoded-name|archive\/format\/(archive-chain|chain-index))\.ts$/,
  /^src\/features\/lost-writes\/(describe-losses|failover-evidence|offset-checkpoints)\.ts$/,
  /^src\/(config|render|cluster)\//,
  /^src\/base\/(age-keys|control-characters|durations|path-spelling|private-keys|user-text|version)\.ts$/,
  /^src\/base\/(free-memory|future-timestamp|node-options|paths|remedy(-schema)?|shell-quote|time-window|typo-suggestions|units|untrusted-names)\.ts$/,
  /^src\/runtimes\/(interface\/node-records|hosts\/cluster-state)\.ts$/,
  /^src\/runtimes\/shared\/node-config\/(access-settings|address-rewrite|auth-config|working-config)\.ts$/,
  /^src\/runtimes\/shared\/(node-data\/(data-format|last-data-file|orphaned-data)|logs\/(log-(errors|lines)|script-events))\.ts$/,
  /^src\/engine\/common-steps\.ts$/,
  /^src\/(data|features)\/.*\/(plan-[^/]*|[^/]*-checks)\.ts$/,
  /^src\/features\/restore\/(capacity-problems|data-files|rollback-source)\.ts$/,
  /^src\/features\/connect\/(?:snippets|recipes)\//,
  /^src\/features\/diagnostics\/doctor\/(acl-excess|diagnose|diagnosis|production-checklist)\.ts$/,
  /^src\/features\/diagnostics\/doctor\/(checklist-result|relative-time|setting-drift)\.ts$/,
  /^src\/features\/drills\/(drill-(metrics|results|scenarios?)|failover-timings|benchmark\/benchmark-plan)\.ts$/,
  /^src\/features\/hosts\/(deployed-build|deployment-revision|distribution-units)\.ts$/,
  /^src\/features\/lifecycle\/(initial-master|start-preconditions|systemd-unit)\.ts$/,
  /^src\/features\/resource-usage\/activity\/blocking-commands\.ts$/,
  /^src\/features\/resource-usage\/memory\/(census-history|memory-report|steady-growth)\.ts$/,
  /^src\/features\/standby\/(replication-id|standby-problem)\.ts$/,
  /^src\/features\/upgrade\/preflight\/preflight-(report|settings|users)\.ts$/,
];

/** Returns true if the file must be free of I/O, timers, the current time and randomness. */
export function isPureFile(path: string): boolean {
  const matches = (pattern: RegExp) => pattern.test(path);
  return PURE_FILES.some(matches) && !IMPURE_FILES.some(matches);
}

const pureNodeModules = new Set([
  "node:path",
  "node:path/posix",
  "node:url",
  "node:util",
  "node:assert",
  "node:crypto", // Hashing is deterministic. The random functions are rejected below.
]);
const impurePackages = new Set(["ioredis", "write-file-atomic", "@clack/prompts"]);
const impureCalls = new Set([
  "setTimeout",
  "setInterval",
  "setImmediate",
  "fetch",
  "randomBytes",
  "randomUUID",
  "randomInt",
]);
const impureProperties = /^(Date\.now|Math\.random|performance\.now|process\..*)$/;

function isImpureImport({ specifier, target, typeOnly }: SourceImport): boolean {
  if (typeOnly) return false;
  if (target !== null) return !isPureFile(target) && target !== "src/base/errors.ts";
  return specifier.startsWith("node:") ? !pureNodeModules.has(specifier) : impurePackages.has(specifier);
}

/**
 * Returns the names that the file declares. A local name can shadow a global, such as `process` for a node's
 * process.
 */
function collectDeclaredNames(source: ParsedSource): Set<string> {
  const names = new Set<string>();
  walk(source.tree, (node) => {
    const declares = ts.isParameter(node) || ts.isVariableDeclaration(node) || ts.isBindingElement(node);
    if (declares && ts.isIdentifier(node.name)) names.add(node.name.text);
  });
  return names;
}

function findImpureExpression(node: ts.Node, declaredNames: Set<string>): string | null {
  if (ts.isPropertyAccessExpression(node) && ts.isIdentifier(node.expression)) {
    if (declaredNames.has(node.expression.text)) return null;
    const name = `${node.expression.text}.${node.name.text}`;
    return impureProperties.test(name) ? name : null;
  }
  if (ts.isCallExpression(node) && ts.isIdentifier(node.expression))
    return impureCalls.has(node.expression.text) && !declaredNames.has(node.expression.text)
      ? node.expression.text
      : null;
  const isCurrentDate =
    ts.isNewExpression(node) && node.expression.getText() === "Date" && !node.arguments?.length;
  return isCurrentDate ? "new Date()" : null;
}

/** Reports impure imports and expressions in a file that must be pure, and a `decide…` function in any other file. */
export function checkPurity(source: ParsedSource): string[] {
  if (!isPureFile(source.path))
    return source.tree.statements
      .filter((node) => ts.isFunctionDeclaration(node) && /^decide[A-Z]/.test(node.name?.text ?? ""))
      .map(
        (node) => `${source.path}:${getLineNumber(source, node)}: move this function to a *-decision.ts file`,
      );
  const violations = listImports(source)
    .filter(isImpureImport)
    .map(({ line, specifier }) => `${source.path}:${line}: a pure file may not import ${specifier}`);
  const declaredNames = collectDeclaredNames(source);
  walk(source.tree, (node) => {
    // A decision could otherwise perform I/O through a context that it receives.
    const isAsyncDecision = node.kind === ts.SyntaxKind.AsyncKeyword && DECISION_FILES.test(source.path);
    const expression = isAsyncDecision ? "async" : findImpureExpression(node, declaredNames);
    if (expression)
      violations.push(`${source.path}:${getLineNumber(source, node)}: a pure file may not use ${expression}`);
  });
  return violations;
}

// --- Exports, length, sleeps ---------------------------------------------------------------------------------

/** Reports default exports. */
export function checkNoDefaultExport(source: ParsedSource): string[] {
  const isDefault = (statement: ts.Statement) =>
    ts.isExportAssignment(statement) ||
    (ts.canHaveModifiers(statement) &&
      ts.getModifiers(statement)?.some((modifier) => modifier.kind === ts.SyntaxKind.DefaultKeyword));
  return source.tree.statements
    .filter((statement) => isDefault(statement))
    .map((statement) => `${source.path}:${getLineNumber(source, statement)}: default export`);
}

/** Reports a barrel file, which only re-exports other files. `src/index.ts` is exempt. */
export function checkNoBarrel(source: ParsedSource): string[] {
  const { statements } = source.tree;
  const isReExport = (statement: ts.Statement) => ts.isExportDeclaration(statement);
  const isBarrel =
    statements.some(isReExport) &&
    statements.every((each) => isReExport(each) || ts.isImportDeclaration(each));
  return isBarrel && source.path !== "src/index.ts"
    ? [`${source.path}:1: barrel file: import from the defining module instead`]
    : [];
}

/**
 * Returns true if the text has an `// allow-NAME: reason` comment whose reason has at least 10 characters.
 */
export function hasAllowDirective(name: string, text: string): boolean {
  return new RegExp(`// allow-${name}: .{10,}`).test(text);
}

export const MAX_FILE_LINES = 500;

/**
 * Reports a file longer than `MAX_FILE_LINES`. To exempt a file, add `// allow-long-file: reason to keep it
 * in one piece`.
 */
export function checkFileLength(source: ParsedSource): string[] {
  const lines = source.text.trimEnd().split("\n").length;
  if (lines <= MAX_FILE_LINES || hasAllowDirective("long-file", source.text)) return [];
  return [`${source.path}:1: ${lines} lines: split the file by concept (limit: ${MAX_FILE_LINES})`];
}

function evaluateNumericLiteral(node: ts.Node | undefined): number | null {
  if (node && ts.isNumericLiteral(node)) return Number(node.text);
  if (!node || !ts.isBinaryExpression(node) || node.operatorToken.kind !== ts.SyntaxKind.AsteriskToken)
    return null;
  const [left, right] = [evaluateNumericLiteral(node.left), evaluateNumericLiteral(node.right)];
  return left === null || right === null ? null : left * right;
}

/**
 * Reports fixed sleeps of 100 ms or more. Wait for a condition with `pollUntil` (`waitFor` in tests), or use a named constant for
 * the duration. To exempt a sleep, add `// allow-sleep: reason why there is no condition` on the same line or
 * the line above.
 */
export function checkNoFixedSleep(source: ParsedSource): string[] {
  const lines = source.text.split("\n");
  const violations: string[] = [];
  walk(source.tree, (node) => {
    if (!ts.isCallExpression(node)) return;
    const callee = ts.isPropertyAccessExpression(node.expression) ? node.expression.name : node.expression;
    if (!ts.isIdentifier(callee) || !["sleep", "delay", "setTimeout"].includes(callee.text)) return;
    // `socket.setTimeout` sets a timeout and does not sleep.
    if (callee.text === "setTimeout" && callee !== node.expression) return;
    const ms = node.arguments.map(evaluateNumericLiteral).find((value) => value !== null && value >= 100);
    const line = getLineNumber(source, node);
    if (ms !== undefined && !hasAllowDirective("sleep", lines.slice(Math.max(0, line - 2), line).join("\n")))
      violations.push(`${source.path}:${line}: ${callee.text} of a fixed ${ms} ms`);
  });
  return violations;
}

/**
 * The files that may write to stdout and stderr. Each strips terminal control sequences from untrusted text, except
 * the relay, whose command has already done that.
 */
const outputFiles =
  /^src\/(terminal\/(io|prompts|progress-bar|process-logger|terminal-relay)|bin\/[^/]+)\.ts$/;
const harmlessUses = new Set(["isTTY", "rows", "columns", "once"]);

/** Reports direct use of stdout, stderr or `console`. A command must write its output through its `io`. */
export function checkNoDirectOutput(source: ParsedSource): string[] {
  if (outputFiles.test(source.path)) return [];
  const violations: string[] = [];
  walk(source.tree, (node) => {
    if (!ts.isPropertyAccessExpression(node)) return;
    const name = node.getText(source.tree);
    const use = ts.isPropertyAccessExpression(node.parent) ? node.parent.name.text : "";
    const isStream = /^process\.std(out|err)$/.test(name) && !harmlessUses.has(use);
    if (isStream || /^console\.\w+$/.test(name))
      violations.push(
        `${source.path}:${getLineNumber(source, node)}: ${name}: write output through the command's io`,
      );
  });
  return violations;
}

/**
 * Reports CLI code that prompts for confirmation itself. The operation defines the prompt, so that the CLI,
 * console and library all share it. The commands that provision plain hosts are exempt: only the CLI offers them.
 */
export function checkNoPromptInCli(source: ParsedSource): string[] {
  if (/^src\/(terminal\/(run-operation|io)\.ts$|features\/hosts\/)/.test(source.path)) return [];
  const violations: string[] = [];
  walk(source.tree, (node) => {
    if (
      !ts.isCallExpression(node) ||
      !/^(confirmAction|promptYesNo|promptText)$/.test(node.expression.getText(source.tree))
    )
      return;
    violations.push(
      `${source.path}:${getLineNumber(source, node)}: return the prompt from the operation instead`,
    );
  });
  return violations;
}

/** Commands and their terminal output. */
const CLI_FILES =
  /^src\/(cli|terminal)\/|^src\/features\/.*\/(render-[^/]*|[^/]*-command|(backup-catalog|lifecycle)-commands)\.ts$/;

/**
 * Reports JSON output that is built in the CLI. It belongs next to the operation that produces the result, so
 * that every interface can use it. A command may only combine such results with the `schema` and `cluster`
 * fields.
 */
export function checkNoJsonBuilderInCli(source: ParsedSource): string[] {
  if (!CLI_FILES.test(source.path)) return [];
  const violations: string[] = [];
  const report = (node: ts.Node) =>
    violations.push(`${source.path}:${getLineNumber(source, node)}: build the JSON next to its operation`);
  walk(source.tree, (node) => {
    if (ts.isFunctionDeclaration(node) && /(?<!^print)Json$/.test(node.name?.text ?? "")) report(node);
    if (ts.isCallExpression(node) && node.expression.getText(source.tree) === "printJson")
      walk(node, (inner) => void (ts.isArrowFunction(inner) && report(inner)));
  });
  return violations;
}

const writingModules =
  /^(node:fs(\/promises)?|write-file-atomic|.*\/base\/atomic-write\.ts|.*\/state\/state-files\.ts)$/;
const readingNames = /^(read\w*|realpath|stat\w*|existsSync|createReadStream)$/;

/**
 * Reports a file outside the runtimes that both refers to the state directory and imports functions that
 * write files. The runtime owns that directory and may keep the state elsewhere, so shared state must go
 * through its store.
 */
export function checkNoDirectStateWrites(source: ParsedSource): string[] {
  if (/^src\/(runtimes|state)\//.test(source.path) || !/\b(stateDir|getStatePaths)\b/.test(source.text))
    return [];
  return source.tree.statements.filter(ts.isImportDeclaration).flatMap((node) => {
    if (!writingModules.test(node.moduleSpecifier.getText().slice(1, -1))) return [];
    const bindings = node.importClause?.namedBindings;
    const names =
      bindings && ts.isNamedImports(bindings) ? bindings.elements.map((each) => each.getText()) : ["*"];
    return names
      .filter((name) => !readingNames.test(name))
      .map(
        (name) =>
          `${source.path}:${getLineNumber(source, node)}: ${name} writes next to the state directory: use ctx.runtime.store`,
      );
  });
}

function isRuntimeName(node: ts.Node): boolean {
  return ts.isStringLiteralLike(node) && RUNTIME_KINDS.some((kind) => kind === node.text);
}

function isRuntimeComparison(node: ts.Node): boolean {
  if (ts.isBinaryExpression(node))
    return [node.left, node.right].some(isRuntimeName) && /^[!=]==?$/.test(node.operatorToken.getText());
  if (ts.isCaseBlock(node))
    return (
      node.clauses.some(ts.isDefaultClause) &&
      node.clauses.some((clause) => ts.isCaseClause(clause) && isRuntimeName(clause.expression))
    );
  return ts.isCallExpression(node) && /\.(includes|has)\(([\w.#]+\.)?runtime\)$/.test(node.getText());
}

/**
 * Reports code outside the runtimes that compares a runtime's name, because a new runtime would silently take
 * the other branch. A `switch` without a default is allowed: the linter checks that it is exhaustive.
 */
export function checkNoRuntimeComparison(source: ParsedSource): string[] {
  if (source.path.startsWith("src/runtimes/")) return [];
  const violations: string[] = [];
  walk(source.tree, (node) => {
    if (!isRuntimeComparison(node)) return;
    violations.push(
      `${source.path}:${getLineNumber(source, node)}: compares the runtime's name: use RUNTIME_TRAITS, a Record<RuntimeKind, …> or a switch without a default`,
    );
  });
  return violations;
}

/** The folders that implement, resolve or render the configuration of plain hosts. */
const HOSTS_AWARE_FILES = /^src\/(runtimes|features\/hosts|config|render)\//;

/** Returns true if the node is `hosts.length` or `localHost`, and is compared with a constant or used as a condition. */
function isHostsTest(node: ts.Node): boolean {
  if (!ts.isIdentifier(node) && !ts.isPropertyAccessExpression(node)) return false;
  const name = ts.isIdentifier(node) ? node : node.name;
  if (name.text !== "localHost" && !(name.text === "length" && /\bhosts\??\.length$/.test(node.getText())))
    return false;
  const { parent } = node;
  if (ts.isConditionalExpression(parent)) return parent.condition === node;
  if (!ts.isBinaryExpression(parent)) return ts.isIfStatement(parent) || ts.isPrefixUnaryExpression(parent);
  const operator = parent.operatorToken.getText();
  const other = parent.left === node ? parent.right : parent.left;
  return (
    /^(&&|\|\|)$/.test(operator) ||
    (/^([!=]==?|[<>]=?)$/.test(operator) && /^(\d+|null)$/.test(other.getText()))
  );
}

/** Reports shared code that detects plain hosts from `hosts` or `localHost`, which compares the runtime in disguise. */
export function checkNoHostsTest(source: ParsedSource): string[] {
  if (HOSTS_AWARE_FILES.test(source.path)) return [];
  const violations: string[] = [];
  walk(source.tree, (node) => {
    if (!isHostsTest(node)) return;
    violations.push(
      `${source.path}:${getLineNumber(source, node)}: tests for plain hosts: use RUNTIME_TRAITS, a part of the Runtime or a Record<RuntimeKind, …>`,
    );
  });
  return violations;
}

/**
 * Reports `vi.mock` calls. Test files in one worker share their modules, so a mock would leak into the files
 * that run later.
 */
export function checkNoModuleMock(source: ParsedSource): string[] {
  const violations: string[] = [];
  walk(source.tree, (node) => {
    if (!ts.isCallExpression(node) || node.expression.getText(source.tree) !== "vi.mock") return;
    const line = getLineNumber(source, node);
    violations.push(
      `${source.path}:${line}: vi.mock leaks into other test files: pass the dependency as an argument`,
    );
  });
  return violations;
}

/** The tests of `pollUntil` itself, the helper that wraps it, and the benchmarks, whose timeouts must not stretch. */
const POLLING_FILES = /^(src\/base\/clock\.test\.ts$|test\/support\/wait-timeout\.ts$|bench\/)/;

/** Returns true for the call in `expect(await pollUntil(…)).toBeNull()`. */
function isExpectedToTimeOut({ parent }: ts.CallExpression): boolean {
  const assertion = parent.parent;
  return (
    ts.isAwaitExpression(parent) &&
    ts.isCallExpression(assertion) &&
    assertion.expression.getText() === "expect" &&
    ts.isPropertyAccessExpression(assertion.parent) &&
    assertion.parent.name.text === "toBeNull"
  );
}

/**
 * Reports `pollUntil` in a test, because its timeout explains nothing and is easy to ignore. Use `waitFor`. A test may
 * assert that nothing happens with `expect(await pollUntil(…)).toBeNull()`. If a timeout is a valid outcome for another
 * reason, add `// allow-poll: reason` above the statement.
 */
export function checkNoBarePoll(source: ParsedSource): string[] {
  if (POLLING_FILES.test(source.path)) return [];
  const violations: string[] = [];
  walk(source.tree, (node) => {
    if (!ts.isCallExpression(node) || !ts.isIdentifier(node.expression)) return;
    if (node.expression.text !== "pollUntil" || isExpectedToTimeOut(node)) return;
    const statement =
      ts.findAncestor(node, (each) => ts.isBlock(each.parent) || ts.isSourceFile(each.parent)) ?? node;
    if (!hasAllowDirective("poll", source.text.slice(statement.getFullStart(), node.getStart())))
      violations.push(
        `${source.path}:${getLineNumber(source, node)}: pollUntil in a test: use waitFor, which explains a timeout`,
      );
  });
  return violations;
}
