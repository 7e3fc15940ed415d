import { allNodes, type NodeId, type Topology } from "../topology/model.ts";
import type { Snapshot } from "./snapshot.ts";

/** A server as it tells of itself. */
export interface Build {
  version: string | null;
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
    const { version = null, build = null } = seen.get(id) ?? {};
    const [is, wanted] =
      build === null || installed.build === null ? [version, installed.version] : [build, installed.build];
    return is === null || wanted === null || is === wanted ? [] : [{ node: id, version, build }];
  });
}

/** False where one does not tell. */
export function isOlder({ version: one }: Build, { version: other }: Build): boolean {
  return one !== null && other !== null && one.localeCompare(other, "en", { numeric: true }) < 0;
}

/** `7.0` of 7.0.15. Within one, each server reads what the others write. */
export function featureOf({ version }: Build): string | undefined {
  return version?.split(".").slice(0, 2).join(".");
}

/** `7.0.15`, or `7.0.15 (build d81b8ff71cfb150e)` beside another build of the same version. */
export function buildName({ version, build }: Build, beside: Build): string {
  return version === beside.version ? `${version} (build ${build})` : `${version}`;
}
