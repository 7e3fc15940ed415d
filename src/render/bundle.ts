import { join } from "node:path";
import type { Topology } from "../topology/model.ts";
import { watchers } from "../topology/companions.ts";
import { companionFiles, grafanaHere, type RenderedFile } from "./companion-files.ts";
import { ON_THIS_MACHINE } from "./prometheus.ts";
import { proxyFiles, proxyHere } from "./proxy-files.ts";
import { renderRedisConf } from "./redis-conf.ts";
import { renderSentinelConf } from "./sentinel-conf.ts";

/** The files that `vedette render` writes for a cluster of processes. */
export async function renderHere(topology: Topology): Promise<RenderedFile[]> {
  return [...renderBundle(topology), ...renderProxy(topology), ...(await renderMonitoring(topology))];
}

/**
 * For nodes: `redis-master.conf`, `redis-slave-N.conf`, `sentinel-N.conf`.
 *
 * One file a replica, though the seed has one for all: as real processes they share neither port nor directory,
 * and any directive may be set for one of them alone.
 */
export function renderBundle(topology: Topology): RenderedFile[] {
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
export async function renderMonitoring(topology: Topology): Promise<RenderedFile[]> {
  const { monitoring } = topology;
  if (monitoring === null) return [];
  const view = {
    reach: ON_THIS_MACHINE,
    secret: (file: string) => file,
    link: (file: string) => ({ url_file: file }),
    through: () => ({}),
    // Relative to where Grafana is started: only `vedette up` knows a place on this machine.
    grafana: grafanaHere(monitoring, "", null),
  };
  const files = watchers(topology).map(async ({ kind }) => {
    const all = await companionFiles(topology, monitoring, kind, view);
    // Grafana's own settings name places of this machine.
    const worthReading = all.filter(({ path }) => path !== "grafana.ini");
    return worthReading.map(({ path, content }) => ({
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
function renderProxy(topology: Topology): RenderedFile[] {
  return proxyFiles(topology, proxyHere(topology.security.tls, ""));
}
