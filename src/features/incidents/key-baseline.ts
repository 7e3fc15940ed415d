import type { Incident } from "../../cluster/incident.ts";
import { createEmptyKeyCountBaseline } from "../../cluster/recovery/key-count-drop.ts";
import type { KeyCountBaseline } from "../../cluster/status/maintenance-status.ts";
import type { Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { INCIDENTS_RECORD, recordIncident } from "../../state/incident-record.ts";
import { KEY_COUNT_BASELINE_RECORD } from "../../state/state-records.ts";
import {
  detectMassDeletion,
  detectWatchedDrop,
  listReportedDatabases,
  toDeletionIncident,
  type FlushCounts,
  type MassDeletion,
} from "./mass-deletion-decision.ts";

/** Records the incident for a mass deletion, and then notes in the baseline that it is reported. */
export async function recordMassDeletion(
  ctx: Context,
  baseline: KeyCountBaseline,
  deletion: MassDeletion,
  { time, node, by }: Pick<Incident, "time" | "node"> & { by: string },
): Promise<void> {
  const { store } = ctx.runtime;
  const incident = toDeletionIncident(baseline, deletion, time, (await store.read(INCIDENTS_RECORD)) ?? []);
  await recordIncident(
    store,
    { ...incident, node, wasArchiving: ctx.topology.backup.pointInTime },
    { kind: "flush", by },
  );
  if (baseline.id === null) return;
  const databases = [...new Set([...listReportedDatabases(baseline), ...deletion.databases])];
  await updateKeyBaseline(ctx, baseline, { drop: { time, keys: deletion.actual, databases } });
}

/** Changes the baseline, unless a backup or another command has replaced it. */
export async function updateKeyBaseline(
  { runtime }: Context,
  baseline: KeyCountBaseline,
  fields: Partial<KeyCountBaseline>,
): Promise<void> {
  await runtime.store.update(KEY_COUNT_BASELINE_RECORD, (stored) => {
    const current = stored ?? baseline;
    return current.time === baseline.time ? { ...current, ...fields } : current;
  });
}

/**
 * Makes a new backup the baseline, unless the keys of a mass deletion are missing. That is an incident if no supervisor has
 * noticed it. A command that deletes keys on purpose resets the baseline, so it causes none.
 *
 * @returns the databases that have lost most of their keys gradually, or by an acknowledged deletion
 */
export async function advanceKeyBaseline(
  ctx: Context,
  previous: KeyCountBaseline | null,
  created: KeyCountBaseline,
  readFlushes: () => Promise<FlushCounts | null>,
): Promise<string[]> {
  const { cacheDatabases } = ctx.topology.backup;
  // The supervisor may have reported a deletion while the backup was being stored.
  const drop = previous?.drop && previous.drop.time > created.time ? previous.drop : null;
  const save = () => ctx.runtime.store.write(KEY_COUNT_BASELINE_RECORD, { ...created, drop });
  const dropped = (previous && detectWatchedDrop(previous, created, cacheDatabases)?.databases) ?? [];
  if (previous?.id == null || dropped.length === 0) {
    await save();
    return previous?.drained ?? [];
  }
  const now = { ...created, flushes: await readFlushes() };
  const deletion = detectMassDeletion(previous, [], now, cacheDatabases);
  const deleted = [...listReportedDatabases(previous), ...(deletion?.databases ?? [])];
  if (deletion !== null)
    await recordMassDeletion(ctx, previous, deletion, {
      time: ctx.clock.now(),
      node: null,
      by: "vedette backup",
    });
  else if (!dropped.some((db) => deleted.includes(db))) await save();
  return dropped.filter((db) => !deleted.includes(db));
}

/** Accepts that the keys of the reported deletions are gone, so that the next backup becomes the baseline and pins nothing. */
export async function acceptReportedDeletions(ctx: Context): Promise<void> {
  const baseline = await ctx.runtime.store.read(KEY_COUNT_BASELINE_RECORD);
  if (baseline?.drop == null) return;
  const { master, nodes, observedAt: time } = await observeCluster(ctx);
  const keys = nodes.find(({ node }) => node === master?.node)?.keys;
  const dropped = keys && detectWatchedDrop(baseline, { keys, time }, ctx.topology.backup.cacheDatabases);
  const missing = listReportedDatabases(baseline).filter((db) => dropped?.databases.includes(db));
  await updateKeyBaseline(ctx, baseline, {
    drop: null,
    drained: [...new Set([...(baseline.drained ?? []), ...missing])],
  });
}

/** Clears the baseline if it belongs to one of these deleted backups, so that its keys are no longer reported as missing. */
export async function clearKeyCountBaseline(
  { runtime, clock }: Context,
  ids: readonly string[],
): Promise<void> {
  const baseline = await runtime.store.read(KEY_COUNT_BASELINE_RECORD);
  if (baseline?.id != null && ids.includes(baseline.id))
    await runtime.store.write(KEY_COUNT_BASELINE_RECORD, createEmptyKeyCountBaseline(clock.now()));
}
