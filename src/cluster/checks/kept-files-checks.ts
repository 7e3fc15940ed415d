import { advise, shell, START_PROCESSES, vedette, type Advice } from "../../base/remedy.ts";
import { shellQuoteIfNeeded } from "../../base/shell-quote.ts";
import { formatUtcTime } from "../../base/units.ts";
import { CONTAINER_DATA_DIR } from "../../config/container-view.ts";
import { getContainerName } from "../../config/settings/docker-settings.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { RedisNode, Topology } from "../../config/topology.ts";
import { HOST_USER } from "../../render/systemd/host-layout.ts";
import type { SnapshotWithTopology } from "../cluster-view.ts";
import { createFinding, type Finding } from "../finding.ts";
import { SERVER_USER } from "../../config/server-user.ts";
import type { KeptFiles } from "../maintenance-status.ts";

/** Reports files that a node has kept after an unclean stop, and that may have writes which the cluster lacks. */
export function checkKeptFiles(view: SnapshotWithTopology): Finding[] {
  return view.topology.redis.nodes.flatMap((node) => {
    const sets = (view.snapshot.keptFiles ?? []).filter((kept) => kept.node === node.id && !kept.isSetAside);
    return sets.map((kept) => createKeptFilesFinding(view, node, kept));
  });
}

function createKeptFilesFinding(
  { topology, snapshot }: SnapshotWithTopology,
  node: RedisNode,
  kept: KeptFiles,
): Finding {
  const { restore, remove } = buildCommands(topology, node, kept);
  const files = `${node.id} has kept its files, last written ${formatUtcTime(kept.lastWriteAt)}`;
  const action = advise`to replace the current data with those files, run ${restore}; to discard them, run ${remove}`;
  if (kept.verdict === "newer")
    return createFinding("NEWER_DATA_KEPT", "error", node.id, {
      message: `${kept.master} became master with older data than ${node.id} had on disk; ${files}`,
      action,
    });
  return createFinding("KEPT_FILES_UNVERIFIED", "info", node.id, {
    message: `the master may lack the last writes that ${node.id} had on disk when it stopped; ${files}`,
    action: snapshot.nodes.some(({ state }) => state === "down")
      ? advise`first run ${START_PROCESSES}, because a node that is down may have the evidence; ${action}`
      : action,
  });
}

/** Returns the commands that restore and delete kept files. */
function buildCommands(
  { runtime, name, stateDir }: Topology,
  node: RedisNode,
  { dir, rdbFile }: KeptFiles,
): { restore: Advice; remove: Advice } {
  const getSource = (path: string) => (rdbFile === null ? path : `${path}/${rdbFile}`);
  const [path, containerPath] = [`${node.dataDir}/${dir}`, `${CONTAINER_DATA_DIR}/${dir}`];
  const copy = `./kept-${node.id}`;
  switch (runtime) {
    case "local":
      return { restore: vedette`restore ${getSource(path)}`, remove: shell`rm -r ${path}` };
    case "hosts": {
      // Only the server user can read the files, so it controls the archive. With `--to-command`, tar creates no link
      // and follows no path from it. The agent deletes the copy later.
      const hostCopy = `${stateDir}/transfers/files/kept-${node.id}`;
      const quotedCopy = shellQuoteIfNeeded(hostCopy);
      const writeFile = `mkdir -p ${quotedCopy} && cat >${quotedCopy}/"\${TAR_FILENAME##*/}"`;
      const copyFiles = shell`sudo -u ${SERVER_USER} tar -chC ${path} . | sudo -u ${HOST_USER} tar -x --to-command=${writeFile}`;
      return {
        restore: advise`${copyFiles}, then ${shell`sudo vedette-${name} restore ${getSource(hostCopy)}`} on host ${node.hostName ?? ""}`,
        remove: advise`${shell`sudo -u ${SERVER_USER} rm -r ${path}`} there`,
      };
    }
    case "docker": {
      const container = getContainerName(name, node.id);
      return {
        restore: advise`${shell`docker cp ${container}:${containerPath}/. ${copy}`}, then ${vedette`restore ${getSource(copy)}`}`,
        remove: shell`docker exec ${container} rm -r ${containerPath}`,
      };
    }
    case "kubernetes": {
      const pod = getKubernetesObjectName(name, node.id);
      return {
        restore: advise`${shell`kubectl cp -c redis ${pod}:${containerPath} ${copy}`}, then ${vedette`restore ${getSource(copy)}`}`,
        remove: shell`kubectl exec ${pod} -c redis -- rm -r ${containerPath}`,
      };
    }
  }
}
