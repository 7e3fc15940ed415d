import { findings } from "../../cluster/findings.ts";
import { look } from "../../operations/look.ts";
import type { Invocation } from "../command.ts";
import { json } from "../io.ts";
import { openToLook } from "../open.ts";
import { printSentinels } from "../print/sentinels.ts";

export async function run({ io, options }: Invocation): Promise<number> {
  const ctx = await openToLook(io, options);
  const snapshot = await look(ctx);
  const { master, epoch, quorum, sentinels } = snapshot;
  if (options.json) json(io, { schema: 1, cluster: ctx.topology.name, master, epoch, quorum, sentinels });
  else io.out(printSentinels(ctx.topology, snapshot, findings(ctx.topology, snapshot), io.colours));
  return quorum.ok && master !== null ? 0 : 1;
}
