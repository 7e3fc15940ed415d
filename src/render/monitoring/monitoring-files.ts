import { join } from "node:path";
import { stringify } from "yaml";
import { MONITORING_HOST, getMonitoringUrl, type MonitoringService } from "../../config/aux-services.ts";
import type { MonitoringSettings } from "../../config/settings/monitoring-settings.ts";
import type { Topology } from "../../config/topology.ts";
import {
  renderAlertmanagerConfig,
  type AlertSecretUrlResolver,
  type AlertSecretPathResolver,
  type HttpProxyResolver,
} from "./alertmanager-config.ts";
import { renderInhibitRules } from "./inhibit-rules.ts";
import {
  renderPrometheusConfig,
  renderPrometheusRules,
  type PrometheusTargets,
} from "./prometheus-config.ts";
import { formatPromDuration, getScrapeIntervalMs } from "./rule-timing.ts";

/**
 * A generated file. `path` is relative to the output directory, such as the directory of an auxiliary
 * service.
 */
export interface RenderedFile {
  path: string;
  content: string;
}

/** The addresses and paths that a monitoring service uses, which differ between the host and a container. */
export interface MonitoringAddressesAndPaths {
  targets: PrometheusTargets;
  resolveSecretPath: AlertSecretPathResolver;
  resolveSecretUrl: AlertSecretUrlResolver;
  resolveHttpProxy: HttpProxyResolver;
  grafana: GrafanaAddressesAndPaths;
}

/**
 * Renders the configuration files for one kind of monitoring service. The dashboard module is imported
 * lazily, because only Grafana needs it.
 */
export async function renderMonitoringServiceFiles(
  topology: Topology,
  monitoring: MonitoringSettings,
  kind: MonitoringService["kind"],
  environment: MonitoringAddressesAndPaths,
): Promise<RenderedFile[]> {
  const { alertmanager, timeScale } = monitoring;
  switch (kind) {
    case "exporter":
      return [];
    case "prometheus":
      return [
        {
          path: "prometheus.yml",
          content: renderPrometheusConfig(topology, monitoring, environment.targets),
        },
        { path: "rules.yml", content: renderPrometheusRules(topology, monitoring) },
        { path: "inhibit-rules.yml", content: renderInhibitRules() },
      ];
    case "alertmanager":
      if (alertmanager === null) return [];
      return [
        { path: "alertmanager.yml", content: renderAlertmanagerConfig(alertmanager, timeScale, environment) },
      ];
    case "grafana":
      return renderGrafanaFiles(environment.grafana, monitoring);
  }
}

/** Returns Grafana's address and paths for the local runtime, with all of its files under `dir`. */
export function getLocalGrafanaAddressesAndPaths(
  { grafana, prometheus }: MonitoringSettings,
  dir: string,
  passwordFile: string | null,
): GrafanaAddressesAndPaths {
  return {
    host: MONITORING_HOST,
    port: grafana?.port ?? 0,
    data: join(dir, "data"),
    provisioning: join(dir, "provisioning"),
    dashboards: join(dir, "dashboards"),
    passwordFile,
    prometheusUrl: prometheus === null ? "" : getMonitoringUrl(prometheus),
  };
}

async function renderGrafanaFiles(
  layout: GrafanaAddressesAndPaths,
  monitoring: MonitoringSettings,
): Promise<RenderedFile[]> {
  const { renderDashboards } = await import("./dashboards/dashboard-json.ts");
  return [
    { path: "grafana.ini", content: renderGrafanaIni(layout) },
    ...renderGrafanaProvisioning(layout, monitoring),
    ...renderDashboards().map(({ file, json }) => ({ path: `dashboards/${file}`, content: json })),
  ];
}

/** Grafana's listen address, paths and Prometheus URL, as seen by the Grafana process. */
interface GrafanaAddressesAndPaths {
  host: string;
  port: number;
  data: string;
  provisioning: string;
  dashboards: string;
  /** The admin password file, or null if an environment variable specifies it. */
  passwordFile: string | null;
  prometheusUrl: string;
}

/** Renders `grafana.ini`, with telemetry, update checks and sign-up disabled. Access requires a password. */
function renderGrafanaIni(layout: GrafanaAddressesAndPaths): string {
  return `; Generated from vedette.yaml. Edit that file instead of this one.
[server]
http_addr = ${layout.host}
http_port = ${layout.port}
[paths]
data = ${layout.data}
logs = ${layout.data}/log
plugins = ${layout.data}/plugins
provisioning = ${layout.provisioning}
[security]
admin_user = admin
${layout.passwordFile === null ? "" : `admin_password = $__file{${layout.passwordFile}}\n`}[users]
allow_sign_up = false
[analytics]
reporting_enabled = false
check_for_updates = false
check_for_plugin_updates = false
[plugins]
; On a read-only file system, a failed update unloads the Prometheus data source (Grafana 13.2).
preinstall_auto_update = false
[dashboards]
default_home_dashboard_path = ${layout.dashboards}/redis-cluster.json
[log]
mode = console
level = warn
`;
}

/** Renders Grafana's provisioning files for the Prometheus data source and the dashboards. */
function renderGrafanaProvisioning(
  layout: GrafanaAddressesAndPaths,
  monitoring: MonitoringSettings,
): { path: string; content: string }[] {
  const source = {
    name: "Prometheus",
    uid: "vedette-prometheus",
    type: "prometheus",
    access: "proxy",
    url: layout.prometheusUrl,
    isDefault: true,
    editable: false,
    // Grafana derives `$__rate_interval` from this, and otherwise assumes 15 s.
    jsonData: { timeInterval: formatPromDuration(getScrapeIntervalMs(monitoring)) },
  };
  const provider = {
    name: "vedette",
    folder: "Redis",
    type: "file",
    allowUiUpdates: false,
    options: { path: layout.dashboards },
  };
  const toYaml = (content: object) => stringify({ apiVersion: 1, ...content }, { lineWidth: 0 });
  return [
    { path: "provisioning/datasources/prometheus.yml", content: toYaml({ datasources: [source] }) },
    { path: "provisioning/dashboards/vedette.yml", content: toYaml({ providers: [provider] }) },
  ];
}
