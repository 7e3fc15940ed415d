import { createConfigJsonSchema } from "../../src/config/config-schema.ts";
import { HOST_ONLY_KEYS } from "../../src/config/rules/kubernetes-rules.ts";
import { MIN_FENCE_DOWN_AFTER_MS } from "../../src/config/settings/fence-timing.ts";
import { QUANTITY, RESERVED_POD_LABELS } from "../../src/config/settings/kubernetes-settings.ts";
import { readChartValues } from "./values-file.ts";
import { DURATION_PATTERN } from "../../src/base/units.ts";
import { SWITCH_PATTERN } from "../../src/config/value-schemas.ts";

interface JsonSchema {
  [key: string]: unknown;
  properties?: Record<string, JsonSchema>;
  required?: string[];
  anyOf?: JsonSchema[];
}

/**
 * Returns chart/values.schema.json. Each value has the type of its default, unless `listConstraints` restricts it
 * further. Unknown values are refused, except under `global`, which all charts of a release share.
 *
 * Every value may be missing or null, which means its default (chart/templates/_defaults.tpl). Helm usually removes a
 * null before it validates, but not with `--reuse-values`.
 */
export function buildValuesSchema(): JsonSchema {
  const { properties = {} } = adaptToHelm(createConfigJsonSchema());
  const constraints = listConstraints(properties);
  const root = createObjectSchema({});
  for (const { path, description, defaultValue } of readChartValues()) {
    const keys = path.split(".");
    const parent = keys.slice(0, -1).reduce<JsonSchema>((schema, key) => {
      const child = key === "global" ? { type: "object" } : createObjectSchema({});
      return ((schema.properties ??= {})[key] ??= allowNull(child));
    }, root);
    const type = Array.isArray(defaultValue) ? "array" : typeof defaultValue;
    const constraint = constraints.find(([pattern]) => pattern.test(path))?.[1];
    const name = keys.at(-1) ?? "";
    (parent.properties ??= {})[name] = { ...allowNull(constraint ?? { type }), description };
  }
  return { $schema: "http://json-schema.org/draft-07/schema#", ...root };
}

function allowNull(schema: JsonSchema): JsonSchema {
  const { type, enum: choices, anyOf } = schema;
  return {
    ...schema,
    ...(type !== undefined && { type: [...new Set([type, "null"].flat())] }),
    ...(Array.isArray(choices) && { enum: [...(choices as unknown[]), null] }),
    ...(anyOf !== undefined && { anyOf: [...anyOf, { type: "null" }] }),
  };
}

/** Returns the schemas of the values whose path matches a pattern, given the schemas of the `vedette.yaml` keys. */
function listConstraints(configKeys: Record<string, JsonSchema>): [RegExp, JsonSchema][] {
  const getKey = (section: string, key: string) => getProperties(configKeys[section])[key] ?? {};
  const orEmpty = (schema: JsonSchema) => ({ anyOf: [{ const: "" }, schema] });
  const volumeSize = { type: "string", pattern: QUANTITY.source };
  const stringMap = { type: "object", additionalProperties: { type: "string" } };
  const quantity = { type: ["string", "number", "null"] };
  const quantities = {
    type: ["object", "null"],
    // Kubernetes would read `512m` as 0.512 bytes.
    properties: { memory: { ...quantity, pattern: "^[\\d.]+([kMGT]|[KMGT]i|e\\d+)?$" } },
    additionalProperties: quantity,
  };
  return [
    [/^engine$/, { enum: ["redis", "valkey"] }],
    [/^size$/, configKeys["size"] ?? {}],
    [/^config$/, buildConfigSchema(configKeys)],
    [/^auth\.mode$/, { enum: ["acl", "password"] }],
    [/^auth\.existingSecretKeys$/, getKey("kubernetes", "usersSecretKeys")],
    [/^replica\.replicas$/, getKey("redis", "replicas")],
    [/^sentinel\.replicas$/, getKey("sentinel", "count")],
    [/^sentinel\.quorum$/, { type: "integer", minimum: 1 }],
    [/^sentinel\.downAfterMilliseconds$/, { type: "integer", minimum: MIN_FENCE_DOWN_AFTER_MS }],
    [/^service\.type$/, { enum: ["ClusterIP", "NodePort", "LoadBalancer"] }],
    [/^console\.service\.port$/, { type: "integer", minimum: 1, maximum: 65_535 }],
    [/^console\.ingress\.host$/, { type: "string", pattern: "^([a-z0-9]([a-z0-9.-]*[a-z0-9])?)?$" }],
    [/^metrics\.serviceMonitor\.interval$/, { type: "string", pattern: "^[1-9]\\d*[sm]$" }],
    [/^metrics\.alerts$/, restrictAlertSpellings(getKey("monitoring", "alerts"))],
    [/^metrics\.runbooks$/, orEmpty(getKey("monitoring", "runbooks"))],
    [/\.kubeAPIServerPorts$/, { type: "array", items: { type: "integer", minimum: 1, maximum: 65_535 } }],
    [/^podAntiAffinity$/, { enum: ["spread", "soft", "hard"] }],
    [/\.unhealthyPodEvictionPolicy$/, { enum: ["AlwaysAllow", "IfHealthyBudget"] }],
    [/\.pullPolicy$/, { enum: ["Always", "IfNotPresent", "Never"] }],
    [/\.tag$/, { type: "string", pattern: "^[\\w.-]*$" }],
    [/\.digest$/, { type: "string", pattern: "^(sha256:[0-9a-f]{64})?$" }],
    [/\.repository$/, { type: "string", pattern: "^([^\\s:@]+(:\\d+/[^\\s:@]+)?)?$" }],
    [/^(?:replica|supervisor)\.persistence\.size$/, orEmpty(volumeSize)],
    [/\.persistence\.size$/, volumeSize],
    [/\.resources$/, createObjectSchema({ requests: quantities, limits: quantities })],
    // The probe must not fail before the supervisor's Lease has expired.
    [/^supervisor\.livenessProbe$/, buildProbeSchema(20, 4)],
    [/Probe$/, buildProbeSchema(1, 1)],
    [/Port$/, { type: "integer", minimum: 1024, maximum: 65_535 }],
    [/Secret$/, orEmpty(getKey("kubernetes", "usersSecret"))],
    [/Labels$/, { ...stringMap, propertyNames: { not: { pattern: RESERVED_POD_LABELS.source } } }],
    [/(?:annotations|nodeSelector)$/i, stringMap],
    [
      /(?:tolerations|sidecars|extra\w+|topologySpreadConstraints|clients|relabelings|\.egress)$/i,
      { type: "array", items: { type: "object" } },
    ],
  ];
}

/** The templates pass the alerts' settings to Prometheus as they are, so Vedette's other spellings do not apply. */
function restrictAlertSpellings(alerts: JsonSchema): JsonSchema {
  const patterns = new Map([
    [DURATION_PATTERN.source, String.raw`^\d+(?:\.\d+)?(?:ms|s|m|h|d)$`],
    [SWITCH_PATTERN.source, "^(?:on|off)$"],
  ]);
  return JSON.parse(JSON.stringify(alerts), (key, value: string) =>
    key === "pattern" ? (patterns.get(value) ?? value) : value,
  ) as JsonSchema;
}

/** Returns the schema of a probe's timing. Its command is fixed, because rolling updates rely on it. */
function buildProbeSchema(minPeriodSeconds: number, minFailures: number): JsonSchema {
  const properties = {
    initialDelaySeconds: { type: "integer", minimum: 0 },
    periodSeconds: { type: "integer", minimum: minPeriodSeconds },
    timeoutSeconds: { type: "integer", minimum: 1 },
    failureThreshold: { type: "integer", minimum: minFailures },
  };
  return {
    ...createObjectSchema(properties),
    required: ["periodSeconds", "timeoutSeconds", "failureThreshold"],
  };
}

/** The keys of `vedette.yaml` that have their own chart value, or do not apply on Kubernetes. */
const EXCLUDED_CONFIG_KEYS = `name naming runtime binaries images resources docker size stateDir bind announce
  engine proxy console kubernetes monitoring hosts sshConfig agentPort`.split(/\s+/);

function buildConfigSchema(configKeys: Record<string, JsonSchema>): JsonSchema {
  const omit = (properties: Record<string, JsonSchema>, names: string[]) =>
    Object.fromEntries(Object.entries(properties).filter(([name]) => !names.includes(name)));
  const buildSection = (
    section: string,
    excluded: string[] = [],
    overrides: Record<string, JsonSchema> = {},
  ) => {
    const keys = Object.entries(omit(getProperties(configKeys[section]), excluded));
    const applicable = keys.filter(([key]) => !(`${section}.${key}` in HOST_ONLY_KEYS));
    return createObjectSchema({ ...Object.fromEntries(applicable), ...overrides });
  };
  const nodes = { type: "object", additionalProperties: createObjectSchema({ config: DIRECTIVES }) };
  const application = getProperties(getProperties(configKeys["security"])["application"]);
  const userName = { type: "string", pattern: "^[A-Za-z][\\w-]{0,63}$", not: { enum: RESERVED_USER_NAMES } };
  const user = {
    ...createObjectSchema({
      rules: { type: "string", pattern: "\\S" },
      passwordSecret: getProperties(configKeys["kubernetes"])["usersSecret"] ?? {},
    }),
    required: ["rules", "passwordSecret"],
  };
  return createObjectSchema({
    ...omit(configKeys, EXCLUDED_CONFIG_KEYS),
    backup: buildSection("backup"),
    logs: buildSection("logs"),
    redis: buildSection("redis", ["replicas"], {
      config: {
        ...DIRECTIVES,
        // The templates read these two directives.
        properties: {
          maxmemory: getProperties(configKeys["logs"])["maxSize"] ?? {},
          "maxmemory-policy": { type: "string" },
        },
      },
      nodes,
    }),
    sentinel: buildSection("sentinel", ["count", "quorum", "downAfter"], {
      config: DIRECTIVES,
      nodes,
    }),
    security: createObjectSchema({
      application: createObjectSchema({ ...application, name: userName }),
      users: { type: "object", propertyNames: userName, additionalProperties: user },
    }),
  });
}

const DIRECTIVES = {
  type: "object",
  additionalProperties: { type: ["string", "number", "boolean", "array"] },
};

const RESERVED_USER_NAMES = ["default", "operator", "replication", "sentinel", "exporter", "backup"];

/** Returns the keys of a section, which may also be written as null, `on` or `off`. */
function getProperties(section: JsonSchema = {}): Record<string, JsonSchema> {
  return section.properties ?? Object.assign({}, ...(section.anyOf ?? []).map((each) => getProperties(each)));
}

function createObjectSchema(properties: Record<string, JsonSchema>): JsonSchema {
  return { type: "object", properties, additionalProperties: false };
}

/**
 * Helm validates with Go's regular expressions, which do not support negative lookahead. It also reads YAML 1.1, in
 * which `on` and `off` are booleans. The template `vedette.configFile` converts them back.
 */
function adaptToHelm(schema: object): JsonSchema {
  const adapt = (key: string, value: unknown) => {
    if (key === "pattern" && String(value).includes("(?!")) return undefined;
    if (key === "schedule")
      return { ...(value as JsonSchema), type: undefined, anyOf: [{ type: "string" }, { enum: [false] }] };
    const isOnOff = String((value as JsonSchema | null)?.["enum"]) === "on,off";
    return isOnOff ? { ...(value as JsonSchema), type: undefined, enum: ["on", "off", true, false] } : value;
  };
  return JSON.parse(JSON.stringify(schema, adapt));
}
