import { isMap, isScalar, stringify, YAMLMap, type Document } from "yaml";
import { tryOrNull, UsageError } from "../base/errors.ts";
import { advise, CONFIG_FILE } from "../base/remedy.ts";
import { parseYamlDocument, parseYamlSyntax, replaceBareCarriageReturns } from "./yaml-document.ts";

type KeyPath = readonly [string, ...string[]];

/**
 * Returns the text of a configuration file with one key changed. The rest of the file, including comments, is
 * preserved.
 *
 * @param value the new value, which may be untrusted, or null to remove the key
 * @throws {UsageError} if another key would change too, as it does through a YAML alias
 */
export function withConfigKey(text: string, path: KeyPath, value: string | null): string {
  const expected = listValues(text)?.filter(([key]) => !isOnPath(key, path));
  const isExact = (edited: string) => {
    const values = listValues(edited);
    const others = values?.filter(([key]) => !isOnPath(key, path));
    const actual = values?.find(([key]) => key === path.join("."))?.[1];
    return (
      values !== null &&
      actual === (value ?? undefined) &&
      JSON.stringify(others) === JSON.stringify(expected)
    );
  };
  // The meaning of patched text depends on its surroundings: in a flow mapping, a comma starts another key.
  for (const edit of [patchText, serializeWithKey]) {
    const edited = tryOrNull(() => edit(replaceBareCarriageReturns(text), path, value));
    if (edited !== null && isExact(edited)) return edited;
  }
  throw new UsageError(
    `changing ${path.join(".")} in vedette.yaml: the edit would change other keys too; nothing was changed`,
    { next: advise`write ${path.join(".")} in ${CONFIG_FILE} without a YAML anchor or alias` },
  );
}

/** Lists the values of a file that are not mappings, or are empty ones, by dotted key. Null if the YAML is malformed. */
function listValues(text: string): [string, unknown][] | null {
  const flatten = (value: unknown, keys: string[]): [string, unknown][] =>
    typeof value === "object" && value !== null && !Array.isArray(value) && Object.keys(value).length > 0
      ? Object.entries(value).flatMap(([key, child]) => flatten(child, [...keys, key]))
      : [[keys.join("."), value]];
  const { value, isWellFormed } = parseYamlDocument(text, "vedette.yaml");
  return isWellFormed ? flatten(value, []) : null;
}

/** Returns true for the dotted key of `path` and of its parents, which are values only while they are empty. */
function isOnPath(key: string, path: KeyPath): boolean {
  return key === "" || `${path.join(".")}.`.startsWith(`${key}.`);
}

/** Edits the text in place, which keeps its layout. Returns null if the position of a new key depends on the YAML style. */
function patchText(text: string, path: KeyPath, value: string | null): string | null {
  const document = parseYamlSyntax(text);
  const node = document.getIn(path, true);
  const [from, to] = (isScalar(node) && node.range) || [];
  // A key without a value, such as a bare `binaries:`, has no text to replace.
  if (value !== null && from !== undefined)
    return from === to ? null : `${text.slice(0, from)}${stringify(value).trim()}${text.slice(to)}`;
  const [key, ...nestedPath] = path;
  const root = document.contents;
  if (nestedPath.length > 0 || !(root === null || (isMap(root) && root.flow !== true))) return null;
  return value === null
    ? removeLine(text, from, to)
    : `${ensureTrailingNewline(text)}${stringify({ [key]: value })}`;
}

function serializeWithKey(text: string, path: KeyPath, value: string | null): string {
  const document = parseYamlSyntax(text);
  replaceNullParents(document, path);
  if (value === null) document.deleteIn(path);
  else document.setIn(path, value);
  return document.toString({ lineWidth: 0 });
}

function ensureTrailingNewline(text: string): string {
  return text === "" || text.endsWith("\n") ? text : `${text}\n`;
}

/** Removes a top-level key by deleting the line that contains its value, given as a range of offsets. */
function removeLine(text: string, from: number | undefined, to = 0): string {
  if (from === undefined) return text;
  const end = text.indexOf("\n", to);
  return text.slice(0, text.lastIndexOf("\n", from) + 1) + (end === -1 ? "" : text.slice(end + 1));
}

/** Maps dotted key paths to values. An undefined value leaves the key unchanged. */
type ConfigValues = Record<string, string | number | undefined>;

/**
 * Returns the text of a configuration file with these keys set, overwriting existing values. The text must be
 * valid YAML.
 */
export function setConfigKeys(text: string, values: ConfigValues): string {
  return editKeys(text, values, true);
}

/**
 * Returns the text of a configuration file with these keys added. Keys that are already set keep their
 * values.
 */
export function addMissingConfigKeys(text: string, values: ConfigValues): string {
  return editKeys(text, values, false);
}

function editKeys(text: string, values: ConfigValues, replace: boolean): string {
  const parsed = parseYamlSyntax(text);
  const document = isMap(parsed.contents) ? parsed : parseYamlSyntax("{}");
  for (const [path, value] of Object.entries(values)) {
    const keys = path.split(".");
    if (value === undefined || (document.hasIn(keys) && !replace)) continue;
    replaceNullParents(document, keys);
    document.setIn(keys, value);
  }
  return document.toString();
}

/**
 * Replaces empty parent sections such as a bare `redis:` with mappings, and keeps their comments. YAML parses
 * them as null, and a key cannot be set inside null.
 */
function replaceNullParents(document: Document, keys: readonly string[]): void {
  for (let depth = 1; depth < keys.length; depth++) {
    const parentPath = keys.slice(0, depth);
    const parent = document.getIn(parentPath, true);
    if (isScalar(parent) && parent.value === null)
      document.setIn(parentPath, Object.assign(new YAMLMap(), { commentBefore: parent.comment }));
  }
}
