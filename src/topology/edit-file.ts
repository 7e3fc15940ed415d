import { isMap, isScalar, parseDocument, stringify } from "yaml";

/**
 * The text of a topology file with another value for one key, and all else as somebody wrote it, comments included.
 *
 * @param value null: the key goes
 */
export function withKey(text: string, path: readonly [string, ...string[]], value: string | null): string {
  const document = parseDocument(text);
  const node = document.getIn(path, true);
  const [from, to] = (isScalar(node) && node.range) || [];
  if (value !== null && from !== undefined)
    return `${text.slice(0, from)}${stringify(value).trim()}${text.slice(to)}`;
  const [key, ...below] = path;
  const root = document.contents;
  if (below.length === 0 && (root === null || (isMap(root) && root.flow !== true)))
    return value === null ? withoutLine(text, from, to) : `${lines(text)}${stringify({ [key]: value })}`;
  // Anew and not in the text: where a new key belongs depends on how the file is written.
  if (value === null) document.deleteIn(path);
  else document.setIn(path, value);
  return document.toString({ lineWidth: 0 });
}

function lines(text: string): string {
  return text === "" || text.endsWith("\n") ? text : `${text}\n`;
}

/** The value of a key of the whole file stands on its line. */
function withoutLine(text: string, from: number | undefined, to = 0): string {
  if (from === undefined) return text;
  const end = text.indexOf("\n", to);
  return text.slice(0, text.lastIndexOf("\n", from) + 1) + (end === -1 ? "" : text.slice(end + 1));
}

/** Dotted path of a key → its value; undefined leaves the key alone. */
type TopologyValues = Record<string, string | number | undefined>;

/** The text of a topology with these keys set, whatever it says of them itself. It must be sound YAML. */
export function setKeys(text: string, values: TopologyValues): string {
  return edit(text, values, true);
}

/** As `setKeys`, but a key that the text has keeps its value. */
export function fillKeys(text: string, values: TopologyValues): string {
  return edit(text, values, false);
}

function edit(text: string, values: TopologyValues, replace: boolean): string {
  const given = parseDocument(text);
  const document = isMap(given.contents) ? given : parseDocument("{}");
  for (const [path, value] of Object.entries(values)) {
    const keys = path.split(".");
    if (value === undefined || (document.hasIn(keys) && !replace)) continue;
    makeRoom(document, keys);
    document.setIn(keys, value);
  }
  return document.toString();
}

/** `redis:` with nothing behind it is an empty mapping to us, and null to YAML, into which no key can be put. */
function makeRoom(document: ReturnType<typeof parseDocument>, keys: readonly string[]): void {
  for (let depth = 1; depth < keys.length; depth++) {
    const around = keys.slice(0, depth);
    const found = document.getIn(around, true);
    if (isScalar(found) && found.value === null) document.deleteIn(around);
  }
}
