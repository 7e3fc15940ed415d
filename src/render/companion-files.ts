import { join } from "node:path";
import type { Topology } from "../topology/model.ts";
import type { MonitoringSettings } from "../topology/monitoring.ts";
import { MONITORING_HOST, getMonitoringUrl, type MonitoringService } from "../topology/companions.ts";
import {
  renderAlertmanagerConfig,
  type SecretUrlResolver,
  type SecretPathResolver,
  type HttpProxyResolver,
} from "./alertmanager.ts";
import { renderGrafanaIni, renderGrafanaProvisioning, type GrafanaLayout } from "./grafana.ts";
import { renderPrometheusConfig, renderPrometheusRules, type PrometheusTargets } from "./prometheus.ts";

/** `path` is relative to the directory that it is written to, such as a companion's own. */
export interface RenderedFile {
  path: string;
  content: string;
}

/** How a companion sees the world: from this machine, or from inside its container. */
export interface MonitoringEnvironment {
  targets: PrometheusTargets;
  resolveSecretPath: SecretPathResolver;
  resolveSecretUrl: SecretUrlResolver;
  resolveHttpProxy: HttpProxyResolver;
  grafana: GrafanaLayout;
}

/** The files that a kind of companion reads. The dashboards are loaded on demand: only Grafana needs them. */
export async function renderMonitoringServiceFiles(
  topology: Topology,
  monitoring: MonitoringSettings,
  kind: MonitoringService["kind"],
  environment: MonitoringEnvironment,
): Promise<RenderedFile[]> {
  const { alertmanager, pace } = monitoring;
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
        { path: "alertmanager.yml", content: renderAlertmanagerConfig(alertmanager, pace, environment) },
      ];
    case "grafana":
      return renderGrafanaFiles(environment.grafana);
  }
}

/** Grafana as a process of this machine, with all of its own in `dir`. */
export function getLocalGrafanaLayout(
  { grafana, prometheus }: MonitoringSettings,
  dir: string,
  passwordFile: string | null,
): GrafanaLayout {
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

async function renderGrafanaFiles(layout: GrafanaLayout): Promise<RenderedFile[]> {
  const { renderDashboards } = await import("./dashboards/build.ts");
  return [
    { path: "grafana.ini", content: renderGrafanaIni(layout) },
    ...renderGrafanaProvisioning(layout),
    ...renderDashboards().map(({ file, json }) => ({ path: `dashboards/${file}`, content: json })),
  ];
}
