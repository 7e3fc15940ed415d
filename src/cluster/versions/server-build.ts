import { listAllNodes, type NodeId, type Topology } from "../../config/topology.ts";
import { canLoadRdb, formatRelease, type Release } from "./version-compatibility.ts";
import { findReachableMaster } from "../cluster-view.ts";
import type { Snapshot } from "../snapshot.ts";

/** The product, version and build ID that a server reports. */
export interface ServerBuild extends Release {
  /**
   * The build ID.
   *
   * It also differs between two packages of the same version, for example after a distribution patch.
   */
  build: string | null;
}

/** The build of an installed server binary, which a node would run after a restart. */
export interface InstalledServerBuild extends ServerBuild {
  /** Such as `Redis` or `Valkey`. */
  product: string;
}

/**
 * Returns the nodes that run a different build than the installed one, in topology order. Compares product
 * and version if either build ID is unknown.
 * @param installedByHost replaces `installedHere` for the nodes of these hosts, whose packages may differ
 */
export function findNodesOnOtherBuild(
  topology: Topology,
  { nodes, sentinels }: Snapshot,
  installedHere: ServerBuild,
  installedByHost?: ReadonlyMap<string, ServerBuild>,
): (ServerBuild & { node: NodeId })[] {
  const statusByNode = new Map([...nodes, ...sentinels].map((status) => [status.node, status]));
  return listAllNodes(topology).flatMap(({ id, hostName = "" }) => {
    const installed = installedByHost?.get(hostName) ?? installedHere;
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

/** Returns true if the server that `replica` runs is known to load what `master` sends in a full resync. */
export function canResyncFrom({ nodes }: Snapshot, replica: NodeId, master: NodeId): boolean {
  const [reader, writer] = [replica, master].map((id) => nodes.find(({ node }) => node === id));
  return reader !== undefined && writer !== undefined && canLoadRdb(reader, writer) === true;
}

/**
 * Returns the replicas that have lost their link to a newer master, and may be unable to load its data. Only a restart
 * with the newer server is certain to reconnect them, and it costs no redundancy.
 */
export function findStrandedReplicas(snapshot: Snapshot): NodeId[] {
  const master = findReachableMaster(snapshot);
  if (master?.role !== "master") return [];
  return snapshot.nodes
    .filter(({ state, role, link }) => state === "up" && role === "replica" && link !== "up")
    .map(({ node }) => node)
    .filter((node) => !canResyncFrom(snapshot, node, master.node));
}

/**
 * Formats a build with just enough detail to distinguish it from another: `7.0.15`,
 * `7.0.15 (build d81b8ff71cfb150e)` if the versions are equal, or `Redis 7.0.15` if the products differ.
 */
export function formatBuildName({ product, version, build }: ServerBuild, other: ServerBuild): string {
  if (product !== other.product) return formatRelease({ product, version });
  return version === other.version ? `${version} (build ${build})` : `${version}`;
}
