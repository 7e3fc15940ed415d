import { join } from "node:path";
import type { Topology } from "../../config/topology.ts";
import type { MonitoringSettings } from "../../config/settings/monitoring-settings.ts";
import { MONITORING_HOST, getMonitoringUrl, type MonitoringService } from "../../config/aux-services.ts";
import {
  renderAlertmanagerConfig,
  type AlertSecretUrlResolver,
  type AlertSecretPathResolver,
  type HttpProxyResolver,
} from "./alertmanager-config.ts";
import {
  renderGrafanaIni,
  renderGrafanaProvisioning,
  type GrafanaAddressesAndPaths,
} from "./grafana-config.ts";
import {
  renderPrometheusConfig,
  renderPrometheusRules,
  type PrometheusTargets,
} from "./prometheus-config.ts";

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
      ];
    case "alertmanager":
      if (alertmanager === null) return [];
      return [
        { path: "alertmanager.yml", content: renderAlertmanagerConfig(alertmanager, timeScale, environment) },
      ];
    case "grafana":
      return renderGrafanaFiles(environment.grafana);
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

async function renderGrafanaFiles(layout: GrafanaAddressesAndPaths): Promise<RenderedFile[]> {
  const { renderDashboards } = await import("./dashboards/dashboard-json.ts");
  return [
    { path: "grafana.ini", content: renderGrafanaIni(layout) },
    ...renderGrafanaProvisioning(layout),
    ...renderDashboards().map(({ file, json }) => ({ path: `dashboards/${file}`, content: json })),
  ];
}
