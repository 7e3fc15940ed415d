import type { z } from "zod";
import { DURATION_PATTERN, SIZE_PATTERN } from "../../src/base/units.ts";
import { createConfigJsonSchema } from "../../src/config/config-schema.ts";
import { ALERT_NAMES } from "../../src/config/settings/alert-defaults.ts";
import {
  getDefaultRedisDirectives,
  PROFILE_DIRECTIVES,
  SIZE_DIRECTIVES,
  type DirectiveSet,
} from "../../src/config/settings/tuning-profiles.ts";
import { formatCode, formatSentence, formatText, joinBlocks, renderTable } from "./markdown-builders.ts";
import { OFF_PATTERN, SWITCH_PATTERN } from "../../src/config/value-schemas.ts";
import { getDurabilityDirectives } from "../../src/config/settings/durability.ts";

type Schema = z.core.JSONSchema.JSONSchema;

const INTRODUCTION = `# Configuration reference

Vedette reads \`vedette.yaml\` from the current directory, or the file that \`--file\` names. Without a file, it uses the
defaults. \`vedette init\` writes a short file, \`vedette validate\` checks it, \`vedette config show\` prints each
effective value with its source, and \`vedette up\` [applies changes](../guides/maintenance.md).

A dot in a key stands for nesting: \`redis.port\` is \`port\` under \`redis\`. A required key is required only if its parent is present.

## Values

| Type | Examples | Notes |
| --- | --- | --- |
| Duration | \`500ms\`, \`5s\`, \`1.5h\`, \`1h30m\`, \`7 days\`, \`2w\` | A unit is required. Months and years are refused, and so is \`M\`. Options such as \`--wait\` take the same values. |
| Size | \`1024\`, \`512kb\`, \`1.5 GB\`, \`2Gi\` | As in Redis, \`gb\` is 1024³ bytes and \`g\` is 1000³, in any case. \`Gi\` and \`GiB\` equal \`gb\`. |
| Switch, boolean | \`on\`, \`Yes\`, \`true\`; \`off\`, \`No\`, \`false\` | The three pairs are interchangeable. |
| Path | \`backups\`, \`/srv/redis\` | A relative path starts at the directory of the file. URLs, \`~\` and variables such as \`$HOME\` are refused, also in options. For a bucket, set \`backup.s3.url\`. |

The sizes and switches of Redis's own directives under \`config\` take these forms too. An included file has the syntax of Redis.
See the [limits](limits.md#input-files) for the encoding and size of files.`;

const ROOT = createConfigJsonSchema() as Schema;

/** Renders the configuration reference from the JSON Schema of `vedette.yaml`. */
export function renderConfigurationPage(): string {
  const keys = listChildKeys(ROOT, "");
  const isSection = ({ schema, path }: Key) => listChildKeys(schema, path).length > 0;
  return joinBlocks(
    INTRODUCTION,
    "## Top-level keys",
    renderKeys(keys.filter((key) => !isSection(key))),
    ...keys
      .filter(isSection)
      .toSorted((a, b) => a.path.localeCompare(b.path))
      .map(renderSection),
    renderRedisDirectives(),
  );
}

function renderRedisDirectives(): string {
  const formatDirectives = (directives: DirectiveSet) =>
    Object.entries(directives).flatMap(([name, lines]) =>
      lines.map((args) => formatCode([name, ...args].join(" "))),
    );
  const renderPresets = (key: string, presets: Record<string, DirectiveSet>) =>
    renderTable(
      [key, "Directives"],
      Object.entries(presets).map(([name, directives]) => [
        formatCode(name),
        formatDirectives(directives).join(", "),
      ]),
    );
  return joinBlocks(
    "## Default Redis directives",
    "With three replicas, each data node starts with the following directives. `size`, `profile`, `redis.config` and `redis.nodes.NODE.config` override them, in this order. `durability` sets the `min-replicas-*` directives, which are 0 and 10 with `async`. Unless you set `repl-backlog-size`, Vedette limits it to a quarter of `maxmemory`. A node with an AOF gets only the first `save` line.",
    formatDirectives({ ...getDefaultRedisDirectives(3), ...getDurabilityDirectives("fenced", 3, false) })
      .map((directive) => `- ${directive}`)
      .join("\n"),
    renderPresets("Size", SIZE_DIRECTIVES),
    renderPresets("Profile", PROFILE_DIRECTIVES),
  );
}

interface Key {
  path: string;
  schema: Schema;
  isRequired: boolean;
}

function renderSection(section: Key): string {
  const { description, defaultValue } = splitDescription(section);
  const switchText =
    defaultValue === undefined
      ? ""
      : ` Set it to \`on\`, \`off\` or a mapping. Default: ${formatCode(defaultValue)}.`;
  return joinBlocks(
    `## ${section.path}`,
    formatSentence(description) + switchText,
    renderKeys(listDescendantKeys(section)),
  );
}

function renderKeys(keys: readonly Key[]): string {
  const rows = keys.flatMap((key) => {
    const { description, defaultValue } = splitDescription(key);
    // A mapping that only groups other keys needs no row.
    if (description === "") return [];
    const defaultText = key.isRequired ? "required" : formatDefault(defaultValue);
    return [[formatCode(key.path), formatType(key.schema), defaultText, formatSentence(description)]];
  });
  return renderTable(["Key", "Type", "Default", "Description"], rows);
}

function listDescendantKeys({ schema, path }: Key): Key[] {
  return listChildKeys(schema, `${path}.`).flatMap((key) => [key, ...listDescendantKeys(key)]);
}

function listChildKeys(parent: Schema, prefix: string): Key[] {
  // The properties of a `config` mapping are the Redis directives, which Redis documents.
  if (prefix.endsWith(".config.")) return [];
  return listAlternatives(parent).flatMap(({ properties = {}, required = [], additionalProperties }) => {
    // All alerts have the same keys, and so do all nodes and all users.
    const children = prefix.endsWith(".alerts.")
      ? { ALERT: properties[ALERT_NAMES[0] ?? ""] }
      : prefix.endsWith(".nodes.")
        ? { NODE: additionalProperties }
        : prefix === "security.users."
          ? { USER: additionalProperties }
          : properties;
    return Object.entries(children).flatMap(([name, schema]) =>
      typeof schema === "object"
        ? [{ path: prefix + name, schema, isRequired: required.includes(name) }]
        : [],
    );
  });
}

/** Returns the schema and every schema that it refers to or offers as an alternative. */
function listAlternatives(schema: Schema): Schema[] {
  const target = ROOT.$defs?.[schema.$ref?.replace("#/$defs/", "") ?? ""];
  return [schema, ...(target === undefined ? (schema.anyOf ?? []) : [target]).flatMap(listAlternatives)];
}

/** Splits a description such as `The Grafana port; default: 3001`. Throws if a key with a value has none. */
function splitDescription({ path, schema }: Key): { description: string; defaultValue: string | undefined } {
  const text = listAlternatives(schema).find((each) => each.description !== undefined)?.description ?? "";
  if (text === "" && listChildKeys(schema, `${path}.`).length === 0)
    throw new Error(`describe the key ${path}`);
  const [description = "", defaultValue] = text.split("; default: ");
  return { description, defaultValue };
}

/** Words that describe a default but are not a value that the key accepts. */
const DESCRIPTIVE_DEFAULTS = new Set(["all", "generated", "never", "none"]);

function formatDefault(value = ""): string {
  return /^\S+$/.test(value) && !DESCRIPTIVE_DEFAULTS.has(value) ? formatCode(value) : formatText(value);
}

function formatType(schema: Schema): string {
  const alternatives = listAlternatives(schema);
  if (alternatives.some(({ pattern }) => pattern === SIZE_PATTERN.source)) return "size";
  return alternatives
    .filter((each) => !isOtherSpelling(each, alternatives))
    .flatMap(describeAlternative)
    .join(", ")
    .replace(/, ([^,]*)$/, " or $1");
}

/** Returns true for the other spellings of a switch, which the introduction lists once. */
function isOtherSpelling({ type, pattern, const: value }: Schema, alternatives: Schema[]): boolean {
  if (pattern === SWITCH_PATTERN.source || pattern === OFF_PATTERN.source || value === false) return true;
  return type === "boolean" && alternatives.some((each) => each.enum?.includes("on"));
}

function describeAlternative(schema: Schema): string[] {
  const { type, pattern, minimum, maximum, items } = schema;
  const values = schema.const === undefined ? schema.enum : [schema.const];
  if (values !== undefined) return values.map((value) => formatCode(String(value)));
  if (type === undefined || type === "null") return [];
  if (type === "object") return ["mapping"];
  if (type === "array")
    return [
      typeof items === "object" && "type" in items && items.type === "object" ? "list of mappings" : "list",
    ];
  if (pattern === DURATION_PATTERN.source) return ["duration"];
  if (maximum === 65_535) return ["port"];
  return [maximum === undefined ? String(type) : `${String(type)} (${minimum} to ${maximum})`];
}
