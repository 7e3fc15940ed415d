import { stringify } from "yaml";

/** Grafana's listen address, paths and Prometheus URL, as seen by the Grafana process. */
export interface GrafanaAddressesAndPaths {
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
export function renderGrafanaIni(layout: GrafanaAddressesAndPaths): string {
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
[dashboards]
default_home_dashboard_path = ${layout.dashboards}/redis-cluster.json
[log]
mode = console
level = warn
`;
}

/** Renders Grafana's provisioning files for the Prometheus data source and the dashboards. */
export function renderGrafanaProvisioning(
  layout: GrafanaAddressesAndPaths,
): { path: string; content: string }[] {
  const source = {
    name: "Prometheus",
    uid: "vedette-prometheus",
    type: "prometheus",
    access: "proxy",
    url: layout.prometheusUrl,
    isDefault: true,
    editable: false,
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
