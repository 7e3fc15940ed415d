import { toInContainerTopology } from "../../config/container-view.ts";
import { listAllNodes, type ClusterNode, type Topology } from "../../config/topology.ts";
import { listContainerAuxServices, type ContainerAuxService } from "../../config/aux-services.ts";
import type { HttpProxyResolver } from "../monitoring/alertmanager-config.ts";
import { renderMonitoringServiceFiles, type RenderedFile } from "../monitoring/monitoring-files.ts";
import {
  getAlertSecretMountPath,
  DASHBOARDS_DIR,
  getContainerGrafanaAddressesAndPaths,
  getContainerScrapeTargets,
} from "./compose-monitoring.ts";
import { getContainerProxyAddressesAndPaths } from "./compose-proxy.ts";
import { renderComposeFile, type ComposeRenderOptions } from "./compose-file.ts";
import { COMPOSE_CONFIG_DIR, getNodeConfigFileName } from "./compose-node-service.ts";
import { renderProxyFiles } from "../proxy/proxy-files.ts";
import { renderRedisConf } from "../redis/redis-conf.ts";
import { renderSentinelConf } from "../redis/sentinel-conf.ts";

/** The options for rendering the files of the Docker runtime. */
interface DockerRenderOptions extends ComposeRenderOptions {
  /** `assets/node-start.sh`, with the files that it sources inlined. */
  script: string;
  /** The runbooks and the rest of the manual, for Prometheus to serve, with paths under `docs/`. */
  manualPages?: readonly RenderedFile[];
  /**
   * The address at which Prometheus reaches the supervisor on the host, or null if the supervisor also runs
   * in a container.
   */
  supervisorHost: string | null;
  /**
   * Selects the HTTP proxy for Alertmanager's receivers. Omitted if the files are only rendered and no
   * container is started.
   */
  resolveHttpProxy?: HttpProxyResolver;
}

/**
 * Renders the files that a host needs to run the cluster with Docker and without Vedette: the Compose file,
 * the node templates, the start script and the auxiliary services' configuration.
 */
export async function renderDockerFiles(
  topology: Topology,
  {
    script,
    manualPages = [],
    supervisorHost,
    resolveHttpProxy = () => ({}),
    ...composeOptions
  }: DockerRenderOptions,
): Promise<RenderedFile[]> {
  const containerTopology = toInContainerTopology(topology);
  const renderServiceFiles = async ({ kind }: ContainerAuxService) => {
    const files = await renderContainerServiceFiles(topology, kind, supervisorHost, resolveHttpProxy);
    const docs = kind === "prometheus" ? manualPages : [];
    return [...files, ...docs].map((file) => ({ path: getOutputPath(kind, file), content: file.content }));
  };
  return [
    { path: "docker-compose.yml", content: renderComposeFile(topology, composeOptions) },
    { path: `${COMPOSE_CONFIG_DIR}/node-start.sh`, content: script },
    ...listAllNodes(containerTopology).map((node) => ({
      path: `${COMPOSE_CONFIG_DIR}/${getNodeConfigFileName(node)}`,
      content: renderContainerNodeConf(containerTopology, node),
    })),
    ...(await Promise.all(listContainerAuxServices(topology).map(renderServiceFiles))).flat(),
  ];
}

/**
 * Renders the configuration template of a node in a container. `topology` and `node` must come from the
 * container topology.
 */
export function renderContainerNodeConf(topology: Topology, node: ClusterNode): string {
  return node.kind === "redis"
    ? renderRedisConf(topology, node, { paths: "container" })
    : renderSentinelConf(topology, node, { paths: "container" });
}

/**
 * Renders the files that an auxiliary service reads in its container. Paths are relative to the service's
 * configuration directory.
 */
export async function renderContainerServiceFiles(
  topology: Topology,
  kind: ContainerAuxService["kind"],
  supervisorHost: string | null,
  resolveHttpProxy: HttpProxyResolver,
): Promise<RenderedFile[]> {
  const { monitoring } = topology;
  if (kind === "proxy") return renderProxyFiles(topology, getContainerProxyAddressesAndPaths(topology));
  if (monitoring === null) return [];
  return renderMonitoringServiceFiles(topology, monitoring, kind, {
    targets: getContainerScrapeTargets(topology, supervisorHost),
    resolveSecretPath: (file) => getAlertSecretMountPath(monitoring, file),
    resolveSecretUrl: (file) => ({ url_file: getAlertSecretMountPath(monitoring, file) }),
    resolveHttpProxy,
    grafana: getContainerGrafanaAddressesAndPaths(topology, monitoring),
  });
}

function getOutputPath(kind: string, { path }: RenderedFile): string {
  return path.startsWith("dashboards/")
    ? `${DASHBOARDS_DIR}/${path.slice("dashboards/".length)}`
    : `${COMPOSE_CONFIG_DIR}/${kind}/${path}`;
}
