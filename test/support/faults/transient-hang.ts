import type { Context } from "../../../src/engine/context.ts";
import type { NodeId } from "../../../src/config/topology.ts";
import type { LiveCluster } from "../live-cluster.ts";
import { overrideRuntimePart } from "../fakes/fake-runtime.ts";

/** Freezes the nodes and returns a context that resumes them at the start of its second observation. */
export async function freezeForFirstObservation(cluster: LiveCluster, ...nodes: NodeId[]): Promise<Context> {
  const { runtime } = cluster;
  let observations = 0;
  const inspect = async () => {
    if (++observations === 2) for (const id of nodes) await runtime.control.injectFault(id, "continue");
    return runtime.nodes.inspect();
  };
  for (const id of nodes) await runtime.control.injectFault(id, "hang");
  return { ...cluster.ctx, runtime: overrideRuntimePart(runtime, "nodes", { inspect }) };
}
