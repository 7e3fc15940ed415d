import * as z from "zod";
import { REDIS_SECTION, SENTINEL_SECTION } from "./settings/node-settings.ts";
import { ROOT_SECTION } from "./settings/cluster-settings.ts";
import { zodRequirementError } from "./value-schemas.ts";
import type { ConfigProblemCollector } from "./config-problems.ts";
import { formatTypoSuggestion } from "../base/typo-suggestions.ts";
import { listKnownDirectives, type ConfFileKind } from "./directives.ts";
import { findKeyHint } from "./key-hints.ts";
import { getReservedDirectiveHint } from "./reserved-directives.ts";

/** The contents of a configuration file after schema validation, before defaults and units are applied. */
export type RawConfig = Record<string, unknown>;

let cachedSchema: z.ZodType<RawConfig> | null = null;

/**
 * Returns the cached schema of the entire configuration file. Cross-field rules are checked separately by
 * `checkTopologyRules`.
 */
export function getConfigSchema(): z.ZodType<RawConfig> {
  return (cachedSchema ??= createConfigSchema());
}

/**
 * Builds the schema of the configuration file.
 *
 * @param raw the only file content that the schema must validate. The keys that it does not use are omitted, because
 *   building the full schema takes longer than starting Node.js.
 */
export function createConfigSchema(raw?: Record<PropertyKey, unknown>): z.ZodType<RawConfig> {
  return z.strictObject(
    {
      ...ROOT_SECTION.createMappingSchema(raw).shape,
      redis: REDIS_SECTION.createSchema(raw && (raw["redis"] ?? null)),
      sentinel: SENTINEL_SECTION.createSchema(raw && (raw["sentinel"] ?? null)),
    },
    zodRequirementError("be a mapping of keys such as name, redis and sentinel"),
  );
}

/** Returns the keys that are valid in the section at `path`, for typo suggestions. */
export function listConfigKeys(path: readonly PropertyKey[]): string[] {
  let schema: z.core.$ZodType = getConfigSchema();
  for (const step of path) {
    schema = unwrapSchema(schema);
    if (schema instanceof z.ZodRecord) schema = schema.valueType;
    else if (schema instanceof z.ZodArray) schema = schema.element;
    else if (schema instanceof z.ZodObject) schema = schema.shape[String(step)] ?? z.never();
    else return [];
  }
  const inner = unwrapSchema(schema);
  return inner instanceof z.ZodObject ? Object.keys(inner.shape) : [];
}

function unwrapSchema(schema: z.core.$ZodType): z.core.$ZodType {
  if (schema instanceof z.ZodOptional || schema instanceof z.ZodNullable)
    return unwrapSchema(schema.unwrap());
  if (schema instanceof z.ZodUnion)
    return unwrapSchema(
      schema.options.find((option) => unwrapSchema(option) instanceof z.ZodObject) ?? z.never(),
    );
  return schema;
}

type Issue = z.core.$ZodIssue;

/**
 * The first validation uses a partial schema, because a CLI command reads only one file. Long-running
 * processes read it again and use the cached full schema.
 */
let isFirstValidation = true;

/**
 * Validates a parsed document against the schema and reports every violation.
 *
 * Invalid values are omitted from the result, so that the cross-field rules can still check the rest of the
 * file.
 */
export function validateConfigSchema(value: unknown, problems: ConfigProblemCollector): RawConfig {
  const schema = isFirstValidation && isContainer(value) ? createConfigSchema(value) : getConfigSchema();
  isFirstValidation = false;
  // Each round removes at least one invalid value. Several rounds may be needed, because a failing union
  // hides other errors inside it.
  for (let round = 0; round < 1000; round++) {
    const parsed = schema.safeParse(value ?? {}, { jitless: true });
    if (parsed.success) return parsed.data;
    const issues = parsed.error.issues.flatMap(expandUnionIssue);
    for (const issue of issues) reportIssue(issue, value, problems);
    for (const issue of issues) {
      if (issue.path.length === 0 && issue.code !== "unrecognized_keys") return {};
      removeInvalidValue(value, issue);
    }
  }
  return {};
}

function reportIssue(issue: Issue, value: unknown, problems: ConfigProblemCollector): void {
  const key = formatKeyPath(issue.path);
  if (issue.code !== "unrecognized_keys") {
    const found = getValueAt(value, issue.path);
    if (found === undefined && key !== "") return reportMissing(issue, problems);
    problems.error(key === "" ? null : key, issue.message, { found });
    return;
  }
  const known = listConfigKeys(issue.path);
  for (const unknown of issue.keys) {
    const parentName = key === "" ? "vedette.yaml" : key;
    problems.error(key === "" ? unknown : `${key}.${unknown}`, `is not a known key in ${parentName}`, {
      atKey: true,
      hint:
        findKeyHint(key, unknown) ??
        formatTypoSuggestion(unknown, known) ??
        `known keys: ${known.join(", ")}`,
    });
  }
}

/** Reports a missing required key at its parent section, such as `requires from: an e-mail address`. */
function reportMissing({ path, message }: Issue, problems: ConfigProblemCollector): void {
  const expected = message.replace(/^must be /, "");
  problems.error(formatKeyPath(path.slice(0, -1)), `requires ${String(path.at(-1))}: ${expected}`);
}

/**
 * Replaces a union error with the nested errors that caused it. Zod fails the entire union when a list or
 * mapping has the right type but invalid contents.
 */
function expandUnionIssue(issue: Issue): Issue[] {
  if (issue.code !== "invalid_union") return [issue];
  const isNested = ({ path, code }: Issue) => path.length > 0 || code === "unrecognized_keys";
  const matchingBranch = issue.errors.find((branch) => branch.length > 0 && branch.every(isNested));
  if (matchingBranch === undefined) return [issue];
  return matchingBranch.flatMap((nested) =>
    expandUnionIssue({ ...nested, path: [...issue.path, ...nested.path] }),
  );
}

function formatKeyPath(path: readonly PropertyKey[]): string {
  return path.reduce<string>((key, step) => {
    if (typeof step === "number") return `${key}[${step}]`;
    return key === "" ? String(step) : `${key}.${String(step)}`;
  }, "");
}

function getValueAt(value: unknown, path: readonly PropertyKey[]): unknown {
  return path.reduce<unknown>((parent, step) => (isContainer(parent) ? parent[step] : undefined), value);
}

function removeInvalidValue(value: unknown, issue: Issue): void {
  if (issue.code === "unrecognized_keys") {
    const parent = getValueAt(value, issue.path);
    if (isContainer(parent)) for (const key of issue.keys) delete parent[key];
    return;
  }
  // If one element of a list is invalid, remove the entire list.
  const listDepth = issue.path.findIndex((step) => typeof step === "number");
  const valuePath = listDepth === -1 ? issue.path : issue.path.slice(0, listDepth);
  // If a required key is missing, remove the mapping that should contain it.
  const path = getValueAt(value, valuePath) === undefined ? valuePath.slice(0, -1) : valuePath;
  const parent = getValueAt(value, path.slice(0, -1));
  const last = path.at(-1);
  if (isContainer(parent) && last !== undefined) delete parent[last];
}

function isContainer(value: unknown): value is Record<PropertyKey, unknown> {
  return typeof value === "object" && value !== null;
}

/** Returns the JSON Schema (draft 2020-12) of the configuration file, for editors. */
export function createConfigJsonSchema(): Record<string, unknown> {
  const schema = z.toJSONSchema(getConfigSchema(), { io: "input" });
  for (const file of ["redis", "sentinel"] as const) {
    const definition = schema.$defs?.[`${file}Config`];
    if (definition !== undefined) definition.properties = createDirectiveProperties(file);
  }
  const { $schema, ...rest } = schema;
  return { $schema, title: "Vedette configuration", ...rest };
}

/**
 * Returns a JSON Schema property for each known directive that users may set, so that editors can complete
 * the names.
 */
function createDirectiveProperties(file: ConfFileKind): Record<string, z.core.JSONSchema.JSONSchema> {
  const names = listKnownDirectives(file).filter((name) => getReservedDirectiveHint(file, name) === null);
  return Object.fromEntries(names.toSorted().map((name) => [name, {}]));
}
