import { isMap, isScalar, parseDocument, stringify } from "yaml";

/**
 * The text of a topology file with another value for one key, and all else as somebody wrote it, comments included.
 *
 * @param value null: the key goes
 */
export function withConfigKey(
  text: string,
  path: readonly [string, ...string[]],
  value: string | null,
): string {
  const document = parseDocument(text);
  const node = document.getIn(path, true);
  const [from, to] = (isScalar(node) && node.range) || [];
  if (value !== null && from !== undefined)
    return `${text.slice(0, from)}${stringify(value).trim()}${text.slice(to)}`;
  const [key, ...nestedPath] = path;
  const root = document.contents;
  if (nestedPath.length === 0 && (root === null || (isMap(root) && root.flow !== true)))
    return value === null
      ? removeLine(text, from, to)
      : `${ensureTrailingNewline(text)}${stringify({ [key]: value })}`;
  // Anew and not in the text: where a new key belongs depends on how the file is written.
  if (value === null) document.deleteIn(path);
  else document.setIn(path, value);
  return document.toString({ lineWidth: 0 });
}

function ensureTrailingNewline(text: string): string {
  return text === "" || text.endsWith("\n") ? text : `${text}\n`;
}

/** The value of a key of the whole file stands on its line. */
function removeLine(text: string, from: number | undefined, to = 0): string {
  if (from === undefined) return text;
  const end = text.indexOf("\n", to);
  return text.slice(0, text.lastIndexOf("\n", from) + 1) + (end === -1 ? "" : text.slice(end + 1));
}

/** Dotted path of a key → its value; undefined leaves the key alone. */
type ConfigValues = Record<string, string | number | undefined>;

/** The text of a topology with these keys set, whatever it says of them itself. It must be sound YAML. */
export function setConfigKeys(text: string, values: ConfigValues): string {
  return editKeys(text, values, true);
}

/** As `setKeys`, but a key that the text has keeps its value. */
export function addMissingConfigKeys(text: string, values: ConfigValues): string {
  return editKeys(text, values, false);
}

function editKeys(text: string, values: ConfigValues, replace: boolean): string {
  const parsed = parseDocument(text);
  const document = isMap(parsed.contents) ? parsed : parseDocument("{}");
  for (const [path, value] of Object.entries(values)) {
    const keys = path.split(".");
    if (value === undefined || (document.hasIn(keys) && !replace)) continue;
    removeNullParents(document, keys);
    document.setIn(keys, value);
  }
  return document.toString();
}

/** `redis:` with nothing behind it is an empty mapping to us, and null to YAML, into which no key can be put. */
function removeNullParents(document: ReturnType<typeof parseDocument>, keys: readonly string[]): void {
  for (let depth = 1; depth < keys.length; depth++) {
    const parentPath = keys.slice(0, depth);
    const parent = document.getIn(parentPath, true);
    if (isScalar(parent) && parent.value === null) document.deleteIn(parentPath);
  }
}
