import type { ConfigMap, Container, Volume } from "kubernetes-types/core/v1.d.ts";
import { parse } from "yaml";
import { TLS_INSIDE } from "../../topology/container-view.ts";
import { objectName } from "../../topology/kubernetes.ts";
import type { ClusterNode, Topology } from "../../topology/model.ts";
import { EXPORTER_ADDRESS, exporterArgs } from "../companion-command.ts";
import { encoded, EXPORTER_SECRET } from "../compose-companions.ts";
import { dashboards } from "../dashboards/build.ts";
import { renderRules } from "../prometheus.ts";
import {
  configMap,
  labelsOf,
  metadata,
  passwordKeys,
  usersSecret,
  FIGURES,
  type KubernetesObject,
} from "./objects.ts";

/** The parts that an existing Prometheus and Grafana need: neither is made. */

export const EXPORTER = "exporter";
const SECRET_DIR = EXPORTER_SECRET.file.slice(0, EXPORTER_SECRET.file.lastIndexOf("/"));

/** Beside each node, in its pod: nobody else needs a way in or a password for it. */
export function exporters(topology: Topology, kind: ClusterNode["kind"]): Container[] {
  const { monitoring, security, docker } = topology;
  if (monitoring === null) return [];
  const [node] = topology[kind].nodes;
  const place = { listen: `:${monitoring.exporterPort}`, tls: security.tls === null ? null : TLS_INSIDE };
  // Whether there is a password it finds out itself: so the container is the same with and without.
  const asked = { ...topology, security: { ...security, auth: "acl" as const } };
  return [
    {
      name: EXPORTER,
      image: docker.images.exporter,
      command: ["sh", "-c", startText(topology, node.port), EXPORTER],
      args: exporterArgs(asked, monitoring, node, place),
      livenessProbe: {
        exec: { command: ["sh", "-c", IS_CURRENT] },
        periodSeconds: 60,
        failureThreshold: 1,
        timeoutSeconds: 30,
      },
      ports: [{ name: EXPORTER, containerPort: monitoring.exporterPort, protocol: "TCP" }],
      volumeMounts: [
        { name: "tmp", mountPath: "/tmp" },
        { name: EXPORTER, mountPath: SECRET_DIR, readOnly: true },
      ],
      resources: { requests: { cpu: "10m", memory: "32Mi" }, limits: { memory: "64Mi" } },
    },
  ];
}

/** It reads its password when it begins: after `vedette rotate password` it has to begin anew. */
const BEGUN = "/tmp/exporter-begun";
const IS_CURRENT = `[ ! ${EXPORTER_SECRET.file} -nt ${BEGUN} ]`;

function startText({ security }: Topology, port: number): string {
  const { file } = EXPORTER_SECRET;
  const user = security.auth === "password" ? "" : "exporter";
  return [
    `touch ${BEGUN}`,
    `tls=; [ ! -e ${TLS_INSIDE.ca} ] || tls=s`,
    `login=; [ ! -s ${file} ] || login="${user}:${encoded(file)}@"`,
    `${EXPORTER_ADDRESS}="redis$tls://\${login}127.0.0.1:${port}" exec /redis_exporter "$@"`,
  ].join("; ");
}

/** With the exporter's password alone, where there are any. */
export function exporterVolumes(topology: Topology): Volume[] {
  if (topology.monitoring === null) return [];
  const path = EXPORTER_SECRET.file.slice(SECRET_DIR.length + 1);
  const key = topology.security.auth === "password" ? (passwordKeys(topology)[0] ?? "") : "exporter";
  const secret = {
    secretName: usersSecret(topology),
    defaultMode: 0o440,
    optional: true,
    items: [{ key, path }],
  };
  return [{ name: EXPORTER, secret }];
}

/** The group in which Prometheus' operator has its objects: not every Kubernetes knows it. */
export const OPERATOR = "monitoring.coreos.com/v1";

/** The targets that Prometheus' operator is to ask and the rules it is to work out, and the dashboards as charts of Grafana look for them. */
export function monitors(topology: Topology): (KubernetesObject | ConfigMap)[] {
  const { monitoring } = topology;
  if (monitoring === null) return [];
  const labels = { ...metadata(topology, "dashboards").labels, grafana_dashboard: "1" };
  return [
    podMonitor(topology),
    {
      apiVersion: OPERATOR,
      kind: "PrometheusRule",
      metadata: metadata(topology, "rules"),
      spec: parse(renderRules(topology, monitoring)) as unknown,
    } as KubernetesObject,
    ...dashboards().map(({ file, json }) =>
      configMap(
        { ...metadata(topology, `dashboard-${file.replace(/\.json$/, "")}`), labels },
        { data: { [file]: JSON.stringify(JSON.parse(json)) } }, // people read it in Grafana
      ),
    ),
  ];
}

/** Where the source labels match, the target label gets the replacement. */
function relabel(sourceLabels: string[], regex: string, targetLabel: string, replacement: string) {
  return { sourceLabels, regex, targetLabel, replacement };
}

/** With the labels that rules and dashboards ask for: they are the same wherever a cluster runs. */
function podMonitor(topology: Topology): KubernetesObject {
  const component = "__meta_kubernetes_pod_label_app_kubernetes_io_component";
  const relabelings = [
    relabel([component], "redis", "job", "redis"),
    relabel([component], "sentinel", "job", "redis-sentinel"),
    relabel([component], "steward", "job", "vedette"),
    relabel(["__meta_kubernetes_pod_name"], `${objectName(topology.name, "")}(.*?)`, "instance", "$1"),
    relabel([component], "steward", "instance", "steward"),
    { targetLabel: "cluster", replacement: topology.name },
  ];
  // Redis tells others by their addresses, which Kubernetes has given.
  const metricRelabelings = [
    relabel(["slave_ip", "slave_port"], "(.+);(.+)", "replica", "$1:$2"),
    relabel(["master_address"], "(.+)", "master_node", "$1"),
  ];
  return {
    apiVersion: OPERATOR,
    kind: "PodMonitor",
    metadata: metadata(topology, "pods"),
    spec: {
      selector: { matchLabels: labelsOf(topology) },
      podMetricsEndpoints: [EXPORTER, FIGURES].map((port) => ({ port, relabelings, metricRelabelings })),
    },
  } as KubernetesObject;
}
