// Reads facts from docs/reference/json-output.md. It has nested lists; the hand-written page of version 0.1.0 has tables.
import { listCode, listMatches, parseSections, type Row, type Section } from "./page-facts.ts";

/** An item such as "- `a`, `b` (TYPE): TEXT". The item of an error code or a kind has no type. */
const ITEM_PATTERN = /^( *)- ((?:`[^`]+`(?:, )?)+)(?: \((.+?)\)(?=:|$)|(?=:)).*$/gm;

/** Lists the documented fields of each output with their types and values, and the error codes. `a[].b` becomes `a.b`. */
export function listJsonFields(page: string): string[] {
  const sections = parseSections(page);
  return sections.flatMap((section) => {
    const { title, rows } = section;
    const prose = section.prose.replaceAll(ITEM_PATTERN, "");
    const fields = [
      ...listItemFields(section, sections),
      ...rows.flatMap(listRowFields),
      ...listCode(prose).filter((code) => /^[a-z][\w.]*$/.test(code)),
      ...listFieldsInBraces(prose),
    ];
    const outputs = title.startsWith("`")
      ? listCode(title).map((usage) => usage.replaceAll(/^vedette | --json| [A-Z]+\b/g, ""))
      : [`(${title.toLowerCase()})`];
    return outputs.flatMap((output) => fields.map((field) => `json ${output} ${field.replaceAll("[]", "")}`));
  });
}

/** Lists the fields in a section's lists. A link to a shared format stands for the fields of that section. */
function listItemFields(section: Section, sections: readonly Section[]): string[] {
  const listLinkedFields = (text: string, pattern: RegExp) =>
    listMatches(text, pattern)
      .flatMap((linked) => sections.filter((other) => other.title === linked && other !== section))
      .flatMap((other) => listItemFields(other, sections));
  /** The paths of the last item at each depth. */
  const parents: string[][] = [];
  const fields = [...section.prose.matchAll(ITEM_PATTERN)].flatMap(([, indent = "", names, type]) => {
    const depth = indent.length / 2;
    const prefixes = parents[depth - 1]?.map((path) => `${path}.`) ?? [""];
    const paths = prefixes.flatMap((prefix) => listCode(names).map((name) => prefix + name));
    parents[depth] = paths;
    if (type === undefined) return paths;
    return paths.flatMap((path) => [
      ...listTypeProperties(type).map((property) => `${path}: ${property}`),
      ...listLinkedFields(type, /\[(.+?)\]/g).map((field) => `${path}.${field}`),
    ]);
  });
  return [...listLinkedFields(section.prose, /^- The fields of \[(.+?)\]/gm), ...fields];
}

/** Returns the JSON type, such as `array or null`, the same with the type of the elements, and each possible value. */
function listTypeProperties(text: string): string[] {
  const type = text
    .replace("optional ", "")
    .replace(/`.*`/, "string")
    .replace(/^map/, "object")
    .replace("[remedy](#remedies)", "array")
    .replace(/^\[.*\)/, "object")
    .replace(/ of \[.*\)/, "");
  return [type.replace(/ of \S+/, ""), type, ...listCode(text).map((value) => `can be ${value}`)];
}

function listRowFields({ names, cells }: Row): string[] {
  const type = cells.Field === undefined ? "" : cells.Type;
  const children = [
    ...listFieldsInBraces(cells.Description),
    ...listCode((cells["Other fields"] ?? cells.Fields)?.replace(/ \(.*?\)/, "")),
  ];
  return names.flatMap((name) => [
    type ? `${name}: ${type}` : name,
    ...children.map((child) => `${name}.${child}`),
  ]);
}

/** Returns `a` and `b` for the notation `{a, b}`. */
function listFieldsInBraces(text = ""): string[] {
  return listMatches(text, /`\{([^`]+)\}`/g).flatMap((fields) => listMatches(fields, /(\w+)/g));
}
