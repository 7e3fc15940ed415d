import { toContainerView } from "../topology/container-view.ts";
import { listAllNodes, type ClusterNode, type Topology } from "../topology/model.ts";
import { listContainerAuxServices, type ContainerAuxService } from "../topology/companions.ts";
import type { HttpProxyResolver } from "./alertmanager.ts";
import { renderMonitoringServiceFiles, type RenderedFile } from "./companion-files.ts";
import {
  getAlertSecretMountPath,
  DASHBOARDS_DIR,
  getContainerGrafanaLayout,
  getContainerScrapeTargets,
} from "./compose-companions.ts";
import { getContainerProxyLayout } from "./compose-proxy.ts";
import { renderComposeFile, type ComposeRenderOptions } from "./compose.ts";
import { COMPOSE_CONFIG_DIR, getNodeConfigFileName } from "./compose-service.ts";
import { renderProxyFiles } from "./proxy-files.ts";
import { renderRedisConf } from "./redis-conf.ts";
import { renderSentinelConf } from "./sentinel-conf.ts";

/** The parts that the bundle is made with. */
interface DockerRenderOptions extends ComposeRenderOptions {
  /** The text of assets/node-start.sh. */
  script: string;
  /** Where Prometheus finds this machine, on which the steward runs; null when that is in a container, too. */
  supervisorHost: string | null;
  /** Absent where nothing is started from here. */
  resolveHttpProxy?: HttpProxyResolver;
}

/**
 * The files that a machine with Docker and without Vedette needs: the Compose file, and beside it the templates, the script that
 * starts each node, and what the companions read.
 */
export async function renderDockerFiles(
  topology: Topology,
  { script, supervisorHost, resolveHttpProxy = () => ({}), ...composeOptions }: DockerRenderOptions,
): Promise<RenderedFile[]> {
  const containerTopology = toContainerView(topology);
  const renderServiceFiles = async ({ kind }: ContainerAuxService) => {
    const files = await renderContainerServiceFiles(topology, kind, supervisorHost, resolveHttpProxy);
    return files.map((file) => ({ path: getOutputPath(kind, file), content: file.content }));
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

/** The template of a node's working copy; `topology` and `node` as they are inside. */
export function renderContainerNodeConf(topology: Topology, node: ClusterNode): string {
  return node.kind === "redis"
    ? renderRedisConf(topology, node, { paths: "container" })
    : renderSentinelConf(topology, node, { paths: "container" });
}

/** The files that a companion reads in its container; the names of its own files. */
export async function renderContainerServiceFiles(
  topology: Topology,
  kind: ContainerAuxService["kind"],
  supervisorHost: string | null,
  resolveHttpProxy: HttpProxyResolver,
): Promise<RenderedFile[]> {
  const { monitoring } = topology;
  if (kind === "proxy") return renderProxyFiles(topology, getContainerProxyLayout(topology));
  if (monitoring === null) return [];
  return renderMonitoringServiceFiles(topology, monitoring, kind, {
    targets: getContainerScrapeTargets(topology, supervisorHost),
    resolveSecretPath: (file) => getAlertSecretMountPath(monitoring, file),
    resolveSecretUrl: (file) => ({ url_file: getAlertSecretMountPath(monitoring, file) }),
    resolveHttpProxy,
    grafana: getContainerGrafanaLayout(topology, monitoring),
  });
}

function getOutputPath(kind: string, { path }: RenderedFile): string {
  return path.startsWith("dashboards/")
    ? `${DASHBOARDS_DIR}/${path.slice("dashboards/".length)}`
    : `${COMPOSE_CONFIG_DIR}/${kind}/${path}`;
}
