// Reads facts from TypeScript types, for the interfaces whose fields no page lists.
import { join, relative } from "node:path";
import ts from "@typescript/typescript6";
import { repoRoot } from "../repo-files.ts";

/** Reads a file of one revision, given its path relative to the repository root. Returns undefined if it is missing. */
export type ReadFile = (path: string) => string | undefined;

const LIBRARY_ENTRY = "src/index.ts";
const API_ROUTES = "src/console/api-routes.ts";

/** docs/reference/versioning.md excludes the fields of these types. */
const UNSTABLE_TYPES = new Set(["Topology", "ResolvedTopology"]);

/** Lists the library's exports, and the members of its types and classes. */
export function listLibraryExports(read: ReadFile): string[] {
  const { checker, file } = compile(read, LIBRARY_ENTRY);
  const module = file && checker.getSymbolAtLocation(file);
  if (module === undefined) return [];
  return checker.getExportsOfModule(module).flatMap((exported) => {
    const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    const subject = `export ${exported.name}`;
    const isType = (symbol.flags & ts.SymbolFlags.Type) !== 0;
    const hasStableMembers = isType && !UNSTABLE_TYPES.has(exported.name);
    const members = hasStableMembers ? listOwnProperties(checker.getDeclaredTypeOfSymbol(symbol)) : [];
    return [
      ...(isType ? [`${subject}: type`] : []),
      ...(symbol.flags & ts.SymbolFlags.Value ? [`${subject}: value`] : []),
      ...members.map(({ name }) => `${subject}.${name}`),
    ];
  });
}

/**
 * Lists the fields of each value that a handler of `app.get(PATH)` passes to `request.json`. Endpoints that share a
 * handler are listed together, under the template of their paths.
 */
export function listHttpFields(read: ReadFile): string[] {
  const { checker, file } = compile(read, API_ROUTES);
  if (file === undefined) return [];
  return findCalls(file, "app.get").flatMap((route) => {
    const path = route.arguments[0]?.getText().slice(1, -1) ?? "";
    if (!path.startsWith("/api/")) return [];
    return findCalls(route, "request.json")
      .flatMap((call) => call.arguments.slice(0, 1))
      .flatMap((body) => listFields(checker, checker.getTypeAtLocation(body), ""))
      .map((field) => `http GET ${path} ${field}`);
  });
}

function findCalls(node: ts.Node, callee: string): ts.CallExpression[] {
  if (ts.isCallExpression(node) && node.expression.getText() === callee) return [node];
  return node.getChildren().flatMap((child) => findCalls(child, callee));
}

/** Returns the members of a union, or else the type itself. */
export const splitUnion = (type: ts.Type) => (type.isUnion() ? type.types : [type]);

/** Returns the public properties that Vedette declares, which excludes those of strings, arrays and `Error`. */
function listOwnProperties(type: ts.Type): ts.Symbol[] {
  const isOwnAndPublic = (declaration: ts.Declaration) =>
    !declaration.getSourceFile().isDeclarationFile &&
    !(ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier);
  return splitUnion(type)
    .flatMap((member) => member.getProperties())
    .filter(({ name, declarations = [] }) => /^[a-z]/i.test(name) && declarations.every(isOwnAndPublic));
}

const PRIMITIVE_TYPES = [
  [ts.TypeFlags.StringLike, "string"],
  [ts.TypeFlags.NumberLike, "number"],
  [ts.TypeFlags.BooleanLike, "boolean"],
] as const;

/** Lists the leaves of a JSON value as `PATH: TYPE`. The parts of a remedy are listed once, with the JSON output. */
function listFields(checker: ts.TypeChecker, type: ts.Type, path: string, parents: ts.Type[] = []): string[] {
  if (path.endsWith("remedy") || parents.includes(type)) return [path];
  const visit = (child: ts.Type, childPath: string) =>
    listFields(checker, child, childPath, [...parents, type]);
  return splitUnion(type).flatMap((member) => {
    if (member.flags & (ts.TypeFlags.Null | ts.TypeFlags.Undefined)) return [];
    if (member.flags & ts.TypeFlags.Any)
      throw new Error(`cannot resolve the type of the HTTP field "${path}"`);
    const primitive = PRIMITIVE_TYPES.find(([flags]) => member.flags & flags);
    if (primitive !== undefined) return [`${path}: ${primitive[1]}`];
    const element = member.getNumberIndexType();
    if (element !== undefined) return visit(element, `${path}[]`);
    const fields = listOwnProperties(member).flatMap((property) =>
      visit(checker.getTypeOfSymbol(property), path === "" ? property.name : `${path}.${property.name}`),
    );
    return fields.length > 0 ? fields : [`${path}: object`];
  });
}

const OPTIONS: ts.CompilerOptions = {
  strict: true,
  target: ts.ScriptTarget.ES2025,
  lib: ["lib.es2025.d.ts"],
  module: ts.ModuleKind.Preserve,
  types: [],
};

/** Parsed files by path and text. Parsing takes most of the time, and a test compiles several variants of the sources. */
const parsedFiles = new Map<string, ts.SourceFile>();

/** Loads a file and its imports: src/ and test/ through `read`, and of the packages only Zod, which infers many of the types. */
export function compile(read: ReadFile, entry: string) {
  const readFile = (fileName: string) => {
    const path = relative(repoRoot, fileName);
    if (/^(?:src|test)\//.test(path)) return read(path);
    return /node_modules\/(?:zod|@typescript)\//.test(path) ? ts.sys.readFile(fileName) : undefined;
  };
  const program = ts.createProgram([join(repoRoot, entry)], OPTIONS, {
    ...ts.createCompilerHost(OPTIONS),
    directoryExists: () => true, // another revision can have other directories
    readFile,
    fileExists: (fileName) => readFile(fileName) !== undefined,
    getSourceFile(fileName, version) {
      const text = readFile(fileName);
      if (text === undefined) return undefined;
      if (parsedFiles.get(fileName)?.text !== text)
        parsedFiles.set(fileName, ts.createSourceFile(fileName, text, version, true));
      return parsedFiles.get(fileName);
    },
  });
  return { program, checker: program.getTypeChecker(), file: program.getSourceFile(join(repoRoot, entry)) };
}
