import { archive } from "../../operations/backup/archive/archive.ts";
import type { Invocation } from "../command.ts";
import { interruptible, json } from "../io.ts";
import { openBackups } from "../open-backups.ts";
import { printArchived } from "../print/archive.ts";

export async function run({ io, options }: Invocation): Promise<number> {
  io.lowerPriority();
  const { ctx, store } = await openBackups(io, options);
  const result = await archive(ctx, store, interruptible(io, `archiving ${ctx.topology.name}`));
  if (options.json) json(io, { schema: 1, ...result });
  else io.out(printArchived(result));
  return 0;
}
