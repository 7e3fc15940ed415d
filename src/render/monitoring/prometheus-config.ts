import { Document } from "yaml";
import type { ClusterNode, RedisNode, Topology } from "../../config/topology.ts";
import type { MonitoringSettings } from "../../config/settings/monitoring-settings.ts";
import {
  getMonitoringUrl,
  listAuxServices,
  MONITORING_HOST,
  type AuxService,
} from "../../config/aux-services.ts";
import { formatHostPort } from "../../config/names-and-addresses.ts";
import { buildAlertRules, type AlertRule } from "./alert-rules.ts";
import { ALERT_RUNBOOKS, type AlertWithRunbook } from "./alert-runbooks.ts";
import { HEARTBEAT_ALERT_NAME, TEST_ALERT_NAME } from "./alertmanager-config.ts";
import { ALERTMANAGER_USER } from "./monitoring-args.ts";
import { keepFiringWithoutData } from "./missing-data.ts";
import { suppressOnStandby } from "./standby-rules.ts";
import { scopeRule } from "./promql-scope.ts";
import { buildRecordingRules } from "./recording-rules.ts";
import { formatPromDuration, getScrapeIntervalMs, getScrapeTimeoutMs } from "./rule-timing.ts";

/** Resolves the addresses and paths that Prometheus uses, which differ between the host and a container. */
export interface PrometheusTargets {
  /** Returns the `host:port` of an auxiliary service. */
  getAddress: (service: AuxService) => string;
  /** Returns the target settings of the supervisor's scrape job, in Prometheus's format. */
  getSupervisorTargets: (monitoring: MonitoringSettings) => Record<string, unknown>;
  /** The path of Alertmanager's password file, either absolute or relative to `prometheus.yml`. */
  alertmanagerPasswordFile: string;
  /** On plain hosts, the path of the supervisors' bearer token; default: `NAME-token`, next to `prometheus.yml`. */
  metricsTokenFile?: string;
  /** The same for the CA certificate; default: `NAME-ca.crt`. */
  caFile?: string | undefined;
}

export const LOCAL_PROMETHEUS_TARGETS: PrometheusTargets = {
  getAddress: ({ port }) => `${MONITORING_HOST}:${port}`,
  getSupervisorTargets: ({ supervisorPort }) => ({
    static_configs: [{ targets: [`${MONITORING_HOST}:${supervisorPort}`] }],
  }),
  alertmanagerPasswordFile: "alertmanager-password",
};

const HEADER =
  " Generated from vedette.yaml. Edit that file instead of this one. See docs/guides/monitoring.md for details.";

/**
 * Renders `prometheus.yml`, with scrape jobs for the Redis nodes, the Sentinels and the supervisor. The
 * `instance` label is a node's name and never indicates its role; use `redis_instance_info` or
 * `redis:is_master` for that.
 */
export function renderPrometheusConfig(
  topology: Topology,
  monitoring: MonitoringSettings,
  targets: PrometheusTargets,
): string {
  const scrapeInterval = formatPromDuration(getScrapeIntervalMs(monitoring));
  const services = listAuxServices(topology);
  const createNodeJob = (job: string, kind: "redis" | "sentinel", label: "replica" | "master_node") => ({
    job_name: job,
    static_configs: services
      .filter((service) => service.kind === "exporter" && service.target?.kind === kind)
      .map((service) => ({
        targets: [targets.getAddress(service)],
        labels: { instance: service.target?.id ?? service.id },
      })),
    relabel_configs: [createClusterLabelRule(topology)],
    metric_relabel_configs: topology.redis.nodes.map((node) => createNodeNameRule(node, label)),
  });
  const supervisorJob = {
    job_name: "vedette",
    ...targets.getSupervisorTargets(monitoring),
    relabel_configs: [
      createClusterLabelRule(topology),
      { target_label: "instance", replacement: "supervisor" },
    ],
  };
  const clusterJobs =
    topology.hosts.length === 0
      ? [
          createNodeJob("redis", "redis", "replica"),
          createNodeJob("redis-sentinel", "sentinel", "master_node"),
          supervisorJob,
        ]
      : createHostJobs(topology, monitoring, targets);
  // On plain hosts, each Prometheus notifies its own host's Alertmanager, and all of those use the same address.
  const alertmanager = services.filter(({ kind }) => kind === "alertmanager").slice(0, 1);
  return toYamlWithHeader({
    global: {
      scrape_interval: scrapeInterval,
      scrape_timeout: formatPromDuration(getScrapeTimeoutMs(monitoring)),
      evaluation_interval: scrapeInterval,
    },
    rule_files: ["rules.yml"],
    ...(alertmanager.length > 0 && {
      alerting: {
        alertmanagers: [
          {
            static_configs: [{ targets: alertmanager.map(targets.getAddress) }],
            basic_auth: { username: ALERTMANAGER_USER, password_file: targets.alertmanagerPasswordFile },
          },
        ],
      },
    }),
    scrape_configs: [
      ...clusterJobs,
      {
        job_name: "prometheus",
        static_configs: [{ targets: [`localhost:${monitoring.prometheus?.port ?? 9090}`] }],
      },
    ],
  });
}

/**
 * Returns the scrape jobs for plain hosts, where each supervisor relays the metrics of its host's exporters. The jobs
 * can be copied into another configuration: their names contain the cluster's name, and they set their own interval.
 */
function createHostJobs(topology: Topology, monitoring: MonitoringSettings, targets: PrometheusTargets) {
  const { name: cluster, hosts, redis, security, sentinel } = topology;
  const { metricsTokenFile = `${cluster}-token`, caFile = `${cluster}-ca.crt` } = targets;
  const createJob = (job: string, listLabels: (hostName: string) => Record<string, string>[]) => ({
    job_name: `${cluster}-${job}`,
    scrape_interval: formatPromDuration(getScrapeIntervalMs(monitoring)),
    scrape_timeout: formatPromDuration(getScrapeTimeoutMs(monitoring)),
    ...(security.tls !== null && { scheme: "https", tls_config: { ca_file: caFile } }),
    authorization: { credentials_file: metricsTokenFile },
    static_configs: hosts.flatMap(({ name, address }) =>
      listLabels(name).map((labels) => ({
        targets: [formatHostPort({ host: address, port: monitoring.supervisorPort })],
        labels: { job, cluster, host: name, ...labels },
      })),
    ),
  });
  const createNodeJob = (job: string, nodes: readonly ClusterNode[], label: "replica" | "master_node") => ({
    ...createJob(job, (name) =>
      nodes
        .filter(({ hostName }) => hostName === name)
        .map(({ id }) => ({ instance: id, __metrics_path__: `/metrics/${id}` })),
    ),
    metric_relabel_configs: redis.nodes.map((node) => createNodeNameRule(node, label)),
  });
  return [
    createNodeJob("redis", redis.nodes, "replica"),
    createNodeJob("redis-sentinel", sentinel.nodes, "master_node"),
    createJob("vedette", (name) => [{ instance: `supervisor-${name}` }]),
  ];
}

/**
 * The name of the Prometheus rule group with the recording rules and the alerts. They share a group because
 * its rules run in order, so an alert sees the values that were recorded in the same evaluation.
 */
export const ALERT_GROUP = "redis-alerts";

/** Renders Prometheus's `rules.yml`, which contains the recording rules and alerting rules of this cluster alone. */
export function renderPrometheusRules(topology: Topology, monitoring: MonitoringSettings): string {
  const scope = { cluster: topology.name };
  return toYamlWithHeader({
    groups: [
      {
        name: ALERT_GROUP,
        // The default of a Prometheus that Vedette does not run is too long for `RedisWritesFailing`.
        interval: formatPromDuration(getScrapeIntervalMs(monitoring)),
        rules: [
          ...buildRecordingRules(monitoring).map(({ record, expr }) => ({ record, expr })),
          ...buildAlertRules(topology, monitoring).map((rule) =>
            toPrometheusAlertRule(rule, getRunbookUrl(monitoring, rule.alert)),
          ),
          ...(monitoring.alertmanager?.heartbeatFile == null ? [] : [HEARTBEAT_RULE]),
        ].map((rule) => scopeRule(rule, scope)),
      },
      { name: "vedette-test", rules: [scopeRule(buildTestAlertRule(monitoring), scope)] },
    ],
  });
}

const HEARTBEAT_RULE = {
  alert: HEARTBEAT_ALERT_NAME,
  expr: 'group by (cluster) (up{job="redis"})',
  labels: { severity: "info" },
  annotations: {
    summary: "Prometheus is evaluating the rules of {{ $labels.cluster }}",
    description: "This alert always fires. The dead man's switch reports when it stops arriving.",
  },
};

/** Returns the rule that fires after `vedette alerts --test`. */
export function buildTestAlertRule(monitoring: MonitoringSettings) {
  return {
    alert: TEST_ALERT_NAME,
    expr: 'vedette_test_alert{job="vedette"} == 1',
    labels: { severity: "info" },
    annotations: {
      summary: "test alert for {{ $labels.cluster }}: alert delivery works",
      description: "An operator ran `vedette alerts --test`. No action is required.",
      runbook_url: getRunbookUrl(monitoring, TEST_ALERT_NAME),
    },
  };
}

/**
 * Returns the base URL of the runbooks, or null if they are not served anywhere. By default, Vedette's
 * Prometheus serves them, because it is the only process that is certain to run while an alert fires.
 */
export function getRunbookBaseUrl({ runbooks, prometheus }: MonitoringSettings): string | null {
  if (runbooks !== null) return runbooks.replace(/\/+$/, "");
  return prometheus === null ? null : `${getMonitoringUrl(prometheus)}/user/runbooks`;
}

/**
 * Returns an alert's absolute `runbook_url`. If the runbooks are not served, it is a template for the alert's
 * description in the Prometheus that evaluates the rule.
 */
export function getRunbookUrl(monitoring: MonitoringSettings, alert: AlertWithRunbook): string {
  const baseUrl = getRunbookBaseUrl(monitoring);
  return baseUrl === null
    ? `{{ $externalURL }}/alerts?search=${alert}`
    : `${baseUrl}/${ALERT_RUNBOOKS[alert]}`;
}

/** Converts an alert rule to Prometheus's rule file format. */
export function toPrometheusAlertRule(rule: AlertRule, runbookUrl: string) {
  return {
    alert: rule.alert,
    expr: suppressOnStandby(rule.alert, keepFiringWithoutData(rule.alert, rule.expr)),
    ...(rule.for !== null && { for: rule.for }),
    labels: {
      severity: rule.severity,
      ...(rule.nodeLabel !== undefined && { node: `{{ $labels.${rule.nodeLabel} }}` }),
    },
    annotations: {
      summary: rule.summary,
      description: rule.description,
      runbook_url: runbookUrl,
    },
  };
}

function createClusterLabelRule({ name }: Topology) {
  return { target_label: "cluster", replacement: name };
}

/**
 * Returns a relabeling rule that adds a node's name to series in which Redis identifies it by address. The
 * rule does not depend on the node's role.
 */
function createNodeNameRule({ id, host, port }: RedisNode, label: "replica" | "master_node") {
  const address = host.replaceAll(/[.*+?^${}()|[\]\\]/g, String.raw`\$&`);
  const matcher =
    label === "replica"
      ? { source_labels: ["slave_ip", "slave_port"], regex: `${address};${port}` }
      : { source_labels: ["master_address"], regex: `\\[?${address}\\]?:${port}` };
  return { ...matcher, target_label: label, replacement: id };
}

function toYamlWithHeader(content: unknown): string {
  const doc = new Document(content);
  doc.commentBefore = HEADER;
  return doc.toString({ lineWidth: 0 });
}
