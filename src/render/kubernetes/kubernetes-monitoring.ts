import type { ConfigMap, Container, Volume } from "kubernetes-types/core/v1.d.ts";
import { parse } from "yaml";
import { CONTAINER_TLS_FILES } from "../../config/container-view.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { ClusterNode, Topology } from "../../config/topology.ts";
import {
  EXPORTER_ADDRESS_ENV,
  SENTINEL_EXPORTER_ENV,
  buildExporterArgs,
} from "../monitoring/monitoring-args.ts";
import { buildUrlEncodeExpression, EXPORTER_SECRET } from "../compose/compose-monitoring.ts";
import { renderDashboards } from "../monitoring/dashboards/dashboard-json.ts";
import { INHIBIT_RULES, type InhibitRule } from "../monitoring/inhibit-rules.ts";
import { renderPrometheusRules } from "../monitoring/prometheus-config.ts";
import { formatPromDuration, getScrapeIntervalMs } from "../monitoring/rule-timing.ts";
import {
  buildConfigMap,
  getSelectorLabels,
  buildObjectMetadata,
  listPasswordSecretKeys,
  getUsersSecretName,
  METRICS_PORT_NAME,
  type KubernetesObject,
} from "./object-helpers.ts";

/** Integrates a cluster on Kubernetes with an existing Prometheus and Grafana. Vedette deploys neither. */

export const EXPORTER_SIDECAR_NAME = "exporter";
const SECRET_DIR = EXPORTER_SECRET.file.slice(0, EXPORTER_SECRET.file.lastIndexOf("/"));

/**
 * Returns the exporter sidecar for a Redis or Sentinel pod, or nothing if monitoring is off. As a sidecar, it
 * is the only monitoring component that needs access to the node and a password.
 */
export function createExporterSidecars(topology: Topology, kind: ClusterNode["kind"]): Container[] {
  const { monitoring, security, images } = topology;
  if (monitoring === null) return [];
  const [node] = topology[kind].nodes;
  const endpoint = {
    listen: `:${monitoring.exporterPort}`,
    tls: security.tls === null ? null : CONTAINER_TLS_FILES,
  };
  // Always use the ACL arguments. The start command detects whether a password exists, so the container is
  // identical with and without authentication.
  const aclTopology = { ...topology, security: { ...security, auth: "acl" as const } };
  return [
    {
      name: EXPORTER_SIDECAR_NAME,
      image: images.exporter,
      command: ["sh", "-c", buildStartCommand(topology, node.port), EXPORTER_SIDECAR_NAME],
      args: buildExporterArgs(aclTopology, monitoring, node, endpoint),
      ...(kind === "sentinel" && {
        env: Object.entries(SENTINEL_EXPORTER_ENV).map(([name, value]) => ({ name, value })),
      }),
      livenessProbe: {
        exec: { command: ["sh", "-c", PASSWORD_UNCHANGED_TEST] },
        periodSeconds: 60,
        failureThreshold: 1,
        timeoutSeconds: 30,
      },
      ports: [{ name: EXPORTER_SIDECAR_NAME, containerPort: monitoring.exporterPort, protocol: "TCP" }],
      volumeMounts: [
        { name: "tmp", mountPath: "/tmp" },
        { name: EXPORTER_SIDECAR_NAME, mountPath: SECRET_DIR, readOnly: true },
      ],
      resources: { requests: { cpu: "10m", memory: "32Mi" }, limits: { memory: "64Mi" } },
    },
  ];
}

/**
 * A marker file with the exporter's start time. The exporter reads its password only at startup, so the
 * liveness probe restarts it after `vedette rotate password`.
 */
const START_MARKER_FILE = "/tmp/exporter-started";
const PASSWORD_UNCHANGED_TEST = `[ ! ${EXPORTER_SECRET.file} -nt ${START_MARKER_FILE} ]`;

function buildStartCommand({ security }: Topology, port: number): string {
  const { file } = EXPORTER_SECRET;
  const user = security.auth === "password" ? "" : "exporter";
  return [
    `touch ${START_MARKER_FILE}`,
    `tls=; [ ! -e ${CONTAINER_TLS_FILES.ca} ] || tls=s`,
    `login=; [ ! -s ${file} ] || login="${user}:${buildUrlEncodeExpression(file)}@"`,
    `${EXPORTER_ADDRESS_ENV}="redis$tls://\${login}127.0.0.1:${port}" exec /redis_exporter "$@"`,
  ].join("; ");
}

/**
 * Returns the pod volume that exposes only the exporter's password, or nothing if monitoring is off. The
 * Secret is optional.
 */
export function createExporterVolumes(topology: Topology): Volume[] {
  if (topology.monitoring === null) return [];
  const path = EXPORTER_SECRET.file.slice(SECRET_DIR.length + 1);
  const key =
    topology.security.auth === "password" ? (listPasswordSecretKeys(topology)[0] ?? "") : "exporter";
  const secret = {
    secretName: getUsersSecretName(topology),
    defaultMode: 0o440,
    optional: true,
    items: [{ key, path }],
  };
  return [{ name: EXPORTER_SIDECAR_NAME, secret }];
}

/**
 * The API version of the Prometheus Operator's custom resources, which not every Kubernetes cluster has
 * installed.
 */
export const PROMETHEUS_OPERATOR_API = "monitoring.coreos.com/v1";
/** The API version of the operator's AlertmanagerConfig, which can be missing even if the others are installed. */
export const ALERTMANAGER_CONFIG_API = "monitoring.coreos.com/v1alpha1";

/** The Prometheus Operator's resources that Vedette creates, by API version. */
export const PROMETHEUS_OPERATOR_RESOURCES: Readonly<Record<string, readonly string[]>> = {
  [PROMETHEUS_OPERATOR_API]: ["podmonitor", "prometheusrule"],
  [ALERTMANAGER_CONFIG_API]: ["alertmanagerconfig"],
};

/**
 * Returns the PodMonitor, PrometheusRule and AlertmanagerConfig for the Prometheus Operator, and the dashboard
 * ConfigMaps with the label that Grafana's Helm charts discover.
 */
export function createMonitoringObjects(topology: Topology): (KubernetesObject | ConfigMap)[] {
  const { monitoring } = topology;
  if (monitoring === null) return [];
  const labels = { ...buildObjectMetadata(topology, "dashboards").labels, grafana_dashboard: "1" };
  return [
    createPodMonitor(topology, getScrapeIntervalMs(monitoring)),
    {
      apiVersion: PROMETHEUS_OPERATOR_API,
      kind: "PrometheusRule",
      metadata: buildObjectMetadata(topology, "rules"),
      spec: parse(renderPrometheusRules(topology, monitoring)) as unknown,
    } as KubernetesObject,
    createAlertmanagerConfig(topology),
    ...renderDashboards().map(({ file, json }) =>
      buildConfigMap(
        { ...buildObjectMetadata(topology, `dashboard-${file.replace(/\.json$/, "")}`), labels },
        { data: { [file]: JSON.stringify(JSON.parse(json)) } }, // Minified, because it is viewed only in Grafana.
      ),
    ),
  ];
}

/** Returns an AlertmanagerConfig with only the inhibition rules. It has no route, so it changes no routing. */
function createAlertmanagerConfig(topology: Topology): KubernetesObject {
  const toMatchers = (patterns: InhibitRule["source"]) =>
    Object.entries(patterns).map(([name, value]) => ({ name, matchType: "=~", value }));
  return {
    apiVersion: ALERTMANAGER_CONFIG_API,
    kind: "AlertmanagerConfig",
    metadata: buildObjectMetadata(topology, "inhibit-rules"),
    spec: {
      inhibitRules: INHIBIT_RULES.map(({ source, target, equal }) => ({
        sourceMatch: toMatchers(source),
        targetMatch: toMatchers(target),
        equal: [...equal],
      })),
    },
  } as KubernetesObject;
}

/** Returns a relabeling rule that sets `targetLabel` to `replacement` if the source labels match `regex`. */
function createRelabelRule(sourceLabels: string[], regex: string, targetLabel: string, replacement: string) {
  return { sourceLabels, regex, targetLabel, replacement };
}

/**
 * Returns the PodMonitor. It relabels targets so that rules and dashboards see the same labels in every
 * runtime.
 */
function createPodMonitor(topology: Topology, scrapeIntervalMs: number): KubernetesObject {
  const component = "__meta_kubernetes_pod_label_app_kubernetes_io_component";
  const relabelings = [
    createRelabelRule([component], "redis", "job", "redis"),
    createRelabelRule([component], "sentinel", "job", "redis-sentinel"),
    createRelabelRule([component], "supervisor", "job", "vedette"),
    createRelabelRule(
      ["__meta_kubernetes_pod_name"],
      `${getKubernetesObjectName(topology.name, "")}(.*?)`,
      "instance",
      "$1",
    ),
    createRelabelRule([component], "supervisor", "instance", "supervisor"),
    { targetLabel: "cluster", replacement: topology.name },
  ];
  // Redis identifies other nodes by the addresses that Kubernetes assigned, so these labels hold addresses
  // instead of names.
  const metricRelabelings = [
    createRelabelRule(["slave_ip", "slave_port"], "(.+);(.+)", "replica", "$1:$2"),
    createRelabelRule(["master_address"], "(.+)", "master_node", "$1"),
  ];
  return {
    apiVersion: PROMETHEUS_OPERATOR_API,
    kind: "PodMonitor",
    metadata: buildObjectMetadata(topology, "pods"),
    spec: {
      selector: { matchLabels: getSelectorLabels(topology) },
      podMetricsEndpoints: [EXPORTER_SIDECAR_NAME, METRICS_PORT_NAME].map((port) => ({
        port,
        interval: formatPromDuration(scrapeIntervalMs),
        relabelings,
        metricRelabelings,
      })),
    },
  } as KubernetesObject;
}
