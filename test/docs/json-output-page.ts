import { posix } from "node:path";
import GithubSlugger from "github-slugger";
import { ERROR_CODES } from "../../src/base/errors.ts";
import { readJsonTypes, type JsonField, type JsonType } from "./json-types.ts";
import { formatCode, joinBlocks } from "./markdown-builders.ts";

/** A section that other objects link to, instead of repeating its fields. */
interface SharedFormat {
  title: string;
  fields: readonly JsonField[];
}

/** The page does not repeat the codes of errors and findings, and the names of alerts and frameworks. */
const isListedElsewhere = (values: readonly string[]) => values.every((value) => /^[A-Z]/.test(value));

const isSharedFormat = ({ name }: JsonField) => /^[A-Z]/.test(name);

/** Renders the JSON reference from the types in json-outputs.ts. */
export function renderJsonOutputPage(): string {
  const { conventions, chapters, errorCodes } = readJsonTypes();
  const formats = chapters
    .flatMap(({ type }) => type.fields)
    .filter(isSharedFormat)
    .map(({ name, type }) => ({
      title: name,
      fields: omitHeader(findField(type.fields, "main").type.fields),
    }));
  const getConvention = (name: string) => findField(conventions, name).type;
  const codeItems = ERROR_CODES.map((code) => {
    const meaning = errorCodes.get(code);
    if (meaning === undefined) throw new Error(`${code} has no docstring in ERROR_CODES`);
    return `- ${formatCode(code)}: ${formatDocstring(meaning)}`;
  });
  const chapterBlocks = chapters.flatMap(({ name, type }) => [
    `## ${name}`,
    ...type.fields.map((section) => renderSection(section, formats)),
  ]);
  return `# JSON output

With \`--json\`, a command prints one JSON object on standard output. A command that fails prints an [error](#errors).
\`vedette logs\`, \`vedette slowlog\` and \`vedette history --events\` print one object per line instead (JSON Lines). The
[exit codes](cli.md#exit-codes) are the same as without \`--json\`.

\`\`\`sh
vedette status --json | jq -r .master.node
\`\`\`

## Conventions

Each object has the following fields, which the lists below omit. JSON Lines output has neither.

${renderFields(getConvention("header").fields, [])}

These rules apply to all outputs:

- \`null\` means that a value is unknown or does not apply. An optional field may be absent.
- Times are ISO 8601 strings in UTC. Key expiry times in a backup manifest are Unix time in milliseconds, as in Redis.
- Sizes are in bytes. Durations have their unit in the field name, and \`seconds\` is the duration of the command.
- A nested list has the fields of an object, or of each element of an array or a map. A map is an object whose keys are data.
- The wording of messages, reasons and descriptions may change. In scripts, use codes and states instead.

With \`--dry-run\`, a command prints its plan instead of its result. Most plans have \`steps\`, whose format may change. The
sections below list some of the other fields. Except for the cases under \`vedette up\`, every plan also has:

${renderFields(getConvention("plan").fields, [])}

## Errors

A command that fails before it has printed a result prints this object on one line, with \`schema\` but without \`cluster\`.
It also prints the error as text on standard error. An unhealthy cluster is a result, not an error.

${renderFields(omitHeader(getConvention("error").fields), [])}

The exit code is 2 for \`USAGE\` and \`INVALID_CONFIG\`, and otherwise 1.

${codeItems.join("\n")}

## Remedies

A \`remedy\` is a suggested fix as an array of parts. The \`action\` next to it is the same as text. A string part is
prose. The other parts are objects with a \`type\`:

${renderVariants(getConvention("remedyPart"), "type")}

The remedies of findings and checklist items are adapted to the cluster's runtime, so they never have the last three types.

\`\`\`json
["free up disk space, then run ", { "type": "command", "args": ["start", "redis-slave-1"] }]
\`\`\`

Read the prose before you run a command from a remedy. It may name a condition, or warn of data loss.

${joinBlocks(...chapterBlocks)}`;
}

function findField(fields: readonly JsonField[], name: string): JsonField {
  const field = fields.find((each) => each.name === name);
  if (field === undefined) throw new Error(`json-outputs.ts lacks the field ${name}`);
  return field;
}

const hasField = (fields: readonly JsonField[], name: string) => fields.some((each) => each.name === name);

/** The introduction describes the header. In an object without `schema`, `cluster` is ordinary data. */
const omitHeader = (fields: readonly JsonField[]) =>
  hasField(fields, "schema") ? fields.filter(({ name }) => name !== "schema" && name !== "cluster") : fields;

/** Makes a docstring's links, which start at the repository root, relative to the page. */
const formatDocstring = (text: string) =>
  text.replaceAll(/(?<=\]\()docs\/[^)]+/g, (path) => posix.relative("docs/reference", path));

const formatLink = (title: string) => `[${title}](#${new GithubSlugger().slug(title)})`;

function renderSection(section: JsonField, allFormats: readonly SharedFormat[]): string {
  const { name, description, type } = section;
  const commands = name.split(", ").map((command) => formatCode(`vedette ${command} --json`));
  const outputs = type.fields.flatMap(({ name: caption, type: output }) => {
    const formats = allFormats.filter(({ title }) => title !== name || caption !== "main");
    const lacksCluster = hasField(output.fields, "schema") && !hasField(output.fields, "cluster");
    return [
      caption === "main" ? "" : `${caption}:`,
      renderOutput(output, formats),
      lacksCluster ? "This output has no `cluster`." : "",
    ];
  });
  return joinBlocks(
    `### ${isSharedFormat(section) ? name : commands.join(", ")}`,
    formatDocstring(description),
    ...outputs,
  );
}

function renderOutput(output: JsonType, formats: readonly SharedFormat[]): string {
  if (output.variants.length === 0 || !hasField(output.fields, "kind"))
    return renderFields(omitHeader(output.fields), formats);
  const common = output.fields.filter(({ name, isOptional }) => !isOptional && name !== "kind");
  return joinBlocks(
    renderFields(common, formats),
    "`kind` selects the other fields:",
    renderVariants(output, "kind"),
  );
}

/** Renders a union of objects, with one item for each value of the field `discriminant`. */
function renderVariants({ fields, variants }: JsonType, discriminant: string): string {
  const lines = variants.flatMap((variant) => {
    const { type, description } = findField(variant, discriminant);
    const own = variant.filter(({ name }) => findField(fields, name).isOptional);
    return [
      `- ${type.values.map(formatCode).join(", ")}: ${formatDocstring(description)}`,
      ...listItems(own, []).map(indent),
    ];
  });
  return lines.join("\n");
}

function renderFields(all: readonly JsonField[], formats: readonly SharedFormat[]): string {
  const { format, fields } = splitSharedFormat(all, formats);
  const reference = format === undefined ? [] : [`- The fields of ${formatLink(format.title)}`];
  return [...reference, ...listItems(fields, formats)].join("\n");
}

/** Finds the shared format that an object has or extends, and returns the fields that the object adds to it. */
function splitSharedFormat(fields: readonly JsonField[], formats: readonly SharedFormat[]) {
  const includes = (list: readonly JsonField[], field: JsonField) =>
    list.some(({ origin }) => origin === field.origin);
  const format = formats.find((each) => each.fields.every((field) => includes(fields, field)));
  return { format, fields: fields.filter((field) => !includes(format?.fields ?? [], field)) };
}

const indent = (line: string) => `  ${line}`;

/** Returns the lines of a nested list of fields. Fields that differ only in their names share an item. */
function listItems(fields: readonly JsonField[], formats: readonly SharedFormat[]): string[] {
  return [...Map.groupBy(fields, (field) => describeField(field, formats))].flatMap(([text, group]) =>
    `- ${group.map(({ name }) => formatCode(name)).join(", ")} ${text}`.split("\n"),
  );
}

/** Returns the part of a field's item that follows its name: the type, the description and the nested list. */
function describeField(
  { name, type, isOptional, description }: JsonField,
  formats: readonly SharedFormat[],
): string {
  const isRemedy = name === "remedy";
  const { format, fields } = splitSharedFormat(isRemedy ? [] : (type.element ?? type).fields, formats);
  const objectName = format === undefined ? null : formatLink(format.title);
  const typeName = isRemedy ? "[remedy](#remedies)" : formatType(type, objectName);
  const head = `(${isOptional ? "optional " : ""}${typeName}${type.isNullable ? " or null" : ""})`;
  return [
    description === "" ? head : `${head}: ${formatDocstring(description)}`,
    ...listItems(fields, formats).map(indent),
  ].join("\n");
}

/** Formats a type as, for example, `number`, `array of strings` or a list of values. */
function formatType({ kinds, values, element }: JsonType, objectName: string | null): string {
  if (element === null)
    return objectName ?? (isListedElsewhere(values) ? kinds.join(" or ") : values.map(formatCode).join(", "));
  if (element.fields.length > 0)
    return objectName === null ? kinds.join() : `${kinds.join()} of ${objectName}`;
  const elementNames = [...element.kinds, ...(element.isNullable ? ["null"] : [])];
  return `${kinds.join()} of ${elementNames.map((kind) => `${kind}s`).join("/")}`;
}
