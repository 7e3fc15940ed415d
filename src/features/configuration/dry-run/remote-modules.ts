import { findLoadedModule, isModuleSetting } from "../../../config/bundled-modules.ts";
import { RUNTIME_TRAITS } from "../../../config/runtime-traits.ts";
import { isOnWorkstation, mapNodes, type Topology } from "../../../config/topology.ts";

/** Returns true if the files of `redis.modules` are in pods or on other hosts, where this host's server cannot load them. */
export function hasRemoteModules(topology: Topology): boolean {
  const { usesImages, spansHosts } = RUNTIME_TRAITS[topology.runtime];
  return topology.bundledModules.length > 0 && (isOnWorkstation(topology) || (usesImages && spansHosts));
}

/** Returns the topology without its bundled modules and the settings of modules, so that the rest can be tested. */
export function omitBundledModules(topology: Topology): Topology {
  return mapNodes(topology, (node) => ({
    ...node,
    directives: node.directives.filter((line) => findLoadedModule(line) === null && !isModuleSetting(line)),
  }));
}
