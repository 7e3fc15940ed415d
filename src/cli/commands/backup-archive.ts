import { archive } from "../../operations/backup/archive/archive.ts";
import type { Invocation } from "../command.ts";
import { interruptible, json } from "../io.ts";
import { openBackupsGivingWay } from "../open-backups.ts";
import { printArchived } from "../print/archive.ts";

export async function run({ io, options }: Invocation): Promise<number> {
  const { ctx, store } = await openBackupsGivingWay(io, options);
  const result = await archive(ctx, store, interruptible(io, `archiving ${ctx.topology.name}`));
  if (options.json) json(io, { schema: 1, ...result });
  else io.out(printArchived(result));
  return 0;
}
