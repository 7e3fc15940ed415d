// Reads the types in json-outputs.ts with the compiler, and converts them to plain data.
import ts from "@typescript/typescript6";
import { compile, splitUnion } from "../interfaces/type-facts.ts";
import { readRepoFile, repoFiles } from "../repo-files.ts";

/** The JSON values that a type allows. */
export interface JsonType {
  /** Several for a union such as `number | string`. A `map` is an object whose keys are data. */
  kinds: ("string" | "number" | "boolean" | "array" | "map" | "object")[];
  /** The possible strings, if they are a fixed set. */
  values: string[];
  isNullable: boolean;
  /** The type of the elements of an array or a map. */
  element: JsonType | null;
  /** The fields of an object. For a union, those of all members. */
  fields: JsonField[];
  /** The fields of each member, for a union of objects. */
  variants: JsonField[][];
}

export interface JsonField {
  name: string;
  /** The first paragraph of the docstring. The others are for developers. */
  description: string;
  isOptional: boolean;
  type: JsonType;
  /** Identifies the field's declaration, which `extends`, `Pick` and `Omit` preserve. */
  origin: object;
}

const PRIMITIVES = [
  [ts.TypeFlags.StringLike, "string"],
  [ts.TypeFlags.NumberLike, "number"],
  [ts.TypeFlags.BooleanLike, "boolean"],
] as const;

const joinLines = (text: string) => text.replaceAll(/\s*\n\s*/g, " ");

/** Compiles the table. Returns the fields of its interfaces, and the error codes with their docstrings. */
export function readJsonTypes() {
  const files = new Set(repoFiles);
  const { checker, file, program } = compile(
    (path) => (files.has(path) ? readRepoFile(path) : undefined),
    "test/docs/json-outputs.ts",
  );
  const readInterface = (name: string) => {
    const declaration = file?.statements.find(
      (each) => ts.isInterfaceDeclaration(each) && each.name.text === name,
    );
    if (declaration === undefined) throw new Error(`json-outputs.ts has no interface ${name}`);
    return convertType(checker, [checker.getTypeAtLocation(declaration)], name).fields;
  };
  return {
    conventions: readInterface("Conventions"),
    chapters: readInterface("JsonOutputs"),
    errorCodes: readErrorCodes(program),
  };
}

/** Converts the union of `types`. Throws for a type that is not JSON, such as `any` or `Map`. */
function convertType(checker: ts.TypeChecker, types: readonly ts.Type[], path: string): JsonType {
  const all = [...new Set(types.flatMap(splitUnion))];
  const members = all.filter(({ flags }) => !(flags & (ts.TypeFlags.Null | ts.TypeFlags.Undefined)));
  const getKind = (type: ts.Type): JsonType["kinds"][number] => {
    const primitive = PRIMITIVES.find(([flags]) => type.flags & flags);
    if (primitive !== undefined) return primitive[1];
    if (checker.isArrayType(type)) return "array";
    if (type.getStringIndexType() !== undefined) return "map";
    const properties = type.getProperties();
    if (properties.length > 0 && properties.every(({ flags }) => !(flags & ts.SymbolFlags.Method)))
      return "object";
    throw new Error(`${path} has the type ${checker.typeToString(type)}, which describes no JSON value`);
  };
  const selectKind = (kind: string) => members.filter((member) => getKind(member) === kind);
  const elements = [
    ...selectKind("array").flatMap((member) => member.getNumberIndexType() ?? []),
    ...selectKind("map").flatMap((member) => member.getStringIndexType() ?? []),
  ];
  const objects = selectKind("object");
  return {
    kinds: [...new Set(members.map(getKind))].toSorted(),
    // The compiler's order of a union depends on what it has checked before.
    values: members.every((member) => member.isStringLiteral())
      ? members.map(({ value }) => value).toSorted()
      : [],
    isNullable: all.some(({ flags }) => flags & ts.TypeFlags.Null),
    element: elements.length === 0 ? null : convertType(checker, elements, `${path}[]`),
    fields: convertFields(checker, objects, path),
    variants: objects.length < 2 ? [] : objects.map((member) => convertFields(checker, [member], path)),
  };
}

function convertFields(checker: ts.TypeChecker, objects: readonly ts.Type[], path: string): JsonField[] {
  const properties = Map.groupBy(objects.flatMap(listProperties), ({ name }) => name);
  return [...properties].map(([name, symbols]) => {
    const types = symbols.map((symbol) => checker.getTypeOfSymbol(symbol));
    const [first] = symbols;
    const docstring = ts.displayPartsToString(first?.getDocumentationComment(checker));
    return {
      name,
      description: joinLines(docstring.split("\n\n")[0] ?? ""),
      isOptional:
        symbols.length < objects.length ||
        types.flatMap(splitUnion).some(({ flags }) => flags & ts.TypeFlags.Undefined),
      type: convertType(checker, types, `${path}.${name}`),
      origin: first?.declarations?.[0] ?? symbols,
    };
  });
}

/**
 * Returns an object's properties, grouped by the type that declares them: the largest group first, each in source order.
 * The compiler's order scatters the properties of `Pick` and `Omit`.
 */
function listProperties(object: ts.Type): ts.Symbol[] {
  const getPosition = ({ declarations }: ts.Symbol) => declarations?.[0]?.pos ?? 0;
  const sorted = object
    .getProperties()
    .toSorted((a, b) => getPosition(a) - getPosition(b) || a.name.localeCompare(b.name));
  const groups = Map.groupBy(sorted, ({ declarations }) => declarations?.[0]?.parent);
  return [...groups.values()].toSorted((a, b) => b.length - a.length).flat();
}

/** The compiler attaches no docstring to the element of an array, so this reads the comments in `ERROR_CODES`. */
function readErrorCodes(program: ts.Program): Map<string, string> {
  const source = program.getSourceFiles().find(({ fileName }) => fileName.endsWith("/src/base/errors.ts"));
  const entries = source?.text.matchAll(/^ {2}\/\*\*((?:(?!\*\/)[^])+)\*\/\n {2}"([A-Z_]+)",$/gm) ?? [];
  return new Map(
    [...entries].map(([, comment = "", code = ""]) => [
      code,
      joinLines(comment.replaceAll(/^ +\* /gm, "")).trim(),
    ]),
  );
}
