import { shellQuoteIfNeeded } from "../../base/shell-quote.ts";
import { formatUtcTime } from "../../base/units.ts";
import { CONTAINER_DATA_DIR } from "../../config/container-view.ts";
import { getContainerName } from "../../config/settings/docker-settings.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { RedisNode, Topology } from "../../config/topology.ts";
import { HOST_USER } from "../../render/systemd/host-layout.ts";
import { findRedisNodeConfig, type SnapshotWithTopology } from "../cluster-view.ts";
import { createFinding, type Finding } from "../finding.ts";
import type { KeptFiles } from "../maintenance-status.ts";

/** Reports files that a node has kept after an unclean stop, and that have writes which the cluster lacks. */
export function checkKeptFiles(view: SnapshotWithTopology): Finding[] {
  return (view.snapshot.keptFiles ?? []).flatMap((kept) => {
    const node = findRedisNodeConfig(view, kept.node);
    if (node === null || kept.isSetAside) return [];
    const { restore, remove } = buildCommands(view.topology, node, kept);
    return createFinding("NEWER_DATA_KEPT", "error", node.id, {
      message: `${kept.master} became master with older data than ${node.id} had on disk; ${node.id} has kept its files, last written ${formatUtcTime(kept.lastWriteAt)}`,
      action: `to replace the current data with those files, run ${restore}; to discard them, run ${remove}`,
    });
  });
}

/** Returns the shell commands that restore and delete kept files. */
function buildCommands(
  { runtime, name }: Topology,
  node: RedisNode,
  { dir, rdbFile }: KeptFiles,
): { restore: string; remove: string } {
  const getSource = (path: string) => shellQuoteIfNeeded(rdbFile === null ? path : `${path}/${rdbFile}`);
  const [path, containerPath] = [`${node.dataDir}/${dir}`, `${CONTAINER_DATA_DIR}/${dir}`];
  const copy = `./kept-${node.id}`;
  switch (runtime) {
    case "local":
      return { restore: `vedette restore ${getSource(path)}`, remove: `rm -r ${shellQuoteIfNeeded(path)}` };
    case "hosts":
      return {
        restore: `sudo vedette-${name} restore ${getSource(path)} on host ${node.hostName}`,
        remove: `sudo -u ${HOST_USER} rm -r ${shellQuoteIfNeeded(path)} there`,
      };
    case "docker": {
      const container = getContainerName(name, node.id);
      return {
        restore: `docker cp ${container}:${containerPath}/. ${copy} && vedette restore ${getSource(copy)}`,
        remove: `docker exec ${container} rm -r ${containerPath}`,
      };
    }
    case "kubernetes": {
      const pod = getKubernetesObjectName(name, node.id);
      return {
        restore: `kubectl cp -c redis ${pod}:${containerPath} ${copy} && vedette restore ${getSource(copy)}`,
        remove: `kubectl exec ${pod} -c redis -- rm -r ${containerPath}`,
      };
    }
  }
}
