import { listAllNodes, type NodeId, type Topology } from "../topology/model.ts";
import { formatRelease, type Release } from "./compatibility.ts";
import type { Snapshot } from "./snapshot.ts";

/** A server as it tells of itself. */
export interface ServerBuild extends Release {
  /** Differs also between two packages of one version, as when a distribution has repaired something. */
  build: string | null;
}

/** A server that could be started. */
export interface InstalledServer extends ServerBuild {
  /** As it calls itself: `Redis`, `Valkey`. */
  product: string;
}

/** The nodes that run another server than this one, in the order of the topology. Where one does not tell its build, the version has to do. */
export function findNodesOnOtherBuild(
  topology: Topology,
  { nodes, sentinels }: Snapshot,
  installed: ServerBuild,
): (ServerBuild & { node: NodeId })[] {
  const statusByNode = new Map([...nodes, ...sentinels].map((status) => [status.node, status]));
  return listAllNodes(topology).flatMap(({ id }) => {
    const { product = null, version = null, build = null } = statusByNode.get(id) ?? {};
    const [running, desired] =
      build === null || installed.build === null
        ? [
            version && `${product} ${version}`,
            installed.version && `${installed.product} ${installed.version}`,
          ]
        : [build, installed.build];
    return running === null || desired === null || running === desired
      ? []
      : [{ node: id, product, version, build }];
  });
}

/** `7.0.15`; `7.0.15 (build d81b8ff71cfb150e)` next to another build of that version; `Redis 7.0.15` next to another product. */
export function formatBuildName({ product, version, build }: ServerBuild, other: ServerBuild): string {
  if (product !== other.product) return formatRelease({ product, version });
  return version === other.version ? `${version} (build ${build})` : `${version}`;
}
