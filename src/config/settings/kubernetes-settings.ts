import * as z from "zod";
import { NODE_IMAGE } from "./default-images.ts";
import { onOffKey, optionalKey, plainKey, nullableKey, keyWithDefault, type ConfigKey } from "../config-keys.ts";
import { defineSection, type ResolvedValues } from "./config-sections.ts";
import { MAPPING_ERROR, mustError, stringSchema } from "../value-schemas.ts";
import type { ValueResolver } from "../value-resolver.ts";

/** Matches a DNS label, the format of many Kubernetes object names. */
const DNS_LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
const OBJECT_NAME = /^[a-z0-9][a-z0-9.-]{0,252}$/;
/** Matches a Kubernetes storage quantity, such as `8Gi`. */
const QUANTITY = /^[1-9]\d*(?:\.\d+)?[KMGT]i?$/;

const imageSchema = () =>
  stringSchema(
    `the name of an image with its tag, such as ${NODE_IMAGE}`,
    /^[^\s:]+(?::\d+\/[^\s:]+)?:[\w.-]+$/,
  );

const quantitySchema = () => stringSchema("a size as Kubernetes has it, such as 8Gi", QUANTITY);

const secretNameSchema = () => stringSchema("the name of a Secret", OBJECT_NAME);

const dnsLabelSchema = (description: string) => () => stringSchema(description, DNS_LABEL);

/**
 * Matches the labels that Vedette uses in pod selectors. Overriding them would route Services to the wrong
 * pods.
 */
export const RESERVED_POD_LABELS =
  /^(?:app\.kubernetes\.io\/(?:name|instance|component|managed-by)|vedette\.io\/.*)$/;

function labelsSchema() {
  const message = mustError("be a mapping of labels to texts");
  const hasNoReservedLabel = (labels: object) =>
    !Object.keys(labels).some((name) => RESERVED_POD_LABELS.test(name));
  return z
    .record(z.string(), z.string(message), message)
    .refine(hasNoReservedLabel, mustError("have no label that Vedette sets: it finds pods by them"));
}

/**
 * Returns the schema of resource requests and limits. The values are passed through, and Kubernetes validates
 * them.
 */
function resourcesSchema() {
  const amountsSchema = () =>
    z.record(z.string(), z.union([z.string(), z.number()]), MAPPING_ERROR).optional();
  return z.strictObject(
    { requests: amountsSchema(), limits: amountsSchema() },
    mustError("have requests and limits"),
  );
}

function podSchedulingSchema() {
  const listSchema = () =>
    z.array(z.record(z.string(), z.unknown()), mustError("be a list of mappings")).optional();
  return z.strictObject(
    {
      nodeSelector: z.record(z.string(), z.string(), MAPPING_ERROR).optional(),
      tolerations: listSchema(),
      topologySpreadConstraints: listSchema(),
      imagePullSecrets: listSchema(),
      priorityClassName: z.string().optional(),
    },
    MAPPING_ERROR,
  );
}

const formatJson = (value: unknown) => (value === null ? "none" : JSON.stringify(value));

const KEYS = {
  context: optionalKey(
    () => stringSchema("the name of a context of kubectl", /^\S{1,253}$/),
    "kubectl's current one",
    "Of kubectl: which Kubernetes",
  ),
  namespace: optionalKey(
    dnsLabelSchema("a name of lower-case letters, digits and dashes"),
    "the context's",
    "Where",
  ),
  storageClass: optionalKey(
    () => stringSchema("the name of a StorageClass", OBJECT_NAME),
    "Kubernetes' default",
    "Of each node's disk",
  ),
  storage: keyWithDefault(quantitySchema, "8Gi", "Size of each data node's disk"),
  supervisorStorage: keyWithDefault(
    quantitySchema,
    "8Gi",
    "Size of Vedette's own disk, on which backups are made and kept",
  ),
  image: keyWithDefault(imageSchema, NODE_IMAGE, "Of Node.js, with which Vedette runs there"),
  vedetteImage: optionalKey(
    imageSchema,
    "its program comes with the cluster's objects",
    "An image with Vedette in it, made with its Dockerfile, in place of that",
  ),
  usersSecret: optionalKey(secretNameSchema, "one that is made", "A Secret of yours with the passwords"),
  tlsSecret: optionalKey(
    secretNameSchema,
    "one that is made",
    "A Secret of yours with ca.crt, tls.crt and tls.key, as cert-manager makes it",
  ),
  environmentSecret: optionalKey(
    secretNameSchema,
    "none",
    "A Secret with variables for Vedette's own pod, such as a bucket's credentials",
  ),
  resources: nullableKey(
    resourcesSchema,
    "Requests and limits of each data node, as Kubernetes has them; by maxmemory",
    (value) => (value === null ? "by maxmemory" : formatJson(value)),
  ),
  labels: plainKey<Record<string, string>>(labelsSchema, {}, "Added to those of all objects", formatJson),
  networkPolicy: onOffKey("off", 'Only pods with the label NAME-client: "true" reach the nodes'),
  pods: nullableKey(podSchedulingSchema, "Added to the spec of all pods, as Kubernetes has it", formatJson),
};

/** The settings for running a cluster on Kubernetes. The top-level `images` and `resources` also apply. */
export type KubernetesSettings = ResolvedValues<typeof KEYS>;

export const KUBERNETES_KEY: ConfigKey<KubernetesSettings> = defineSection(
  KEYS,
  "Where and how with runtime: kubernetes",
);

/**
 * Returns whether a cluster name is a valid prefix for Kubernetes object names. A StatefulSet's name
 * may have 52 characters, because it is part of a pod label, and the longest suffix is `-supervisor`.
 */
export function isValidKubernetesPrefix(cluster: string): boolean {
  return DNS_LABEL.test(cluster) && cluster.length <= 41;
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
export function getServiceHost(
  cluster: string,
  node: string,
  env: Readonly<Record<string, string | undefined>>,
): string {
  const name = getKubernetesObjectName(cluster, node);
  return env[`${name.toUpperCase().replaceAll("-", "_")}_SERVICE_HOST`] ?? name;
}

/**
 * The default Sentinel periods on Kubernetes, in ms. A failed Kubernetes node closes no connections, so
 * down-after starts only with the next PING, up to a second late with the built-in period. The INFO period
 * must not exceed five ping periods.
 */
const SENTINEL_PERIODS_MS = {
  "sentinel.periods.ping": 300,
  "sentinel.periods.ask": 300,
  "sentinel.periods.info": 1000,
};

/**
 * Applies the defaults for Kubernetes. ACL authentication is on because every pod can reach the network, and
 * monitoring is off because Kubernetes clusters usually have their own. Also disables the console and
 * shortens the Sentinel periods.
 */
export function applyKubernetesDefaults(hasSecurity: boolean, values: ValueResolver): void {
  const monitoringDefaults = {
    monitoring: "off",
    "monitoring.prometheus": "off",
    "monitoring.grafana": "off",
  };
  const presets = {
    ...monitoringDefaults,
    ...SENTINEL_PERIODS_MS,
    console: "off",
    ...(!hasSecurity && { "security.auth": "acl" }),
  };
  values.addPresets(presets, { from: "derived", reason: "runtime kubernetes" });
}
