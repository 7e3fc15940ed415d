import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { formatList } from "../../cluster/cluster-view.ts";
import type { NodeId } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { readScriptHeartbeats } from "../../runtimes/script-heartbeats.ts";

/** Reports those of the running `nodes` that need a restart to run the scripts of this version. Skips a node that is unreachable. */
export async function reportOutdatedScripts(ctx: Context, nodes: readonly NodeId[]): Promise<void> {
  const check = async (node: NodeId) =>
    (await readScriptHeartbeats(ctx.topology, ctx.runtime.data, node).catch(() => [])).some(
      ({ isCurrent }) => !isCurrent,
    )
      ? [node]
      : [];
  const outdated = (await Promise.all(nodes.map(check))).flat();
  if (outdated.length > 0)
    ctx.report(
      `updating Vedette's scripts on ${formatList(outdated)} requires a restart (a node loads them only at startup); run ${formatAdvice(vedette`restart`)}`,
    );
}
