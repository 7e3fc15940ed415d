import { foreignNodes, foreignSentence } from "../cluster/foreign.ts";
import type { Context } from "../operations/context.ts";
import { look } from "../operations/look.ts";
import type { Io } from "./io.ts";

/** For commands that show whatever answers at the nodes' addresses: says so where that is another cluster. */
export async function noteForeign(io: Io, ctx: Context): Promise<void> {
  const found = foreignNodes(await look(ctx));
  if (found.length > 0) io.note(`not this cluster's: ${foreignSentence(found)}`);
}
