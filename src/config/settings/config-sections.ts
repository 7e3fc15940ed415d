import * as z from "zod";
import type { ConfigKey, ConfigKeyValuePair } from "../config-keys.ts";
import {
  onOffSchema,
  withDescription,
  YAML_MAPPING_REQUIRED_ERROR,
  zodRequirementError,
} from "../value-schemas.ts";

type KeyTable = Record<string, ConfigKey<unknown>>;

/** The resolved values of a table of configuration keys, by field name. */
export type ResolvedConfigValues<Of extends KeyTable> = {
  [Field in keyof Of]: ReturnType<Of[Field]["read"]>;
};

/** A configuration key that contains nested keys. */
export interface ConfigSection<Value> extends ConfigKey<Value> {
  /** Builds the schema of the section's mapping, optionally for only one value (see `createSchema`). */
  createMappingSchema(raw?: unknown): z.ZodObject;
  /** Returns display rows for only the fields that are present in `value`. */
  toRows(value: Partial<Value>, path: string): ConfigKeyValuePair[];
}

/**
 * Defines a configuration section from a table of keys, which are displayed in table order. The top-level
 * section has an empty path.
 *
 * @param mappingError the error for a value that is not a mapping
 */
export function defineSection<Of extends KeyTable>(
  keys: Of,
  description?: string,
  mappingError = YAML_MAPPING_REQUIRED_ERROR,
): ConfigSection<ResolvedConfigValues<Of>> {
  const entries = Object.entries(keys).map(([field, key]) => ({ field, key, name: key.name ?? field }));
  const joinKeyPath = (path: string, name: string) => (path === "" ? name : `${path}.${name}`);
  const createMappingSchema = (raw?: unknown) => {
    const rawValues = Object(raw) as Record<string, unknown>;
    const shapes = entries
      .filter(({ name, key }) => raw === undefined || key.isRequired === true || name in rawValues)
      .map(({ name, key }) => [name, key.createSchema(rawValues[name])]);
    return z.strictObject(Object.fromEntries(shapes), mappingError);
  };
  return {
    createMappingSchema,
    createSchema: (raw) => withDescription(createMappingSchema(raw), description).nullish(),
    read(raw, path, values) {
      const rawValues = (raw ?? {}) as Record<string, unknown>;
      return Object.fromEntries(
        entries.map(({ field, key, name }) => [
          field,
          key.read(rawValues[name], joinKeyPath(path, name), values),
        ]),
      ) as ResolvedConfigValues<Of>;
    },
    toRows: (value, path) =>
      entries.flatMap(({ field, key, name }) =>
        field in value ? key.toRows(value[field], joinKeyPath(path, name)) : [],
      ),
  };
}

/** Defines a section that can also be written as `on` or `off`. It resolves to null when it is off. */
export function onOffConfigSection<Value>(
  inner: ConfigSection<Value>,
  defaultState: "on" | "off",
  description?: string,
): ConfigKey<Value | null> {
  const createUnionSchema = (raw: unknown) =>
    z.union([onOffSchema(), inner.createMappingSchema(raw)], zodRequirementError("be on, off or a mapping"));
  return {
    createSchema: (raw) => withDescription(createUnionSchema(raw), description).nullish(),
    read(raw, path, values) {
      const configuredState = raw == null ? undefined : raw === "off" ? "off" : "on";
      const state = values.resolve<"on" | "off">(path, configuredState, defaultState);
      return state === "off" ? null : inner.read(typeof raw === "string" ? {} : raw, path, values);
    },
    toRows: (value, path) => (value === null ? [[path, "off"]] : inner.toRows(value, path)),
  };
}

/** Adds an `on` row to the `vedette config show` output of a switchable section when it is enabled. */
export function withOnRowInConfigShow<Value>(inner: ConfigKey<Value | null>): ConfigKey<Value | null> {
  return {
    ...inner,
    toRows: (value, path) => [
      ...(value === null ? [] : [[path, "on"] satisfies ConfigKeyValuePair]),
      ...inner.toRows(value, path),
    ],
  };
}

/** Defines a section that resolves to null if it is absent. */
export function optionalSection<Value>(inner: ConfigSection<Value>): ConfigKey<Value | null> {
  return {
    createSchema: (raw) => inner.createSchema(raw),
    read: (raw, path, values) => (raw == null ? null : inner.read(raw, path, values)),
    toRows: (value, path) => (value === null ? [[path, "none"]] : inner.toRows(value, path)),
  };
}
