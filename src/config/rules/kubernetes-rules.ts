import { advise, setting, vedette, type Advice } from "../../base/remedy.ts";
import { isValidKubernetesPrefix } from "../settings/kubernetes-settings.ts";
import { listAllNodes, type Topology } from "../topology.ts";
import { getNodeSettingKey, type ValidationRuleContext } from "./validation-rule.ts";

/** Reports an error if the cluster name is not a valid prefix for Kubernetes object names. */

export function checkKubernetesClusterName({ name }: Topology, { problems }: ValidationRuleContext): void {
  if (isValidKubernetesPrefix(name)) return;
  problems.error(
    "name",
    "must be at most 41 lowercase letters, digits and dashes on Kubernetes, and start with a letter",
    {
      found: name,
      hint: "pod and Service names are derived from it",
    },
  );
}

/**
 * Keys that refer to paths, addresses or binaries on the host, each with a hint about what replaces it on
 * Kubernetes.
 */
export const HOST_ONLY_KEYS: Readonly<Record<string, Advice>> = {
  stateDir: "the state is stored on the supervisor's volume",
  "backup.dir": "backups are stored on the supervisor's volume",
  "backup.identityFile": advise`pass the private key to each restore, with ${vedette`restore --identity FILE`}, or set ${setting("kubernetes.identitySecret")}`,
  "logs.dir": "collect the logs of the containers instead",
  "logs.group": "collect the logs of the containers instead",
  "monitoring.metricsBind": "each pod serves its metrics at its own address",
  "monitoring.timeScale": "the alert rules are written for your own Prometheus",
  binaries: "the binaries come from images.redis",
  bind: "Kubernetes assigns each node its own address",
  announce: "Kubernetes assigns each node its own address",
  "redis.dataDir": "each node has its own volume",
  "security.certificates": "put the certificates in a Secret and set kubernetes.tlsSecret",
  "security.passwordFile": "passwords are generated and stored in a Secret",
  "security.passwordEnv": "passwords are generated and stored in a Secret",
  "security.passwordCommand": "passwords are generated and stored in a Secret",
};

/** The per-node keys that a pod determines. All pods of a StatefulSet have the same port and memory limit. */
const POD_DETERMINED_NODE_KEYS = ["bind", "announce", "dataDir", "port", "config.maxmemory"];

/** Reports an error for each key that refers to the host and so has no meaning on Kubernetes. */
export function checkNoHostSettingsOnKubernetes(
  topology: Topology,
  { problems }: ValidationRuleContext,
): void {
  const perNodeKeys = listAllNodes(topology).flatMap((node) =>
    POD_DETERMINED_NODE_KEYS.map(
      (setting) => [getNodeSettingKey(node, setting), "the node's pod determines this value"] as const,
    ),
  );
  for (const [key, alternative] of [...Object.entries(HOST_ONLY_KEYS), ...perNodeKeys])
    if (problems.positions.keys.has(key))
      problems.error(key, "does not apply on Kubernetes", { hint: advise`remove it: ${alternative}` });
}

/** The chart values that `vedette up` sets or that have no effect with it, each with the key to use instead. */
export const RESERVED_CHART_VALUES: Readonly<Record<string, Advice>> = {
  nameOverride: "name",
  fullnameOverride: "name",
  config: "the top-level keys",
  configFile: "the top-level keys",
  size: "size",
  engine: "engine",
  ...reserveImageValues("image", "images.redis"),
  ...reserveImageValues("vedette.image", "kubernetes.vedetteImage"),
  ...reserveImageValues("metrics.image", "images.exporter"),
  "global.imageRegistry": "images and kubernetes.vedetteImage",
  auth: "security.auth and kubernetes.usersSecret",
  tls: "security.tls and kubernetes.tlsSecret",
  persistence: "kubernetes.persistence and kubernetes.storageClass",
  "replica.replicas": "redis.replicas",
  "replica.persistence.size": "kubernetes.storage",
  "replica.resources": "kubernetes.resources",
  "sentinel.replicas": "sentinel.count",
  "sentinel.quorum": "sentinel.quorum",
  "sentinel.downAfterMilliseconds": "sentinel.downAfter",
  "supervisor.environmentSecret": "kubernetes.environmentSecret",
  "supervisor.identitySecret": "kubernetes.identitySecret",
  "supervisor.persistence.size": "kubernetes.supervisorStorage",
  "networkPolicy.enabled": "kubernetes.networkPolicy",
  commonLabels: "kubernetes.labels",
  "metrics.enabled": "monitoring",
  "metrics.alerts": "monitoring.alerts",
  "metrics.runbooks": "monitoring.runbooks",
  "metrics.exporterPort": "monitoring.exporters.port",
  "metrics.supervisorPort": "monitoring.supervisor.port",
};

function reserveImageValues(path: string, key: string): Record<string, Advice> {
  return Object.fromEntries(
    ["registry", "repository", "tag", "digest"].map((part) => [`${path}.${part}`, key]),
  );
}

/** Reports an error for each entry of `kubernetes.values` that would contradict another key of the file. */
export function checkChartValues({ kubernetes }: Topology, { problems }: ValidationRuleContext): void {
  const getChild = (parent: unknown, key: string) => (parent as Record<string, unknown> | null)?.[key];
  for (const [path, alternative] of Object.entries(RESERVED_CHART_VALUES))
    if (path.split(".").reduce(getChild, kubernetes.values) !== undefined)
      problems.error(`kubernetes.values.${path}`, "is derived from other keys of this file", {
        hint: advise`use ${alternative} instead`,
      });
}

/** Reports an error for each feature that is not supported on Kubernetes, instead of ignoring it. */
export function checkKubernetesFeatureSupport(
  { kubernetes, security, monitoring, proxy, console: consoleSettings }: Topology,
  { problems }: ValidationRuleContext,
): void {
  const reportUnsupported = (key: string, hint: Advice) =>
    problems.error(key, "is not supported on Kubernetes yet", { hint });
  if (security.tls === null && kubernetes.tlsSecret !== null)
    problems.error("kubernetes.tlsSecret", "requires TLS, which is disabled", {
      hint: advise`set ${setting("security", "on")}`,
    });
  if (kubernetes.usersSecret === null && Object.keys(kubernetes.usersSecretKeys).length > 0)
    problems.error("kubernetes.usersSecretKeys", "applies only to an existing Secret", {
      hint: advise`set ${setting("kubernetes.usersSecret")}`,
    });
  if (security.tls?.clients === "required")
    reportUnsupported(
      "security.clientCertificates",
      "remove it: applications would need the nodes' private key",
    );
  for (const part of ["prometheus", "grafana", "alertmanager"] as const)
    if (monitoring?.[part] != null)
      reportUnsupported(
        `monitoring.${part}`,
        advise`remove it: ${setting("monitoring", "on")} creates the objects that your existing monitoring stack needs`,
      );
  if (proxy !== null)
    problems.error("proxy", "does not apply on Kubernetes", {
      hint: "remove it: clients without Sentinel support can connect to the Service NAME-master",
    });
  if (consoleSettings !== null)
    problems.error("console", "does not apply on Kubernetes", {
      hint: advise`remove it: run ${vedette`console`}, or create a Service with ${setting("kubernetes.values", "{ console: { enabled: true } }")}`,
    });
}

/** Reports an error if the cluster is configured to protect its data, but stores it on ephemeral volumes. */
export function checkEphemeralStorage(
  { kubernetes, durability, usesDefault, redis }: Topology,
  { problems }: ValidationRuleContext,
): void {
  if (kubernetes.persistence) return;
  const isStore = redis.nodes[0].directives.some(
    ({ origin }) => origin.from === "profile" && origin.name === "store",
  );
  const setting =
    durability !== "async" && !usesDefault.durability
      ? `durability: ${durability}`
      : isStore && "profile: store";
  if (setting === false) return;
  problems.error(
    "kubernetes.persistence",
    `is off, so deleting the data pods loses all data despite ${setting}`,
    {
      hint: `enable persistence, or remove ${setting} if the cluster is a cache`,
    },
  );
}
