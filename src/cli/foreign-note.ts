import { listDisplacedNodes, describeForeignListeners } from "../cluster/foreign.ts";
import type { Context } from "../operations/context.ts";
import { observeCluster } from "../operations/look.ts";
import type { Io } from "./io.ts";

/** For commands that show whatever answers at the nodes' addresses: says so where that is another cluster. */
export async function warnAboutForeignNodes(io: Io, ctx: Context): Promise<void> {
  const foreign = listDisplacedNodes(await observeCluster(ctx));
  if (foreign.length > 0) io.log(`not this cluster's: ${describeForeignListeners(foreign)}`);
}
