import { createConfigJsonSchema } from "../../config/config-schema.ts";
import { RESERVED_POD_LABELS } from "../../config/settings/kubernetes-settings.ts";
import type { Topology } from "../../config/topology.ts";
import { NODE_SIZES } from "../../config/settings/tuning-profiles.ts";
import { getNodeResources } from "./node-objects.ts";
import { listPasswordSecretKeys } from "./object-helpers.ts";

/** Derives the Helm chart's default values and its values schema from Vedette's configuration schema. */

/**
 * Renders `_defaults.tpl`, which holds the defaults for settings that the chart's values omit.
 * @param resolveTopology resolves a configuration with the given keys to a topology
 */
export function renderHelmChartDefaults(
  resolveTopology: (keys: Record<string, unknown>) => Topology,
): string {
  const { redis, sentinel, images, kubernetes, security } = resolveTopology({});
  const { exporter } = images;
  const valkey = resolveTopology({ docker: { engine: "valkey" } }).images.redis;
  const defaults = {
    images: { redis: images.redis, valkey, exporter },
    nodeImage: kubernetes.image,
    storage: kubernetes.storage,
    supervisorStorage: kubernetes.supervisorStorage,
    redis: { replicas: redis.nodes.length - 1, port: redis.nodes[0].port },
    sentinel: { count: sentinel.nodes.length, port: sentinel.nodes[0].port },
    resources: Object.fromEntries(
      NODE_SIZES.map((size) => [size, getNodeResources(resolveTopology({ size }), "redis")]),
    ),
    passwords: listPasswordSecretKeys({ security }).slice(1), // Skip the application's key, whose name is configurable.
  };
  return `{{- define "vedette.defaults" }}\n${JSON.stringify(defaults, null, 2)}\n{{- end }}\n`;
}

interface JsonSchema {
  [key: string]: unknown;
  properties?: Record<string, JsonSchema>;
  anyOf?: JsonSchema[];
}

const STRING_SCHEMA = { type: "string" };
const OBJECT_SCHEMA = { type: "object" };
const OBJECT_LIST_SCHEMA = { type: "array", items: OBJECT_SCHEMA };

/**
 * Returns the JSON Schema for the chart's `values.yaml`. Helm uses it to reject invalid values before it
 * changes anything, and editors use it for completion.
 */
export function buildHelmChartValuesSchema(): JsonSchema {
  const { properties = {}, $defs } = removeLookaheadPatterns(createConfigJsonSchema()) as JsonSchema;
  const {
    redis = {},
    sentinel = {},
    security = {},
    kubernetes = {},
    monitoring = {},
    ...config
  } = properties;
  const getProperties = (section: JsonSchema) =>
    section.anyOf?.find((each) => each.properties)?.properties ?? {};
  const omitProperties = (section: JsonSchema, ...names: string[]) => {
    const remaining = Object.entries(getProperties(section)).filter(([name]) => !names.includes(name));
    return createObjectSchema(Object.fromEntries(remaining));
  };
  const kubernetesKeys = getProperties(kubernetes);
  const allowEmptyString = (schema: JsonSchema = {}) => ({ anyOf: [{ const: "" }, schema] });
  const allowNull = (schema: JsonSchema = {}) => ({ anyOf: [{ type: "null" }, schema] });
  for (const name of EXCLUDED_CONFIG_KEYS) delete config[name];
  return {
    $schema: "http://json-schema.org/draft-07/schema#",
    ...createObjectSchema({
      global: OBJECT_SCHEMA, // Helm passes `global` to every subchart.
      fullnameOverride: STRING_SCHEMA,
      engine: { enum: ["redis", "valkey"] },
      image: createObjectSchema({ registry: STRING_SCHEMA, repository: STRING_SCHEMA, tag: STRING_SCHEMA }),
      replica: createObjectSchema({
        replicas: getProperties(redis)["replicas"] ?? {},
        persistence: createObjectSchema({
          size: kubernetesKeys["storage"] ?? {},
          storageClass: allowEmptyString(kubernetesKeys["storageClass"]),
        }),
      }),
      sentinel: createObjectSchema({
        replicas: getProperties(sentinel)["count"] ?? {},
        quorum: allowNull(getProperties(sentinel)["quorum"]),
        downAfterMilliseconds: allowNull({ type: "integer", minimum: 1 }),
      }),
      size: properties["size"] ?? {},
      resources: kubernetesKeys["resources"] ?? {},
      auth: createObjectSchema({
        enabled: { type: "boolean" },
        usersExistingSecret: allowEmptyString(kubernetesKeys["usersSecret"]),
      }),
      tls: createObjectSchema({ existingSecret: allowEmptyString(kubernetesKeys["tlsSecret"]) }),
      networkPolicy: createObjectSchema({ enabled: { type: "boolean" } }),
      metrics: createObjectSchema({
        enabled: { type: "boolean" },
        alerts: getProperties(getMappingVariant(monitoring))["alerts"] ?? {},
        runbooks: allowEmptyString(getProperties(getMappingVariant(monitoring))["runbooks"]),
        image: allowEmptyString(kubernetesKeys["image"]),
      }),
      config: createObjectSchema({
        ...config,
        redis: omitProperties(redis, "replicas", "dataDir"),
        sentinel: omitProperties(sentinel, "count", "quorum", "downAfter"),
        security: createObjectSchema({
          application: getProperties(getMappingVariant(security))["application"] ?? {},
        }),
      }),
      vedette: createObjectSchema({
        image: allowEmptyString(kubernetesKeys["vedetteImage"]),
        nodeImage: allowEmptyString(kubernetesKeys["image"]),
        environmentSecret: allowEmptyString(kubernetesKeys["environmentSecret"]),
        storage: allowEmptyString(kubernetesKeys["supervisorStorage"]),
      }),
      commonLabels: {
        ...kubernetesKeys["labels"],
        propertyNames: { not: { pattern: RESERVED_POD_LABELS.source } },
      },
      imagePullSecrets: OBJECT_LIST_SCHEMA,
      nodeSelector: OBJECT_SCHEMA,
      tolerations: OBJECT_LIST_SCHEMA,
      topologySpreadConstraints: OBJECT_LIST_SCHEMA,
      priorityClassName: STRING_SCHEMA,
    }),
    $defs,
  };
}

/**
 * Configuration keys that `config` must not contain, because they have a dedicated chart value or do not
 * apply in a pod.
 */
const EXCLUDED_CONFIG_KEYS =
  "name naming runtime binaries images resources docker size stateDir bind announce proxy console".split(" ");

function createObjectSchema(properties: Record<string, JsonSchema>): JsonSchema {
  return { type: "object", properties, additionalProperties: false };
}

/** Returns the mapping variant of a section's schema, for a section that can also be written as `on`. */
function getMappingVariant(section: JsonSchema): JsonSchema {
  return section.anyOf?.find((each) => each.anyOf !== undefined) ?? section;
}

/**
 * Removes the patterns that use negative lookahead. Helm validates with Go's regular expressions, which do
 * not support it.
 */
function removeLookaheadPatterns(schema: unknown): unknown {
  return JSON.parse(
    JSON.stringify(schema, (key, value: unknown) =>
      key === "pattern" && typeof value === "string" && value.includes("(?!") ? undefined : value,
    ),
  );
}
