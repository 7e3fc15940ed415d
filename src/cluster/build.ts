import { allNodes, type NodeId, type Topology } from "../topology/model.ts";
import { formatRelease, type Release } from "./compatibility.ts";
import type { Snapshot } from "./snapshot.ts";

/** A server as it tells of itself. */
export interface Build extends Release {
  /** Differs also between two packages of one version, as when a distribution has repaired something. */
  build: string | null;
}

/** A server that could be started. */
export interface Installed extends Build {
  /** As it calls itself: `Redis`, `Valkey`. */
  product: string;
}

/** The nodes that run another server than this one, in the order of the topology. Where one does not tell its build, the version has to do. */
export function runsOther(
  topology: Topology,
  { nodes, sentinels }: Snapshot,
  installed: Build,
): (Build & { node: NodeId })[] {
  const seen = new Map([...nodes, ...sentinels].map((each) => [each.node, each]));
  return allNodes(topology).flatMap(({ id }) => {
    const { product = null, version = null, build = null } = seen.get(id) ?? {};
    const [is, wanted] =
      build === null || installed.build === null
        ? [
            version && `${product} ${version}`,
            installed.version && `${installed.product} ${installed.version}`,
          ]
        : [build, installed.build];
    return is === null || wanted === null || is === wanted ? [] : [{ node: id, product, version, build }];
  });
}

/** `7.0.15`; `7.0.15 (build d81b8ff71cfb150e)` next to another build of that version; `Redis 7.0.15` next to another product. */
export function buildName({ product, version, build }: Build, beside: Build): string {
  if (product !== beside.product) return formatRelease({ product, version });
  return version === beside.version ? `${version} (build ${build})` : `${version}`;
}
