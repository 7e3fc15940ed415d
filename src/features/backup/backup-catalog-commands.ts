import { isAbsolute } from "node:path";
import { listOpenIncidents } from "../../cluster/incident.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { INCIDENTS_RECORD } from "../../state/incident-record.ts";
import { isInsideDir } from "../../state/state-marker.ts";
import { KEY_COUNT_BASELINE_RECORD } from "../../state/state-records.ts";
import { readBackupCatalog, findBackup, includeHiddenBackup } from "../../data/catalog/backup-catalog.ts";
import { assertBackupsDeleted, deleteBackupsOperation } from "./retention/delete-backups.ts";
import { findImportKeepReason } from "../../data/catalog/import-policy.ts";
import { readImportEvidence } from "../../data/catalog/store-heartbeat.ts";
import {
  listPrunableBackups,
  evaluateDefaultRetention,
  evaluateRetention,
} from "./retention/retention-policy.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson } from "../../terminal/io.ts";
import { openBackupContext } from "../../terminal/recovery/open-backups.ts";
import {
  renderBackupTable,
  renderHiddenBackupsNotice,
  renderBackupManifest,
  renderRetentionTable,
} from "./render-backups.ts";
import { findSafetyCopy, isSafetyCopyId } from "../../data/copies/copy-catalog.ts";
import { renderSafetyCopy, renderSafetyCopyTable } from "../safety-copies/render-copies.ts";
import { toSafetyCopyJson } from "../../data/copies/copy-state.ts";
import { pluralize } from "../../base/units.ts";
import { isStartedBySupervisor } from "../../engine/cli-subprocess.ts";
import { measureSpareBytes } from "../../data/store/free-space.ts";
import { findLocationKeepReason } from "./retention/location-policy.ts";
import { pruneBackupsOperation, toRetentionJson } from "./retention/prune-backups.ts";

/** Implements `vedette backup show`: prints the manifest of a backup, or describes a safety copy. */
export async function runBackupShowCommand({ io, args: [id = ""], options }: Invocation): Promise<number> {
  const { ctx, store, owner } = await openBackupContext(io, options);
  if (isSafetyCopyId(id)) {
    const copy = await findSafetyCopy(ctx, id, `showing ${id}`);
    if (options.json) printJson(io, { schema: 1, cluster: ctx.topology.name, ...toSafetyCopyJson(copy) });
    else io.out(renderSafetyCopy(copy, ctx.clock.now(), io.colors));
    return 0;
  }
  const manifest = await findBackup(
    await includeHiddenBackup({ store, owner }, id, ctx.report),
    id,
    `showing ${id}`,
  );
  if (options.json) printJson(io, manifest);
  else io.out(renderBackupManifest(manifest, store.location, ctx.clock.now(), io.colors));
  return 0;
}

/**
 * Implements `vedette backup prune`: shows which backups the retention policy would delete. Deletes them only
 * with `--apply`.
 */
export async function runBackupPruneCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const { ctx, store, owner } = await openBackupContext(io, options);
  const { backups, others, unreadable } = await readBackupCatalog(store, owner);
  const evidence = await readImportEvidence({ store, owner }, others);
  // The hosts and pods of a cluster come and go, so their names are no evidence of a copy.
  const ownLocation = RUNTIME_TRAITS[ctx.topology.runtime].spansHosts ? null : owner.origin;
  const isInProject = isAbsolute(store.location) && isInsideDir(store.location, ctx.topology.baseDir);
  // An error of the store may have prevented the pins of these backups.
  const open = listOpenIncidents({ incidents: await ctx.runtime.store.read(INCIDENTS_RECORD) });
  const baselineId = (await ctx.runtime.store.read(KEY_COUNT_BASELINE_RECORD))?.id;
  const { keep } = ctx.topology.backup;
  const byPolicy =
    isStartedBySupervisor() && ctx.topology.usesDefault.backupSchedule
      ? evaluateDefaultRetention(backups, keep, owner, await measureSpareBytes(ctx, store))
      : evaluateRetention(backups, keep, owner);
  const decisions = byPolicy.map(({ backup, keepReasons }) => {
    const hasMovedAlong = isInProject && owner.isInHistory(backup);
    const incident = open.find((each) => each.backup?.id === backup.id);
    const reason =
      findImportKeepReason(backup, evidence, owner.now) ??
      findLocationKeepReason(backup.origin, ownLocation, hasMovedAlong) ??
      (incident === undefined ? null : `incident ${incident.id}`) ??
      (backup.id === baselineId && keepReasons.length === 0 ? "baseline of the key count" : null);
    return { backup, keepReasons: reason === null ? keepReasons : [...keepReasons, reason] };
  });
  if (options.json !== true)
    io.out(renderRetentionTable(decisions, store.location, ctx.clock.now(), io.colors, unreadable));
  else for (const { id, reason } of unreadable) io.log(`${id} is kept, because it is unreadable: ${reason}`);
  const request = { store, owner, decisions };
  if (options.apply === true)
    return runOperationInCli(invocation, ctx, pruneBackupsOperation, request, {
      result: ({ deleted, hidden }) =>
        `deleted ${pluralize(deleted.length, "backup")}${renderHiddenBackupsNotice(hidden)}`,
      afterResult: assertBackupsDeleted,
    });
  if (options.json === true)
    printJson(io, { ...toRetentionJson(decisions, false), cluster: ctx.topology.name });
  if (listPrunableBackups(decisions).length > 0)
    io.log("nothing was deleted; add --apply to delete the prunable backups");
  return 0;
}

/**
 * Implements `vedette backup delete`: deletes the named backups and safety copies. Deleting the last good backup requires
 * `--force`.
 */
export async function runBackupDeleteCommand(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const { ctx, store, owner } = await openBackupContext(io, options);
  const request = { store, owner, ids: args, force: options.force === true };
  return runOperationInCli(invocation, ctx, deleteBackupsOperation, request, {
    plan: ({ toDelete, copies }, colors) =>
      [
        toDelete.length > 0 && renderBackupTable(toDelete, store.location, ctx.clock.now(), colors),
        renderSafetyCopyTable(copies, ctx.clock.now(), colors),
      ]
        .filter(Boolean)
        .join("\n\n"),
    result: ({ deleted, hidden, copies, saved }) =>
      `deleted ${[...deleted, ...copies, ...saved].map(({ id }) => id).join(", ") || "nothing"}${renderHiddenBackupsNotice(hidden)}`,
    afterResult: assertBackupsDeleted,
  });
}
