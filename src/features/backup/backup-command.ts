import type { JsonHeader } from "../../base/json-header.ts";
import { UsageError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { findBackupLocationRisk } from "../../cluster/recovery/backup-location.ts";
import { isStartedBySupervisor } from "../../engine/cli-subprocess.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createInterruptAbortSignal, printJson } from "../../terminal/io.ts";
import { openContext } from "../../terminal/open-context.ts";
import { ProgressBar } from "../../terminal/progress-bar.ts";
import { hasFailedVerification, hasPassedVerification } from "../../data/catalog/backup-manifest.ts";
import { createBackup } from "./create-backup.ts";
import { openLowPriorityBackupContext } from "../../terminal/recovery/open-backups.ts";
import { renderBackupResult, toDisplayPath } from "./render-backups.ts";
import { triggerScheduledBackup, recordScheduledBackupSuccess } from "../../data/catalog/scheduled-backup.ts";

/** The output of `vedette backup --scheduled --json`. */
export interface ScheduledBackupJson extends JsonHeader {
  /** When the supervisor started the backup. */
  at: string;
  /** Null, because a failed backup is reported as an error. */
  error: string | null;
}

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
    } satisfies ScheduledBackupJson);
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
