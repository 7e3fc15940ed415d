import { topologyJsonSchema } from "../../topology/schema.ts";
import { OWN_LABELS } from "../../topology/kubernetes.ts";
import type { Topology } from "../../topology/model.ts";
import { SIZES } from "../../topology/profiles.ts";
import { nodeResources } from "./nodes.ts";
import { passwordKeys } from "./objects.ts";

/** The Helm chart's knowledge of topologies: the defaults that hold where its values say nothing, and what they may say. */

/** @param topologyOf of a topology file with these keys */
export function chartDefaults(topologyOf: (keys: Record<string, unknown>) => Topology): string {
  const { redis, sentinel, docker, kubernetes, security } = topologyOf({});
  const { exporter } = docker.images;
  const valkey = topologyOf({ docker: { engine: "valkey" } }).docker.images.redis;
  const defaults = {
    images: { redis: docker.images.redis, valkey, exporter },
    nodeImage: kubernetes.image,
    storage: kubernetes.storage,
    stewardStorage: kubernetes.stewardStorage,
    redis: { replicas: redis.nodes.length - 1, port: redis.nodes[0].port },
    sentinel: { count: sentinel.nodes.length, port: sentinel.nodes[0].port },
    resources: Object.fromEntries(SIZES.map((size) => [size, nodeResources(topologyOf({ size }), "redis")])),
    passwords: passwordKeys({ security }).slice(1), // the first is the application's, which may have another name
  };
  return `{{- define "vedette.defaults" }}\n${JSON.stringify(defaults, null, 2)}\n{{- end }}\n`;
}

interface Schema {
  [key: string]: unknown;
  properties?: Record<string, Schema>;
  anyOf?: Schema[];
}

const TEXT = { type: "string" };
const MAPPING = { type: "object" };
const LIST = { type: "array", items: MAPPING };

/** The schema of what values.yaml may say, for Helm, which refuses others before it touches anything, and for editors. */
export function valuesSchema(): Schema {
  const { properties = {}, $defs } = forGo(topologyJsonSchema()) as Schema;
  const {
    redis = {},
    sentinel = {},
    security = {},
    kubernetes = {},
    monitoring = {},
    ...config
  } = properties;
  const keysOf = (section: Schema) => section.anyOf?.find((each) => each.properties)?.properties ?? {};
  const without = (section: Schema, ...names: string[]) => {
    const left = Object.entries(keysOf(section)).filter(([name]) => !names.includes(name));
    return mapping(Object.fromEntries(left));
  };
  const place = keysOf(kubernetes);
  const orEmpty = (schema: Schema = {}) => ({ anyOf: [{ const: "" }, schema] });
  const count = (schema: Schema = {}) => ({ anyOf: [{ type: "null" }, schema] });
  for (const name of SAID_BY_VALUES) delete config[name];
  return {
    $schema: "http://json-schema.org/draft-07/schema#",
    ...mapping({
      global: MAPPING, // Helm gives it to each chart that is part of another one
      fullnameOverride: TEXT,
      engine: { enum: ["redis", "valkey"] },
      image: mapping({ registry: TEXT, repository: TEXT, tag: TEXT }),
      replica: mapping({
        replicas: keysOf(redis)["replicas"] ?? {},
        persistence: mapping({ size: place["storage"] ?? {}, storageClass: orEmpty(place["storageClass"]) }),
      }),
      sentinel: mapping({
        replicas: keysOf(sentinel)["count"] ?? {},
        quorum: count(keysOf(sentinel)["quorum"]),
        downAfterMilliseconds: count({ type: "integer", minimum: 1 }),
      }),
      size: properties["size"] ?? {},
      resources: place["resources"] ?? {},
      auth: mapping({ enabled: { type: "boolean" }, usersExistingSecret: orEmpty(place["usersSecret"]) }),
      tls: mapping({ existingSecret: orEmpty(place["tlsSecret"]) }),
      networkPolicy: mapping({ enabled: { type: "boolean" } }),
      metrics: mapping({
        enabled: { type: "boolean" },
        alerts: keysOf(onOrMapping(monitoring))["alerts"] ?? {},
        image: orEmpty(place["image"]),
      }),
      config: mapping({
        ...config,
        redis: without(redis, "replicas", "dataDir"),
        sentinel: without(sentinel, "count", "quorum", "downAfter"),
        security: mapping({ application: keysOf(onOrMapping(security))["application"] ?? {} }),
      }),
      vedette: mapping({
        image: orEmpty(place["vedetteImage"]),
        nodeImage: orEmpty(place["image"]),
        environmentSecret: orEmpty(place["environmentSecret"]),
        storage: orEmpty(place["stewardStorage"]),
      }),
      commonLabels: { ...place["labels"], propertyNames: { not: { pattern: OWN_LABELS.source } } },
      imagePullSecrets: LIST,
      nodeSelector: MAPPING,
      tolerations: LIST,
      topologySpreadConstraints: LIST,
      priorityClassName: TEXT,
    }),
    $defs,
  };
}

/** Of what has values of its own, or no meaning in a pod: there is one place for each thing. */
const SAID_BY_VALUES = "name naming runtime programs docker size stateDir bind announce proxy console".split(
  " ",
);

function mapping(properties: Record<string, Schema>): Schema {
  return { type: "object", properties, additionalProperties: false };
}

/** The mapping among the ways to write a section that may also be `on`. */
function onOrMapping(section: Schema): Schema {
  return section.anyOf?.find((each) => each.anyOf !== undefined) ?? section;
}

/** Helm checks with Go's regular expressions, which cannot look ahead. */
function forGo(schema: unknown): unknown {
  return JSON.parse(
    JSON.stringify(schema, (key, value: unknown) =>
      key === "pattern" && typeof value === "string" && value.includes("(?!") ? undefined : value,
    ),
  );
}
