import { findBackup } from "../../operations/backup/kept/catalog.ts";
import type { Invocation } from "../command.ts";
import { json } from "../io.ts";
import { openBackups } from "../open-backups.ts";
import { printManifest } from "../print/backups.ts";

export async function run({ io, args: [id = ""], options }: Invocation): Promise<number> {
  const { ctx, store, owner } = await openBackups(io, options);
  const manifest = await findBackup(store, owner, id, `showing ${id}`);
  if (options.json) json(io, manifest);
  else io.out(printManifest(manifest, store.place, ctx.clock.now(), io.colours));
  return 0;
}
