import type { ConfigMap, Container, Volume } from "kubernetes-types/core/v1.d.ts";
import { parse } from "yaml";
import { CONTAINER_TLS_FILES } from "../../topology/container-view.ts";
import { getKubernetesObjectName } from "../../topology/kubernetes.ts";
import type { ClusterNode, Topology } from "../../topology/model.ts";
import { EXPORTER_ADDRESS_ENV, buildExporterArgs } from "../companion-command.ts";
import { buildUrlEncodeExpression, EXPORTER_SECRET } from "../compose-companions.ts";
import { renderDashboards } from "../dashboards/build.ts";
import { renderPrometheusRules } from "../prometheus.ts";
import {
  buildConfigMap,
  getSelectorLabels,
  buildObjectMetadata,
  listPasswordSecretKeys,
  getUsersSecretName,
  METRICS_PORT_NAME,
  type KubernetesObject,
} from "./objects.ts";

/** The parts that an existing Prometheus and Grafana need: neither is made. */

export const EXPORTER_SIDECAR_NAME = "exporter";
const SECRET_DIR = EXPORTER_SECRET.file.slice(0, EXPORTER_SECRET.file.lastIndexOf("/"));

/** Beside each node, in its pod: nobody else needs a way in or a password for it. */
export function createExporterSidecars(topology: Topology, kind: ClusterNode["kind"]): Container[] {
  const { monitoring, security, docker } = topology;
  if (monitoring === null) return [];
  const [node] = topology[kind].nodes;
  const endpoint = {
    listen: `:${monitoring.exporterPort}`,
    tls: security.tls === null ? null : CONTAINER_TLS_FILES,
  };
  // Whether there is a password it finds out itself: so the container is the same with and without.
  const aclTopology = { ...topology, security: { ...security, auth: "acl" as const } };
  return [
    {
      name: EXPORTER_SIDECAR_NAME,
      image: docker.images.exporter,
      command: ["sh", "-c", buildStartCommand(topology, node.port), EXPORTER_SIDECAR_NAME],
      args: buildExporterArgs(aclTopology, monitoring, node, endpoint),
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

/** It reads its password when it begins: after `vedette rotate password` it has to begin anew. */
const START_MARKER_FILE = "/tmp/exporter-begun";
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

/** With the exporter's password alone, where there are any. */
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

/** The group in which Prometheus' operator has its objects: not every Kubernetes knows it. */
export const PROMETHEUS_OPERATOR_API = "monitoring.coreos.com/v1";

/** The targets that Prometheus' operator is to ask and the rules it is to work out, and the dashboards as charts of Grafana look for them. */
export function createMonitoringObjects(topology: Topology): (KubernetesObject | ConfigMap)[] {
  const { monitoring } = topology;
  if (monitoring === null) return [];
  const labels = { ...buildObjectMetadata(topology, "dashboards").labels, grafana_dashboard: "1" };
  return [
    createPodMonitor(topology),
    {
      apiVersion: PROMETHEUS_OPERATOR_API,
      kind: "PrometheusRule",
      metadata: buildObjectMetadata(topology, "rules"),
      spec: parse(renderPrometheusRules(topology, monitoring)) as unknown,
    } as KubernetesObject,
    ...renderDashboards().map(({ file, json }) =>
      buildConfigMap(
        { ...buildObjectMetadata(topology, `dashboard-${file.replace(/\.json$/, "")}`), labels },
        { data: { [file]: JSON.stringify(JSON.parse(json)) } }, // people read it in Grafana
      ),
    ),
  ];
}

/** Where the source labels match, the target label gets the replacement. */
function createRelabelRule(sourceLabels: string[], regex: string, targetLabel: string, replacement: string) {
  return { sourceLabels, regex, targetLabel, replacement };
}

/** With the labels that rules and dashboards ask for: they are the same wherever a cluster runs. */
function createPodMonitor(topology: Topology): KubernetesObject {
  const component = "__meta_kubernetes_pod_label_app_kubernetes_io_component";
  const relabelings = [
    createRelabelRule([component], "redis", "job", "redis"),
    createRelabelRule([component], "sentinel", "job", "redis-sentinel"),
    createRelabelRule([component], "steward", "job", "vedette"),
    createRelabelRule(
      ["__meta_kubernetes_pod_name"],
      `${getKubernetesObjectName(topology.name, "")}(.*?)`,
      "instance",
      "$1",
    ),
    createRelabelRule([component], "steward", "instance", "steward"),
    { targetLabel: "cluster", replacement: topology.name },
  ];
  // Redis tells others by their addresses, which Kubernetes has given.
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
        relabelings,
        metricRelabelings,
      })),
    },
  } as KubernetesObject;
}
