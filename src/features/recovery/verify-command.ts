import { UsageError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createInterruptAbortSignal, printJson } from "../../terminal/io.ts";
import { hasPassedVerification, toBackupListJson, type BackupManifest } from "../backup/backup-manifest.ts";
import { readBackupCatalog, findBackup } from "../backup/catalog/backup-catalog.ts";
import { readAgeIdentities } from "../backup/encoding/backup-encoding.ts";
import { openLowPriorityBackupContext } from "../backup/open-backups.ts";
import { renderBackupTable } from "../backup/render-backups.ts";
import { findSafetyCopies, isSafetyCopyId } from "../backup/safety-copies/copy-catalog.ts";
import { toSafetyCopyJson } from "../backup/safety-copies/copy-state.ts";
import { renderSafetyCopyTable } from "../backup/safety-copies/render-copies.ts";
import type { VerifiedCopy } from "../backup/safety-copies/copy-state.ts";
import { verifySafetyCopy } from "./verify-copy.ts";
import { verifyBackups } from "../backup/verify-backups.ts";

/** Implements `vedette backup verify`. Returns 1 if any backup or safety copy fails verification or is unreadable. */
export async function runBackupVerifyCommand({ io, args, options }: Invocation): Promise<number> {
  if (args.length === 0 && options.all !== true)
    throw new UsageError("verifying backups: no backup was specified", {
      next: advise`pass backup IDs (see ${vedette`backup list`}), \`latest\` or --all`,
    });
  const { ctx, store, owner } = await openLowPriorityBackupContext(io, options);
  const { topology } = ctx;
  const backups: BackupManifest[] = [];
  const catalog = options.all === true ? await readBackupCatalog(store, owner) : null;
  if (catalog !== null) backups.push(...catalog.backups);
  else
    for (const id of args.filter((each) => !isSafetyCopyId(each)))
      backups.push(await findBackup({ store, owner }, id, `verifying ${id}`));
  const namedCopies = await findSafetyCopies(ctx, args, "verifying safety copies");
  const identities = readAgeIdentities(topology, options.identity ?? null);
  const request = { store, backups, identities, full: options.full === true };
  const signal = createInterruptAbortSignal(io, "verifying backups");
  const verified = await verifyBackups(ctx, request, signal);
  const copies: VerifiedCopy[] = [];
  for (const copy of namedCopies) copies.push(await verifySafetyCopy(ctx, { store, owner }, copy, signal));
  const unreadable = catalog?.unreadable ?? [];
  const hasBackupTable = copies.length === 0 || verified.length + unreadable.length > 0;
  const tables = [
    hasBackupTable && renderBackupTable(verified, store.location, ctx.clock.now(), io.colors, unreadable),
    renderSafetyCopyTable(copies, ctx.clock.now(), io.colors),
  ];
  const safetyCopies = copies.map(toSafetyCopyJson);
  if (options.json)
    printJson(io, {
      ...toBackupListJson(verified, store.location),
      cluster: topology.name,
      unreadable,
      safetyCopies,
    });
  else io.out(tables.filter(Boolean).join("\n\n"));
  const isOk =
    verified.every(hasPassedVerification) && safetyCopies.every(({ state }) => state === "verified");
  return isOk && unreadable.length === 0 ? 0 : 1;
}
