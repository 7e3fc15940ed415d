import { join } from "node:path";
import type { Topology } from "../topology/model.ts";
import { listMonitoringServices } from "../topology/companions.ts";
import { renderMonitoringServiceFiles, getLocalGrafanaLayout, type RenderedFile } from "./companion-files.ts";
import { LOCAL_PROMETHEUS_TARGETS } from "./prometheus.ts";
import { renderProxyFiles, getLocalProxyLayout } from "./proxy-files.ts";
import { renderRedisConf } from "./redis-conf.ts";
import { renderSentinelConf } from "./sentinel-conf.ts";

/** The files that `vedette render` writes for a cluster of processes. */
export async function renderLocalFiles(topology: Topology): Promise<RenderedFile[]> {
  return [
    ...renderNodeConfigFiles(topology),
    ...renderLocalProxyFiles(topology),
    ...(await renderMonitoringFiles(topology)),
  ];
}

/**
 * For nodes: `redis-master.conf`, `redis-slave-N.conf`, `sentinel-N.conf`.
 *
 * One file a replica, though the seed has one for all: as real processes they share neither port nor directory,
 * and any directive may be set for one of them alone.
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

/** And for what watches them: `prometheus.yml`, `rules.yml`, `alertmanager.yml`, and Grafana's files in `grafana/`. */
export async function renderMonitoringFiles(topology: Topology): Promise<RenderedFile[]> {
  const { monitoring } = topology;
  if (monitoring === null) return [];
  const view = {
    targets: LOCAL_PROMETHEUS_TARGETS,
    resolveSecretPath: (file: string) => file,
    resolveSecretUrl: (file: string) => ({ url_file: file }),
    resolveHttpProxy: () => ({}),
    // Relative to where Grafana is started: only `vedette up` knows a place on this machine.
    grafana: getLocalGrafanaLayout(monitoring, "", null),
  };
  const files = listMonitoringServices(topology).map(async ({ kind }) => {
    const serviceFiles = await renderMonitoringServiceFiles(topology, monitoring, kind, view);
    // Grafana's own settings name places of this machine.
    const portableFiles = serviceFiles.filter(({ path }) => path !== "grafana.ini");
    return portableFiles.map(({ path, content }) => ({
      path: kind === "grafana" ? join(kind, path) : path,
      content,
    }));
  });
  return (await Promise.all(files)).flat();
}

/**
 * And for the proxy: `haproxy.cfg`, and `servers.state`, which it needs. Paths are relative to where it is started, except those
 * of certificates; its certificate has the key behind it, in one file.
 */
function renderLocalProxyFiles(topology: Topology): RenderedFile[] {
  return renderProxyFiles(topology, getLocalProxyLayout(topology.security.tls, ""));
}
