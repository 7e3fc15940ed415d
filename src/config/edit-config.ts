import { isMap, isScalar, parseDocument, stringify, YAMLMap } from "yaml";

/**
 * Returns the text of a configuration file with one key changed. The rest of the file, including comments, is
 * preserved.
 *
 * @param value the new value, or null to remove the key
 */
export function withConfigKey(
  text: string,
  path: readonly [string, ...string[]],
  value: string | null,
): string {
  const document = parseDocument(text);
  const node = document.getIn(path, true);
  const [from, to] = (isScalar(node) && node.range) || [];
  // A key without a value, such as a bare `binaries:`, has no text to replace.
  const isBareKey = value !== null && from !== undefined && from === to;
  if (value !== null && from !== undefined && !isBareKey)
    return `${text.slice(0, from)}${stringify(value).trim()}${text.slice(to)}`;
  const [key, ...nestedPath] = path;
  const root = document.contents;
  if (!isBareKey && nestedPath.length === 0 && (root === null || (isMap(root) && root.flow !== true)))
    return value === null
      ? removeLine(text, from, to)
      : `${ensureTrailingNewline(text)}${stringify({ [key]: value })}`;
  // Serialize the document again instead of patching the text, because the position of a new key depends on
  // the file's YAML style.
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
  const parsed = parseDocument(text);
  const document = isMap(parsed.contents) ? parsed : parseDocument("{}");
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
function replaceNullParents(document: ReturnType<typeof parseDocument>, keys: readonly string[]): void {
  for (let depth = 1; depth < keys.length; depth++) {
    const parentPath = keys.slice(0, depth);
    const parent = document.getIn(parentPath, true);
    if (isScalar(parent) && parent.value === null)
      document.setIn(parentPath, Object.assign(new YAMLMap(), { commentBefore: parent.comment }));
  }
}
