import { listNodesWithAddressTaken, describeForeignListeners } from "../cluster/advice/foreign-listeners.ts";
import type { Context } from "../engine/context.ts";
import { observeCluster } from "../engine/observe-cluster.ts";
import type { Io } from "./io.ts";

/**
 * Prints a warning if servers of another cluster listen on this cluster's node addresses. For commands that
 * display the reply of any server at those addresses.
 */
export async function warnAboutForeignNodes(io: Io, ctx: Context): Promise<void> {
  const foreign = listNodesWithAddressTaken(await observeCluster(ctx));
  if (foreign.length > 0)
    io.log(`warning: found servers that do not belong to this cluster: ${describeForeignListeners(foreign)}`);
}
