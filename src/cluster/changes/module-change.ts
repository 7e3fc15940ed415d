import { listLoadedModules, type BundledModule } from "../../config/bundled-modules.ts";
import type { Topology } from "../../config/topology.ts";
import { formatList } from "../cluster-view.ts";

/** Lists the bundled modules that every data node loads, through `redis.modules` or by their path. */
export function listClusterModules({ redis: { nodes } }: Topology): BundledModule[] {
  return listLoadedModules(nodes[0].directives).filter((module) =>
    nodes.every(({ directives }) => listLoadedModules(directives).includes(module)),
  );
}

/**
 * Describes what the removal of modules costs, as a clause. Returns null if the configuration keeps them all. The
 * keys do not show that a module is unused: the AOF keeps its commands until the next rewrite.
 * chart/templates/_upgrade.tpl has the same rule.
 *
 * @param applied the result of `listClusterModules` for the running configuration
 */
export function describeModuleRemoval(applied: readonly string[], desired: Topology): string | null {
  const kept: readonly string[] = listClusterModules(desired);
  const removed = [...new Set(applied)].filter((module) => !kept.includes(module));
  if (removed.length === 0) return null;
  return `the nodes would no longer load ${formatList(removed)}, and a node cannot start while its files have a key, an index or a command of a missing module; first delete those keys and indexes, and run BGREWRITEAOF on every node; earlier backups still need the module`;
}
