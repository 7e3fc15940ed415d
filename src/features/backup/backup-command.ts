import { UsageError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { findBackupLocationRisk } from "../../cluster/backup-location.ts";
import { isStartedBySupervisor } from "../../engine/cli-subprocess.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createInterruptAbortSignal, printJson } from "../../terminal/io.ts";
import { openContext } from "../../terminal/open-context.ts";
import { ProgressBar } from "../../terminal/progress-bar.ts";
import {
  hasFailedVerification,
  hasPassedVerification,
  toBackupListJson,
  type BackupManifest,
} from "./backup-manifest.ts";
import { readBackupCatalog, findBackup } from "./catalog/backup-catalog.ts";
import { createBackup } from "./create-backup.ts";
import { readAgeIdentities } from "./encoding/backup-encoding.ts";
import { openLowPriorityBackupContext } from "./open-backups.ts";
import { renderBackupResult, toDisplayPath, renderBackupTable } from "./render-backups.ts";
import { findSafetyCopies, isSafetyCopyId } from "./safety-copies/copy-catalog.ts";
import { toSafetyCopyJson } from "./safety-copies/copy-state.ts";
import { renderSafetyCopyTable } from "./safety-copies/render-copies.ts";
import { verifySafetyCopy, type VerifiedCopy } from "./safety-copies/verify-copy.ts";
import { triggerScheduledBackup, recordScheduledBackupSuccess } from "./scheduled-backup.ts";
import { verifyBackups } from "./verify-backups.ts";

/** Implements `vedette backup --scheduled`: asks the supervisor to run the scheduled backup now. */
async function requestScheduledBackup({ io, options }: Invocation): Promise<number> {
  const conflicting = [
    options.from && "--from",
    options.store && "--store",
    options.full && "--full",
    options.force && "--force",
  ].filter(Boolean);
  if (conflicting.length > 0)
    throw new UsageError(
      `triggering the scheduled backup: ${conflicting.join(" and ")} cannot be combined with --scheduled`,
      {
        next: "remove the conflicting options; the supervisor uses the same settings as for every scheduled backup",
      },
    );
  const ctx = openContext(io, options);
  const result = await triggerScheduledBackup(
    ctx,
    createInterruptAbortSignal(io, `backing up ${ctx.topology.name}`),
  );
  if (options.json)
    printJson(io, {
      schema: 1,
      cluster: ctx.topology.name,
      at: new Date(result.at).toISOString(),
      error: result.error,
    });
  else
    io.out(
      `the scheduled backup was created and old backups were pruned; run ${formatAdvice(vedette`backup list`)} to see the result`,
    );
  return 0;
}

/** Implements `vedette backup`: creates and verifies a backup. Returns 1 if verification fails. */
export async function runBackupCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  if (options.scheduled === true) return requestScheduledBackup(invocation);
  const { ctx, store } = await openLowPriorityBackupContext(io, options);
  const progressBar = new ProgressBar(io);
  const report = (text: string) => {
    progressBar.clear();
    ctx.report(text);
  };
  const signal = createInterruptAbortSignal(io, `backing up ${ctx.topology.name}`);
  const isScheduled = isStartedBySupervisor();
  const request = {
    store,
    from: options.from ?? null,
    full: options.full === true,
    isScheduled,
    // A scheduled backup of possibly outdated data would hide that the schedule is failing.
    allowsIsolatedSource: !isScheduled,
    allowsNewStore: options.force === true,
  };
  try {
    const manifest = await createBackup({ ...ctx, report }, request, signal, (progress) => {
      if (options.json !== true) progressBar.show(progress);
    });
    progressBar.clear();
    if (isScheduled && hasPassedVerification(manifest)) await recordScheduledBackupSuccess(ctx);
    if (options.json) printJson(io, manifest);
    else io.out(renderBackupResult(manifest, toDisplayPath(store.location, process.cwd()), io.colors));
    const risk = findBackupLocationRisk(ctx.topology);
    if (risk !== null && options.store === undefined && !isScheduled)
      io.log(`warning: ${risk.message}; ${formatAdvice(risk.remedy)}`);
    return hasFailedVerification(manifest) ? 1 : 0;
  } finally {
    progressBar.clear();
  }
}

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
