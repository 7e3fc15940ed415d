import type { NodeScript, ScriptHeartbeat } from "../cluster/status/node-scripts.ts";
import type { NodeId, RuntimeKind, Topology } from "../config/topology.ts";
import { getScriptVersion } from "./control-plane/package-files.ts";
import type { NodeDataFileManager } from "./interface/node-data.ts";

/**
 * The scripts that each runtime runs, with the file in `assets/` that contains each. A pod has no such file to compare,
 * because Kubernetes replaces it when Vedette's image changes.
 */
const RUNTIME_SCRIPTS: Record<RuntimeKind, readonly (readonly [NodeScript, string | null])[]> = {
  local: [["observer", "node-start.sh"]],
  docker: [["observer", "node-start.sh"]],
  hosts: [
    ["observer", "node-start.sh"],
    ["fence", "node-runner.sh"],
  ],
  kubernetes: [
    ["observer", null],
    ["fence", null],
    ["readiness", null],
  ],
};

/** Reads the heartbeats of a running data node's scripts. Throws if its files cannot be listed. */
export async function readScriptHeartbeats(
  topology: Topology,
  data: NodeDataFileManager,
  node: NodeId,
): Promise<ScriptHeartbeat[]> {
  const files = await data.list(node, "held/current");
  return RUNTIME_SCRIPTS[topology.runtime].map(([script, asset]) => {
    const file = files.find(({ name }) => name.startsWith(`${script}.`));
    const isCurrent = asset === null || file?.name === `${script}.${getScriptVersion(asset)}`;
    return { script, isCurrent, modifiedAt: file?.modifiedAtMs ?? null };
  });
}
