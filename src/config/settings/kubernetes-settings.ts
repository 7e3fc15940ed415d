import * as z from "zod";
import { MULTI_HOST_SENTINEL_PERIODS_MS } from "./failover-profiles.ts";
import {
  defineOnOffKey,
  defineOptionalKey,
  definePlainValueKey,
  defineNullableKey,
  type ConfigKey,
} from "../config-keys.ts";
import { defineSection, type ResolvedConfigValues } from "./config-sections.ts";
import { YAML_MAPPING_REQUIRED_ERROR, zodRequirementError, stringSchema } from "../value-schemas.ts";
import type { ConfigValueResolver } from "../value-resolver.ts";

/** Matches a DNS label, the format of many Kubernetes object names. */
const DNS_LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
const OBJECT_NAME = /^[a-z0-9][a-z0-9.-]{0,252}$/;
/** Matches a Kubernetes storage quantity, such as `8Gi`. */
export const QUANTITY = /^[1-9]\d*(?:\.\d+)?[KMGT]i?$/;
/** Matches a size with a binary unit, such as `8gb` or `8 GiB`. Kubernetes would read `8m` as 0.008. */
const BINARY_SIZE = /^([1-9]\d*(?:\.\d+)?) ?([kKmMgGtT])(?:[iI][bB]?|[bB])$/;

const imageSchema = () =>
  stringSchema(
    "an image name with a tag, such as registry.example/vedette:0.1.0",
    /^[^\s:]+(?::\d+\/[^\s:]+)?:[\w.-]+(?:@sha256:[0-9a-f]{64})?$/,
  );

const quantitySchema = () =>
  stringSchema(
    "a Kubernetes quantity, such as 8Gi",
    new RegExp(`${QUANTITY.source}|${BINARY_SIZE.source}`),
  ).transform((text) =>
    text.replace(BINARY_SIZE, (_, number: string, prefix: string) => `${number}${prefix.toUpperCase()}i`),
  );

/** Returns the schema of a Kubernetes Secret's name. */
export const secretNameSchema = () => stringSchema("the name of a Secret", OBJECT_NAME);

const dnsLabelSchema = (description: string) => () => stringSchema(description, DNS_LABEL);

/**
 * Matches the labels that Vedette uses in pod selectors. Overriding them would route Services to the wrong
 * pods.
 */
export const RESERVED_POD_LABELS =
  /^(?:app\.kubernetes\.io\/(?:name|instance|component|managed-by)|vedette\.io\/.*)$/;

function labelsSchema() {
  const message = zodRequirementError("be a mapping of label names to strings");
  const hasNoReservedLabel = (labels: object) =>
    !Object.keys(labels).some((name) => RESERVED_POD_LABELS.test(name));
  return z
    .record(z.string(), z.string(message), message)
    .refine(hasNoReservedLabel, zodRequirementError("not contain labels that Vedette uses in pod selectors"));
}

/**
 * Returns the schema of resource requests and limits. The values are passed through, and Kubernetes validates
 * them.
 */
function resourcesSchema() {
  const amountsSchema = (description: string) =>
    z
      .record(z.string(), z.union([z.string(), z.number()]), YAML_MAPPING_REQUIRED_ERROR)
      .describe(description)
      .optional();
  return z.strictObject(
    {
      requests: amountsSchema("The resource requests, such as cpu and memory"),
      limits: amountsSchema("The resource limits, such as cpu and memory"),
    },
    zodRequirementError("be a mapping with requests and limits"),
  );
}

const formatJson = (value: unknown) => (value === null ? "none" : JSON.stringify(value));

const KEYS = {
  context: defineOptionalKey(
    () => stringSchema("the name of a kubectl context", /^\S{1,253}$/),
    "the current context",
    "The kubectl context to use",
  ),
  namespace: defineOptionalKey(
    dnsLabelSchema("a name that consists of lowercase letters, digits and dashes"),
    "the context's namespace",
    "The namespace to deploy to",
  ),
  persistence: defineOnOffKey(
    "on",
    "Store data on persistent volumes; if off, the data is lost when all data pods are deleted",
  ),
  storageClass: defineOptionalKey(
    () => stringSchema("the name of a StorageClass", OBJECT_NAME),
    "the default StorageClass",
    "The StorageClass of all volumes",
  ),
  storage: defineOptionalKey(
    quantitySchema,
    "8 times the initial maxmemory",
    "The volume size of each data node",
  ),
  supervisorStorage: defineOptionalKey(
    quantitySchema,
    "8 times the initial maxmemory, plus 2Gi",
    "The volume size of the supervisor pod, where backups are created and stored",
  ),
  vedetteImage: defineOptionalKey(
    imageSchema,
    "none (required, because no image is published yet)",
    "The Vedette image, built from its Dockerfile",
  ),
  usersSecret: defineOptionalKey(secretNameSchema, "generated", "An existing Secret with the passwords"),
  usersSecretKeys: definePlainValueKey<Record<string, string>>(
    () =>
      z.record(
        z.string(),
        stringSchema("a key of letters, digits, dashes and underscores", /^[\w-]{1,253}$/),
        YAML_MAPPING_REQUIRED_ERROR,
      ),
    {},
    "Other names for the keys of usersSecret, by their default name, such as { app: redis-password }",
    formatJson,
  ),
  tlsSecret: defineOptionalKey(
    secretNameSchema,
    "generated",
    "An existing Secret with ca.crt, tls.crt and tls.key, as created by cert-manager",
  ),
  environmentSecret: defineOptionalKey(
    secretNameSchema,
    "none",
    "A Secret with environment variables for the supervisor pod, such as S3 credentials",
  ),
  identitySecret: defineOptionalKey(
    secretNameSchema,
    "none",
    "A Secret whose key identity has the age private keys that decrypt backups, for the supervisor pod",
  ),
  resources: defineNullableKey(
    resourcesSchema,
    "The Kubernetes requests and limits of each data node; default: derived from maxmemory",
    (value) => (value === null ? "derived from maxmemory" : formatJson(value)),
  ),
  labels: definePlainValueKey<Record<string, string>>(
    labelsSchema,
    {},
    "Additional labels for all objects",
    formatJson,
  ),
  networkPolicy: defineOnOffKey(
    "off",
    'Allow only pods with the label NAME-client: "true" to connect to the nodes',
  ),
  helmRelease: defineOptionalKey(
    () => stringSchema("the name of a Helm release", OBJECT_NAME),
    "none",
    "The Helm release that manages the cluster, which advice refers to; only the chart sets this key",
  ),
  values: definePlainValueKey<Record<string, unknown>>(
    () => z.record(z.string(), z.unknown(), YAML_MAPPING_REQUIRED_ERROR),
    {},
    "Additional values for the Helm chart, such as nodeSelector or podAnnotations",
    formatJson,
  ),
};

/** The settings for running a cluster on Kubernetes. The top-level `images` and `resources` also apply. */
export type KubernetesSettings = ResolvedConfigValues<typeof KEYS>;

export const KUBERNETES_SECTION: ConfigKey<KubernetesSettings> = defineSection(
  KEYS,
  "Settings for runtime: kubernetes",
);

/**
 * Returns whether a cluster name is a valid prefix for Kubernetes object names. A StatefulSet's name
 * may have 52 characters, because it is part of a pod label, and the longest suffix is `-supervisor`. A
 * Service's name must start with a letter.
 */
export function isValidKubernetesPrefix(cluster: string): boolean {
  return /^[a-z](?:[a-z0-9-]{0,39}[a-z0-9])?$/.test(cluster);
}

/**
 * Returns the name of one of a cluster's Kubernetes objects, such as `mymaster-redis-0` for the pod and
 * Service of node `redis-0`.
 */
export function getKubernetesObjectName(cluster: string, suffix: string): string {
  return `${cluster}-${suffix}`;
}

/**
 * Returns the address of a node's own Service, which outlives its pods.
 *
 * In a pod, this is the cluster IP from the environment variables that Kubernetes injects, so that nodes do
 * not depend on DNS: slow lookups put Sentinels into TILT mode. Without these variables it is the Service
 * name.
 *
 * @param env the environment of a container in the cluster's namespace
 */
export function getKubernetesServiceHost(
  cluster: string,
  node: string,
  env: Readonly<Record<string, string | undefined>>,
): string {
  const name = getKubernetesObjectName(cluster, node);
  return env[`${name.toUpperCase().replaceAll("-", "_")}_SERVICE_HOST`] ?? name;
}

/**
 * Applies the defaults for Kubernetes. ACL authentication is on because every pod can reach the network, and
 * monitoring is off because Kubernetes clusters usually have their own. Three data nodes fit on three
 * Kubernetes nodes, so that each of those can be drained. Also disables the console and shortens the Sentinel
 * periods.
 */
export function applyKubernetesDefaults(security: unknown, values: ConfigValueResolver): void {
  const monitoringDefaults = {
    monitoring: "off",
    "monitoring.prometheus": "off",
    "monitoring.grafana": "off",
  };
  const presets = {
    ...monitoringDefaults,
    ...MULTI_HOST_SENTINEL_PERIODS_MS,
    console: "off",
    "redis.replicas": 2,
    ...(security == null && { "security.auth": "acl" }),
  };
  values.addPresets(presets, { from: "derived", reason: "runtime kubernetes" });
}
