import * as z from "zod";
import { NODE_IMAGE } from "./images.ts";
import { onOff, optional, plain, withoutDefault, defaulted, type Key } from "./keys.ts";
import { section, type ValuesOf } from "./sections.ts";
import { MAPPING, must, text } from "./shapes.ts";
import type { ValuesWithOrigin } from "./values-with-origin.ts";

/** The form of Kubernetes' object names, and one part of a name in DNS. */
const LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
const OBJECT = /^[a-z0-9][a-z0-9.-]{0,252}$/;
/** How Kubernetes writes sizes. */
const QUANTITY = /^[1-9]\d*(?:\.\d+)?[KMGT]i?$/;

const image = () =>
  text(`the name of an image with its tag, such as ${NODE_IMAGE}`, /^[^\s:]+(?::\d+\/[^\s:]+)?:[\w.-]+$/);

const quantity = () => text("a size as Kubernetes has it, such as 8Gi", QUANTITY);

const ownSecret = () => text("the name of a Secret", OBJECT);

const label = (what: string) => () => text(what, LABEL);

/** Labels by which pods are found: others would lead Services elsewhere. */
export const OWN_LABELS = /^(?:app\.kubernetes\.io\/(?:name|instance|component|managed-by)|vedette\.io\/.*)$/;

function labels() {
  const message = must("be a mapping of labels to texts");
  const isFree = (given: object) => !Object.keys(given).some((name) => OWN_LABELS.test(name));
  return z
    .record(z.string(), z.string(message), message)
    .refine(isFree, must("have no label that Vedette sets: it finds pods by them"));
}

/** Taken as they are: Kubernetes says what it does not know of them. */
function resources() {
  const amounts = () => z.record(z.string(), z.union([z.string(), z.number()]), MAPPING).optional();
  return z.strictObject({ requests: amounts(), limits: amounts() }, must("have requests and limits"));
}

function scheduling() {
  const list = () => z.array(z.record(z.string(), z.unknown()), must("be a list of mappings")).optional();
  return z.strictObject(
    {
      nodeSelector: z.record(z.string(), z.string(), MAPPING).optional(),
      tolerations: list(),
      topologySpreadConstraints: list(),
      imagePullSecrets: list(),
      priorityClassName: z.string().optional(),
    },
    MAPPING,
  );
}

const asJson = (value: unknown) => (value === null ? "none" : JSON.stringify(value));

const KEYS = {
  context: optional(
    () => text("the name of a context of kubectl", /^\S{1,253}$/),
    "kubectl's current one",
    "Of kubectl: which Kubernetes",
  ),
  namespace: optional(label("a name of lower-case letters, digits and dashes"), "the context's", "Where"),
  storageClass: optional(
    () => text("the name of a StorageClass", OBJECT),
    "Kubernetes' default",
    "Of each node's disk",
  ),
  storage: defaulted(quantity, "8Gi", "Size of each data node's disk"),
  stewardStorage: defaulted(
    quantity,
    "8Gi",
    "Size of Vedette's own disk, on which backups are made and kept",
  ),
  image: defaulted(image, NODE_IMAGE, "Of Node.js, with which Vedette runs there"),
  vedetteImage: optional(
    image,
    "its program comes with the cluster's objects",
    "An image with Vedette in it, made with its Dockerfile, in place of that",
  ),
  usersSecret: optional(ownSecret, "one that is made", "A Secret of yours with the passwords"),
  tlsSecret: optional(
    ownSecret,
    "one that is made",
    "A Secret of yours with ca.crt, tls.crt and tls.key, as cert-manager makes it",
  ),
  environmentSecret: optional(
    ownSecret,
    "none",
    "A Secret with variables for Vedette's own pod, such as a bucket's credentials",
  ),
  resources: withoutDefault(
    resources,
    "Requests and limits of each data node, as Kubernetes has them; by maxmemory",
    (value) => (value === null ? "by maxmemory" : asJson(value)),
  ),
  labels: plain<Record<string, string>>(labels, {}, "Added to those of all objects", asJson),
  networkPolicy: onOff("off", 'Only pods with the label NAME-client: "true" reach the nodes'),
  pods: withoutDefault(scheduling, "Added to the spec of all pods, as Kubernetes has it", asJson),
};

/** How the nodes of a cluster run on Kubernetes; images and limits are those of `docker`. */
export type KubernetesSettings = ValuesOf<typeof KEYS>;

export const KUBERNETES: Key<KubernetesSettings> = section(KEYS, "Where and how with runtime: kubernetes");

/** Whether a cluster's name can begin the names of objects there: the longest has 16 characters more. */
export function namesObjects(cluster: string): boolean {
  return LABEL.test(cluster) && cluster.length <= 45;
}

/** The name of an object of a cluster: `mymaster-redis-0` for the pod of node `redis-0`, and for its address. */
export function objectName(cluster: string, what: string): string {
  return `${cluster}-${what}`;
}

/**
 * Where others reach a node: the address of its own Service, which outlives its pods. Kubernetes tells each container those of its
 * namespace by variables, so that no node's life depends on DNS: slow answers put Sentinels into TILT. Elsewhere it is the Service's name.
 *
 * @param env the environment of a container there
 */
export function serviceHost(
  cluster: string,
  node: string,
  env: Readonly<Record<string, string | undefined>>,
): string {
  const name = objectName(cluster, node);
  return env[`${name.toUpperCase().replaceAll("-", "_")}_SERVICE_HOST`] ?? name;
}

/**
 * A machine that is lost closes no connection, so that down-after begins with the next PING: up to a second late with Sentinel's own period.
 * Five of these must cover the INFO period (rule B). ms.
 */
const PERIODS = { "sentinel.periods.ping": 300, "sentinel.periods.ask": 300, "sentinel.periods.info": 1000 };

/** Defaults of its own: the network there is everybody's who has a pod in it, and what watches pods is there already. */
export function preferOnKubernetes(hasSecurity: boolean, values: ValuesWithOrigin): void {
  const watching = { monitoring: "off", "monitoring.prometheus": "off", "monitoring.grafana": "off" };
  const presets = {
    ...watching,
    ...PERIODS,
    console: "off",
    ...(!hasSecurity && { "security.auth": "acl" }),
  };
  values.prefer(presets, { from: "derived", why: "runtime kubernetes" });
}
