import * as z from "zod";
import { defineConfigKey } from "../config-keys.ts";
import type { ConfigValueResolver } from "../value-resolver.ts";
import { YAML_MAPPING_REQUIRED_ERROR } from "../value-schemas.ts";

type Mapping = Record<string, unknown>;

/** One integration that the user has written in Alertmanager's own format. */
export interface CustomReceiver {
  /** Its key in vedette.yaml. */
  key: string;
  /** `pagerduty` for an entry of `pagerduty_configs`. */
  kind: string;
  /** The paths in its `*_file` fields are absolute. */
  config: Mapping;
}

/** The fields that Alertmanager treats as secrets (config/notifiers.go). `api_url` is one only for Slack. */
const SECRET_FIELD = /(^|_)(key|token|token_id|password|secrets?|credentials|webhook_url)$/;
const SECRET_URLS: Record<string, string> = { slack: "api_url", webhook: "url" };
const ENDPOINT_FIELD = /^(api_|proxy_|token_)?url$/;
/** The user chooses the names inside these fields, so they are neither secrets nor files. */
const FREE_FORM_FIELDS = new Set(["details", "custom_fields", "fields", "attributes", "headers"]);

const isMapping = (value: unknown): value is Mapping =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/** Returns a copy of `value` in which each field has passed through `replace`. `key` is the position of `value`. */
function mapFields(
  value: unknown,
  key: string,
  replace: (name: string, field: unknown, key: string) => unknown,
): unknown {
  if (Array.isArray(value)) return value.map((item, index) => mapFields(item, `${key}[${index}]`, replace));
  if (!isMapping(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => {
      const fieldKey = `${key}.${name}`;
      return [
        name,
        FREE_FORM_FIELDS.has(name) ? field : mapFields(replace(name, field, fieldKey), fieldKey, replace),
      ];
    }),
  );
}

/** Returns a copy of a receiver, or of a list or mapping of them, with another path in each `*_file` field. */
export function mapReceiverFiles<T>(
  value: T,
  key: string,
  replace: (file: string, key: string) => string,
): T {
  return mapFields(value, key, (name, field, fieldKey) =>
    name.endsWith("_file") && typeof field === "string" ? replace(field, fieldKey) : field,
  ) as T;
}

/** Returns the paths in the receivers' `*_file` fields. */
export function listReceiverFiles(receivers: readonly CustomReceiver[]): string[] {
  const files: string[] = [];
  for (const { config, key } of receivers) mapReceiverFiles(config, key, (file) => (files.push(file), file));
  return files;
}

/** Reports problems without their values, which may be secrets. */
function readReceivers(
  raw: Mapping | undefined,
  path: string,
  values: ConfigValueResolver,
): CustomReceiver[] {
  return Object.entries(values.resolve(path, raw, {})).flatMap(([name, entries]) => {
    const kind = /^([a-z0-9]+)_configs$/.exec(name)?.[1];
    if (kind === undefined || !Array.isArray(entries) || !entries.every(isMapping)) {
      const message = "must be a list of Alertmanager integrations, under a name such as pagerduty_configs";
      values.problems.error(`${path}.${name}`, message, { atKey: true });
      return [];
    }
    const removeSecret = (field: string, value: unknown, key: string) => {
      const hasFileForm = SECRET_FIELD.test(field) || field === SECRET_URLS[kind];
      if (!hasFileForm && !(ENDPOINT_FIELD.test(field) && /[?@]/.test(String(value)))) return value;
      values.problems.error(key, "must not be in vedette.yaml, because it is a secret", {
        atKey: true,
        hint: hasFileForm
          ? `put the value into a file, and set ${field}_file`
          : "remove the credentials and the query from the URL",
      });
      return "https://example.com"; // valid in every such field, so that no second error follows
    };
    return entries.map((entry, index) => {
      const key = `${path}.${name}[${index}]`;
      const config = mapFields(values.resolve(key, entry, {}), key, removeSecret) as Mapping;
      return {
        key,
        kind,
        config: mapReceiverFiles(config, key, (file, at) => values.resolvePath(at, file, "")),
      };
    });
  });
}

export const RECEIVERS_KEY = defineConfigKey(
  () => z.record(z.string(), z.unknown(), YAML_MAPPING_REQUIRED_ERROR),
  "More integrations in Alertmanager's own format, such as pagerduty_configs; secrets must be in files",
  readReceivers,
);
