import { stringify } from "yaml";

/** Where Grafana finds what, in its own words. */
export interface GrafanaPlace {
  host: string;
  port: number;
  data: string;
  provisioning: string;
  dashboards: string;
  /** Null where the environment names it. */
  passwordFile: string | null;
  prometheusUrl: string;
}

/** grafana.ini. Nothing is sent anywhere, and nobody looks without a password. */
export function renderGrafanaIni(place: GrafanaPlace): string {
  return `; Rendered from the topology file: changes are made there.
[server]
http_addr = ${place.host}
http_port = ${place.port}
[paths]
data = ${place.data}
logs = ${place.data}/log
plugins = ${place.data}/plugins
provisioning = ${place.provisioning}
[security]
admin_user = admin
${place.passwordFile === null ? "" : `admin_password = $__file{${place.passwordFile}}\n`}[users]
allow_sign_up = false
[analytics]
reporting_enabled = false
check_for_updates = false
check_for_plugin_updates = false
[dashboards]
default_home_dashboard_path = ${place.dashboards}/redis-cluster.json
[log]
mode = console
level = warn
`;
}

/** Where its figures and its dashboards come from. */
export function renderProvisioning(place: GrafanaPlace): { path: string; content: string }[] {
  const source = {
    name: "Prometheus",
    uid: "vedette-prometheus",
    type: "prometheus",
    access: "proxy",
    url: place.prometheusUrl,
    isDefault: true,
    editable: false,
  };
  const provider = {
    name: "vedette",
    folder: "Redis",
    type: "file",
    allowUiUpdates: false,
    options: { path: place.dashboards },
  };
  const yaml = (content: object) => stringify({ apiVersion: 1, ...content }, { lineWidth: 0 });
  return [
    { path: "provisioning/datasources/prometheus.yml", content: yaml({ datasources: [source] }) },
    { path: "provisioning/dashboards/vedette.yml", content: yaml({ providers: [provider] }) },
  ];
}
