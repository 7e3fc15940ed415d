import * as z from "zod";
import { REDIS, SENTINEL } from "./node-keys.ts";
import { SETTINGS } from "./settings.ts";
import { must } from "./shapes.ts";
import type { Problems } from "./problems.ts";
import { didYouMean } from "./suggest.ts";
import { knownDirectives, type ConfigFile } from "./directives.ts";
import { ownedHint } from "./owned-directives.ts";

/** The contents of a file, key by key: of the right shape, and as it is written. */
export type RawTopology = Record<string, unknown>;

let built: z.ZodType<RawTopology> | null = null;

/** The shape of a topology file, made of its keys. Cross-field rules are in rules.ts. */
export function topologySchema(): z.ZodType<RawTopology> {
  return (built ??= schemaWith(() => true));
}

/** The same for a file that has these keys and no others: all of them take a tenth of a command's time to build. */
export function schemaFor(written: object): z.ZodType<RawTopology> {
  return schemaWith((name) => name in written);
}

function schemaWith(wanted: (name: string) => boolean): z.ZodType<RawTopology> {
  return z.strictObject(
    {
      ...SETTINGS.mapping(wanted).shape,
      ...(wanted("redis") && { redis: REDIS.shape() }),
      ...(wanted("sentinel") && { sentinel: SENTINEL.shape() }),
    },
    must("be a mapping of keys such as name, redis and sentinel"),
  );
}

/** The keys that may stand at `path`, for did-you-mean. */
export function keysAt(path: readonly PropertyKey[]): string[] {
  let schema: z.core.$ZodType = topologySchema();
  for (const step of path) {
    schema = unwrapped(schema);
    if (schema instanceof z.ZodRecord) schema = schema.valueType;
    else if (schema instanceof z.ZodObject) schema = schema.shape[String(step)] ?? z.never();
    else return [];
  }
  const found = unwrapped(schema);
  return found instanceof z.ZodObject ? Object.keys(found.shape) : [];
}

function unwrapped(schema: z.core.$ZodType): z.core.$ZodType {
  if (schema instanceof z.ZodOptional || schema instanceof z.ZodNullable) return unwrapped(schema.unwrap());
  if (schema instanceof z.ZodUnion)
    return unwrapped(schema.options.find((each) => unwrapped(each) instanceof z.ZodObject) ?? z.never());
  return schema;
}

type Issue = z.core.$ZodIssue;

/** A command reads one file; what goes on reads it again, and keeps what is built. */
let isFirst = true;

/**
 * Checks the shape of a parsed document and reports everything that does not fit.
 *
 * What does not fit is left out of the result, so that the rules can still judge the rest of the file.
 */
export function checkShape(value: unknown, problems: Problems): RawTopology {
  const schema = isFirst && isContainer(value) ? schemaFor(value) : topologySchema();
  isFirst = false;
  // Each round removes at least one value; a value hides no more than the unions around it.
  for (let round = 0; round < 1000; round++) {
    const parsed = schema.safeParse(value ?? {});
    if (parsed.success) return parsed.data;
    const issues = parsed.error.issues.flatMap(inside);
    for (const issue of issues) report(issue, value, problems);
    for (const issue of issues) {
      if (issue.path.length === 0 && issue.code !== "unrecognized_keys") return {};
      prune(value, issue);
    }
  }
  return {};
}

function report(issue: Issue, value: unknown, problems: Problems): void {
  const key = keyOf(issue.path);
  if (issue.code !== "unrecognized_keys") {
    const found = valueAt(value, issue.path);
    if (found === undefined && key !== "") return reportMissing(issue, problems);
    problems.error(key === "" ? null : key, issue.message, { found });
    return;
  }
  const known = keysAt(issue.path);
  for (const unknown of issue.keys) {
    const around = key === "" ? "vedette.yaml" : key;
    problems.error(key === "" ? unknown : `${key}.${unknown}`, `is not a key of ${around}`, {
      atKey: true,
      hint: didYouMean(unknown, known) ?? `known keys: ${known.join(", ")}`,
    });
  }
}

/** `needs from: an e-mail address`, at what it is missing from. */
function reportMissing({ path, message }: Issue, problems: Problems): void {
  const what = message.replace(/^must be /, "");
  problems.error(keyOf(path.slice(0, -1)), `needs ${String(path.at(-1))}: ${what}`);
}

/** A list or a mapping that fits but for something within fails as a union; what is within is what is wrong. */
function inside(issue: Issue): Issue[] {
  if (issue.code !== "invalid_union") return [issue];
  const isWithin = ({ path, code }: Issue) => path.length > 0 || code === "unrecognized_keys";
  const fitting = issue.errors.find((branch) => branch.length > 0 && branch.every(isWithin));
  if (fitting === undefined) return [issue];
  return fitting.flatMap((deeper) => inside({ ...deeper, path: [...issue.path, ...deeper.path] }));
}

function keyOf(path: readonly PropertyKey[]): string {
  return path.reduce<string>((key, step) => {
    if (typeof step === "number") return `${key}[${step}]`;
    return key === "" ? String(step) : `${key}.${String(step)}`;
  }, "");
}

function valueAt(value: unknown, path: readonly PropertyKey[]): unknown {
  return path.reduce<unknown>((inside, step) => (isContainer(inside) ? inside[step] : undefined), value);
}

function prune(value: unknown, issue: Issue): void {
  if (issue.code === "unrecognized_keys") {
    const owner = valueAt(value, issue.path);
    if (isContainer(owner)) for (const key of issue.keys) delete owner[key];
    return;
  }
  // A list with one bad element says nothing reliable as a whole.
  const list = issue.path.findIndex((step) => typeof step === "number");
  const whole = list === -1 ? issue.path : issue.path.slice(0, list);
  // Nor does a mapping that lacks what it needs.
  const path = valueAt(value, whole) === undefined ? whole.slice(0, -1) : whole;
  const owner = valueAt(value, path.slice(0, -1));
  const last = path.at(-1);
  if (isContainer(owner) && last !== undefined) delete owner[last];
}

function isContainer(value: unknown): value is Record<PropertyKey, unknown> {
  return typeof value === "object" && value !== null;
}

/** The JSON Schema (2020-12) of a topology file, for editors. */
export function topologyJsonSchema(): Record<string, unknown> {
  const schema = z.toJSONSchema(topologySchema(), { io: "input" });
  for (const file of ["redis", "sentinel"] as const) {
    const definition = schema.$defs?.[`${file}Config`];
    if (definition !== undefined) definition.properties = directiveProperties(file);
  }
  const { $schema, ...rest } = schema;
  return { $schema, title: "Vedette topology", ...rest };
}

/** Known directives, so that editors complete them. */
function directiveProperties(file: ConfigFile): Record<string, z.core.JSONSchema.JSONSchema> {
  const names = knownDirectives(file).filter((name) => ownedHint(file, name) === null);
  return Object.fromEntries(names.toSorted().map((name) => [name, {}]));
}
