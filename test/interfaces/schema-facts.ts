// Reads facts from the JSON schemas of vedette.yaml and the chart, and from the chart's values.yaml.
import { parse } from "yaml";

/** The keywords that the generated schemas use, as far as they are compared. */
interface Schema {
  $defs?: Record<string, Schema>;
  $ref?: string;
  anyOf?: Schema[];
  type?: string | string[];
  enum?: unknown[];
  const?: unknown;
  minimum?: number;
  exclusiveMinimum?: number;
  maximum?: number;
  properties?: Record<string, Schema>;
  additionalProperties?: Schema | boolean;
  required?: string[];
  items?: Schema;
}

/** Lists the keys of `vedette.yaml`, with the values that they accept. */
export const listConfigKeys = (json: string) => listSchemaFacts("config", json);

/** Lists the chart's values, with what they accept. */
export const listChartValues = (json: string) => listSchemaFacts("chart", json);

function listSchemaFacts(prefix: string, json: string): string[] {
  const root: Schema = JSON.parse(json || "{}");

  /** In a path, `*` stands for any key of a mapping, and `[]` for an element of a list. */
  function visit(schema: Schema, path: string): string[] {
    const { $ref, anyOf, properties = {}, additionalProperties, required = [], items } = schema;
    if ($ref !== undefined) return visit(root.$defs?.[$ref.replace("#/$defs/", "")] ?? {}, path);
    if (anyOf !== undefined) return anyOf.flatMap((branch) => visit(branch, path));
    const join = (key: string) => (path === "" ? key : `${path}.${key}`);
    // The Redis directives have no type: the schema names them only for completion, and `*` covers them.
    const keys = Object.entries(properties).filter(([, child]) => !isUntyped(child) || !additionalProperties);
    return [
      ...(path === ""
        ? []
        : listAcceptedValues(schema).map((value) => `${prefix} ${path}: accepts ${value}`)),
      ...required.map((key) => `${prefix} ${join(key)}: required`),
      ...keys.flatMap(([key, child]) => visit(child, join(key))),
      ...(typeof additionalProperties === "object" ? visit(additionalProperties, join("*")) : []),
      ...(items === undefined ? [] : visit(items, `${path}[]`)),
    ];
  }
  return visit(root, "");
}

const isUntyped = (schema: Schema) => Object.keys(schema).every((keyword) => keyword === "description");

function listAcceptedValues(schema: Schema): string[] {
  const values = "const" in schema ? [schema.const] : schema.enum;
  if (values !== undefined) return values.map((value) => JSON.stringify(value));
  const { type = "anything", minimum = schema.exclusiveMinimum ?? -Infinity, maximum = Infinity } = schema;
  return [type]
    .flat()
    .map((name) => (name === "integer" || name === "number" ? `${name} ${minimum} to ${maximum}` : name));
}

/** Lists the default of each value in the chart's values.yaml. The default image tags may change in any release. */
export function listChartDefaults(yaml: string): string[] {
  const visit = ([path, value]: [string, unknown]): string[] =>
    typeof value === "object" && value !== null && !Array.isArray(value) && Object.keys(value).length > 0
      ? Object.entries(value).flatMap(([key, child]) => visit([`${path}.${key}`, child]))
      : [`chart ${path}: default ${JSON.stringify(value)}`];
  return Object.entries<unknown>(parse(yaml) ?? {})
    .flatMap(visit)
    .filter((fact) => !/\bimage\.tag: /.test(fact));
}
