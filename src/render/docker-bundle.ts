import { containerView } from "../topology/container-view.ts";
import { allNodes, type ClusterNode, type Topology } from "../topology/model.ts";
import { contained, type Contained } from "../topology/companions.ts";
import type { Through } from "./alertmanager.ts";
import { companionFiles, type RenderedFile } from "./companion-files.ts";
import { alertSecretInside, DASHBOARDS_DIR, grafanaInside, reachInside } from "./compose-companions.ts";
import { proxyInside } from "./compose-proxy.ts";
import { renderCompose, type ComposeParts } from "./compose.ts";
import { CONFIG_DIR, configName } from "./compose-service.ts";
import { proxyFiles } from "./proxy-files.ts";
import { renderRedisConf } from "./redis-conf.ts";
import { renderSentinelConf } from "./sentinel-conf.ts";

/** The parts that the bundle is made with. */
interface BundleParts extends ComposeParts {
  /** The text of assets/node-start.sh. */
  script: string;
  /** Where Prometheus finds this machine, on which the steward runs; null when that is in a container, too. */
  stewardHost: string | null;
  /** Absent where nothing is started from here. */
  through?: Through;
}

/**
 * The files that a machine with Docker and without Vedette needs: the Compose file, and beside it the templates, the script that
 * starts each node, and what the companions read.
 */
export async function renderDockerBundle(
  topology: Topology,
  { script, stewardHost, through = () => ({}), ...parts }: BundleParts,
): Promise<RenderedFile[]> {
  const within = containerView(topology);
  const ofCompanion = async ({ kind }: Contained) => {
    const all = await filesInside(topology, kind, stewardHost, through);
    return all.map((file) => ({ path: placeOf(kind, file), content: file.content }));
  };
  return [
    { path: "docker-compose.yml", content: renderCompose(topology, parts) },
    { path: `${CONFIG_DIR}/node-start.sh`, content: script },
    ...allNodes(within).map((node) => ({
      path: `${CONFIG_DIR}/${configName(node)}`,
      content: renderInside(within, node),
    })),
    ...(await Promise.all(contained(topology).map(ofCompanion))).flat(),
  ];
}

/** The template of a node's working copy; `topology` and `node` as they are inside. */
export function renderInside(topology: Topology, node: ClusterNode): string {
  return node.kind === "redis"
    ? renderRedisConf(topology, node, { paths: "container" })
    : renderSentinelConf(topology, node, { paths: "container" });
}

/** The files that a companion reads in its container; the names of its own files. */
export async function filesInside(
  topology: Topology,
  kind: Contained["kind"],
  stewardHost: string | null,
  through: Through,
): Promise<RenderedFile[]> {
  const { monitoring } = topology;
  if (kind === "proxy") return proxyFiles(topology, proxyInside(topology));
  if (monitoring === null) return [];
  return companionFiles(topology, monitoring, kind, {
    reach: reachInside(topology, stewardHost),
    secret: (file) => alertSecretInside(monitoring, file),
    link: (file) => ({ url_file: alertSecretInside(monitoring, file) }),
    through,
    grafana: grafanaInside(topology, monitoring),
  });
}

function placeOf(kind: string, { path }: RenderedFile): string {
  return path.startsWith("dashboards/")
    ? `${DASHBOARDS_DIR}/${path.slice("dashboards/".length)}`
    : `${CONFIG_DIR}/${kind}/${path}`;
}
