import * as z from "zod";
import { NODE_IMAGE } from "./images.ts";
import { onOffKey, optionalKey, plainKey, nullableKey, keyWithDefault, type ConfigKey } from "./keys.ts";
import { defineSection, type ResolvedValues } from "./sections.ts";
import { MAPPING_ERROR, mustError, stringSchema } from "./shapes.ts";
import type { ValueResolver } from "./values-with-origin.ts";

/** The form of Kubernetes' object names, and one part of a name in DNS. */
const DNS_LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
const OBJECT_NAME = /^[a-z0-9][a-z0-9.-]{0,252}$/;
/** How Kubernetes writes sizes. */
const QUANTITY = /^[1-9]\d*(?:\.\d+)?[KMGT]i?$/;

const imageSchema = () =>
  stringSchema(
    `the name of an image with its tag, such as ${NODE_IMAGE}`,
    /^[^\s:]+(?::\d+\/[^\s:]+)?:[\w.-]+$/,
  );

const quantitySchema = () => stringSchema("a size as Kubernetes has it, such as 8Gi", QUANTITY);

const secretNameSchema = () => stringSchema("the name of a Secret", OBJECT_NAME);

const dnsLabelSchema = (description: string) => () => stringSchema(description, DNS_LABEL);

/** Labels by which pods are found: others would lead Services elsewhere. */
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

/** Taken as they are: Kubernetes says what it does not know of them. */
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
  stewardStorage: keyWithDefault(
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

/** How the nodes of a cluster run on Kubernetes; images and limits are those of `docker`. */
export type KubernetesSettings = ResolvedValues<typeof KEYS>;

export const KUBERNETES_KEY: ConfigKey<KubernetesSettings> = defineSection(
  KEYS,
  "Where and how with runtime: kubernetes",
);

/** Whether a cluster's name can begin the names of objects there: the longest has 16 characters more. */
export function isValidKubernetesPrefix(cluster: string): boolean {
  return DNS_LABEL.test(cluster) && cluster.length <= 45;
}

/** The name of an object of a cluster: `mymaster-redis-0` for the pod of node `redis-0`, and for its address. */
export function getKubernetesObjectName(cluster: string, suffix: string): string {
  return `${cluster}-${suffix}`;
}

/**
 * Where others reach a node: the address of its own Service, which outlives its pods. Kubernetes tells each container those of its
 * namespace by variables, so that no node's life depends on DNS: slow answers put Sentinels into TILT. Elsewhere it is the Service's name.
 *
 * @param env the environment of a container there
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
 * A machine that is lost closes no connection, so that down-after begins with the next PING: up to a second late with Sentinel's own period.
 * Five of these must cover the INFO period (rule B). ms.
 */
const SENTINEL_PERIODS_MS = {
  "sentinel.periods.ping": 300,
  "sentinel.periods.ask": 300,
  "sentinel.periods.info": 1000,
};

/** Defaults of its own: the network there is everybody's who has a pod in it, and what watches pods is there already. */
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
  values.addPresets(presets, { from: "derived", why: "runtime kubernetes" });
}
