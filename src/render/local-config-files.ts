import { join } from "node:path";
import type { Topology } from "../config/topology.ts";
import { listMonitoringServices } from "../config/aux-services.ts";
import {
  renderMonitoringServiceFiles,
  getLocalGrafanaAddressesAndPaths,
  type RenderedFile,
} from "./monitoring/monitoring-files.ts";
import { LOCAL_PROMETHEUS_TARGETS } from "./monitoring/prometheus-config.ts";
import { renderProxyFiles, getLocalProxyAddressesAndPaths } from "./proxy/proxy-files.ts";
import { renderRedisConf } from "./redis/redis-conf.ts";
import { renderSentinelConf } from "./redis/sentinel-conf.ts";

/**
 * Renders all files that `vedette render` writes for the local runtime: nodes, Sentinels, the proxy and
 * monitoring.
 */
export async function renderLocalRuntimeConfigFiles(topology: Topology): Promise<RenderedFile[]> {
  return [
    ...renderNodeConfigFiles(topology),
    ...renderLocalProxyFiles(topology),
    ...(await renderMonitoringFiles(topology)),
  ];
}

/**
 * Renders the configuration files of the nodes and Sentinels: `redis-master.conf`, `redis-slave-N.conf` and
 * `sentinel-N.conf`.
 *
 * Each replica has its own file, because local processes cannot share a port or directory, and any directive
 * can be overridden per node.
 */
export function renderNodeConfigFiles(topology: Topology): RenderedFile[] {
  return [
    ...topology.redis.nodes.map((node) => ({
      path: `${node.id}.conf`,
      content: renderRedisConf(topology, node),
    })),
    ...topology.sentinel.nodes.map((node) => ({
      path: `${node.id.replace(/^redis-/, "")}.conf`,
      content: renderSentinelConf(topology, node),
    })),
  ];
}

/**
 * Renders the monitoring configuration: `prometheus.yml`, `rules.yml`, `inhibit-rules.yml`,
 * `alertmanager.yml`, and Grafana's files in `grafana/`.
 */
export async function renderMonitoringFiles(topology: Topology): Promise<RenderedFile[]> {
  const { monitoring } = topology;
  if (monitoring === null) return [];
  const view = {
    targets: LOCAL_PROMETHEUS_TARGETS,
    resolveSecretPath: (file: string) => file,
    resolveSecretUrl: (file: string) => ({ url_file: file }),
    resolveHttpProxy: () => ({}),
    // Use paths relative to Grafana's working directory. Only `vedette up` knows the absolute location.
    grafana: getLocalGrafanaAddressesAndPaths(monitoring, "", null),
  };
  // Plain hosts are usually monitored by an external Prometheus and Grafana, which need these files too.
  const externalKinds = topology.hosts.length === 0 ? [] : (["prometheus", "grafana"] as const);
  const kinds = new Set([...listMonitoringServices(topology).map(({ kind }) => kind), ...externalKinds]);
  const files = [...kinds].map(async (kind) => {
    const serviceFiles = await renderMonitoringServiceFiles(topology, monitoring, kind, view);
    // Omit `grafana.ini`, which contains host-specific paths.
    const portableFiles = serviceFiles.filter(({ path }) => path !== "grafana.ini");
    return portableFiles.map(({ path, content }) => ({
      path: kind === "grafana" ? join(kind, path) : path,
      content,
    }));
  });
  return (await Promise.all(files)).flat();
}

/**
 * Renders the proxy's `haproxy.cfg` and the `servers.state` file that it requires. Paths are relative to
 * HAProxy's working directory, except for certificates. HAProxy expects its certificate and key in a single
 * file.
 */
function renderLocalProxyFiles(topology: Topology): RenderedFile[] {
  return renderProxyFiles(topology, getLocalProxyAddressesAndPaths(topology, ""));
}
