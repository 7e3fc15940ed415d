import { join } from "node:path";
import { requireMonitoring, type MonitoringService } from "../../config/aux-services.ts";
import type { Topology } from "../../config/topology.ts";
import { renderAlertmanagerWebConfig } from "../../render/monitoring/alertmanager-config.ts";
import { WEB_CONFIG_FILE } from "../../render/monitoring/monitoring-args.ts";
import {
  renderMonitoringServiceFiles,
  getLocalGrafanaAddressesAndPaths,
  type RenderedFile,
} from "../../render/monitoring/monitoring-files.ts";
import { LOCAL_PROMETHEUS_TARGETS } from "../../render/monitoring/prometheus-config.ts";
import {
  getAlertmanagerPassword,
  readSecretOrEmpty,
  selectGrafanaPasswordFile,
  getMetricsTokenFile,
  createHttpProxyResolver,
} from "../control-plane/secrets/aux-service-secrets.ts";
import { getTlsFiles } from "../../config/settings/security-settings.ts";

/** Renders the files of a monitoring service that runs as a local process. */
export async function renderLocalMonitoringFiles(
  topology: Topology,
  stateDir: string,
  kind: MonitoringService["kind"],
): Promise<RenderedFile[]> {
  const monitoring = requireMonitoring(topology);
  const passwordFile = selectGrafanaPasswordFile(topology);
  const { tls } = topology.security;
  const caFile = tls === null ? undefined : getTlsFiles(tls, "client").ca;
  const files = await renderMonitoringServiceFiles(topology, monitoring, kind, {
    targets: { ...LOCAL_PROMETHEUS_TARGETS, metricsTokenFile: getMetricsTokenFile(topology), caFile },
    resolveSecretPath: (file) => file,
    resolveSecretUrl: (file) => ({ url: readSecretOrEmpty(file) }),
    resolveHttpProxy: createHttpProxyResolver(false),
    grafana: getLocalGrafanaAddressesAndPaths(monitoring, join(stateDir, "grafana"), passwordFile),
  });
  return monitoring.alertmanager === null
    ? files
    : [...files, ...renderAlertmanagerAuthFiles(stateDir, kind)];
}

/**
 * Renders the files for Alertmanager authentication: the user list for Alertmanager, and the password for
 * Prometheus.
 */
function renderAlertmanagerAuthFiles(stateDir: string, kind: MonitoringService["kind"]): RenderedFile[] {
  const getPassword = () => getAlertmanagerPassword(stateDir);
  if (kind === "alertmanager")
    return [{ path: WEB_CONFIG_FILE, content: renderAlertmanagerWebConfig(getPassword()) }];
  return kind === "prometheus"
    ? [{ path: LOCAL_PROMETHEUS_TARGETS.alertmanagerPasswordFile, content: getPassword() }]
    : [];
}
