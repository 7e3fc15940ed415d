import { setAdviceAdapter } from "../base/program-name.ts";
import { adaptRemedy } from "../cluster/advice/adapt-remedy.ts";
import type { Topology } from "../config/topology.ts";

/** Adapts all advice that this process formats to a cluster. The library must not call it, because it may open several. */
export function selectAdviceCluster(topology: Topology): void {
  setAdviceAdapter((advice) => adaptRemedy(topology, advice, false));
}
