import { createRefusalError, UsageError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { formatList } from "../../cluster/cluster-view.ts";
import { isFindingCode } from "../../cluster/finding-codes/finding-table.ts";
import {
  describeIncidentLoss,
  listIncidentCopyIds,
  listOpenIncidents,
  rankEvidence,
  type Incident,
} from "../../cluster/incident.ts";
import type { SafetyCopy } from "../../cluster/recovery/safety-copy.ts";
import { appendHistory, type Context } from "../../engine/context.ts";
import {
  createDestructiveImpact,
  createDisruptiveImpact,
  type Impact,
  type Operation,
} from "../../engine/operation.ts";
import { deleteSafetyCopy, listSafetyCopies } from "../../data/copies/stored-copies.ts";
import type { ClusterStore } from "../../state/cluster-store.ts";
import { INCIDENTS_RECORD } from "../../state/incident-record.ts";
import { deleteLostWritesEntry, scanLostWrites } from "../../state/lost-writes-store.ts";
import { acceptReportedDeletions } from "./key-baseline.ts";

export interface AcknowledgeRequest {
  /** Null selects all open incidents. */
  ids: readonly string[] | null;
  reason: string;
  by: string;
  /** Whether to also delete the saved writes and the safety copies of the incidents. */
  deletesData: boolean;
  /** Returns false if the backup was not unpinned. The caller supplies it, because the backup feature imports this one. */
  unpinBackup: (ctx: Context, backup: NonNullable<Incident["backup"]>) => Promise<boolean>;
}

interface AcknowledgePlan {
  incidents: Incident[];
  /** The IDs of the saved writes to delete. */
  savedWrites: string[];
  copies: SafetyCopy[];
}

/** What an acknowledgment has changed. */
export interface AcknowledgeResult {
  /** The IDs of the incidents. */
  acknowledged: string[];
  /** The IDs of the incidents whose saved writes were deleted. */
  deletedWrites: string[];
  /** The IDs of the deleted safety copies. */
  deletedSafetyCopies: string[];
  /** The IDs of the backups to which the retention policy applies again. */
  unpinnedBackups: string[];
}

/**
 * Marks incidents as reviewed. Their data stays until it expires, unless the request deletes it. The backup before a mass
 * deletion returns to the retention policy, so that needs a confirmation too.
 */
export const acknowledgeOperation: Operation<AcknowledgeRequest, AcknowledgePlan, AcknowledgeResult> = {
  propose: async (ctx, { ids, deletesData }) => {
    const { store } = ctx.runtime;
    const stored = deletesData ? await listSavedWriteIds(store) : [];
    // Saved writes can outlive their incident.
    const incidents = selectIncidents((await store.read(INCIDENTS_RECORD)) ?? [], ids, stored);
    const selected = ids ?? incidents.map(({ id }) => id);
    const savedWrites = stored.filter((id) => selected.includes(id));
    const copies = deletesData ? await listIncidentCopies(ctx, incidents) : [];
    const plan = { incidents, savedWrites, copies };
    const deletions = listDeletions(plan);
    const backups = listPinnedBackups(incidents).map(({ id, location }) => `${id} in ${location}`);
    const effects = [
      ...(deletions.length === 0
        ? []
        : [
            `This permanently deletes ${formatList(deletions)}, including any writes that you have not recovered.`,
          ]),
      ...(backups.length === 0 ? [] : [`The retention policy may then delete ${formatList(backups)}.`]),
    ];
    const text = [...effects, "Acknowledge?"].join(" ");
    return { plan, question: effects.length === 0 ? null : { text, answer: "yes" } };
  },
  preview: async (_, request, plan) => ({
    steps: listAcknowledgeSteps(request, plan),
    impacts: listImpacts(plan),
  }),
  run: async (ctx, { reason, by, unpinBackup }, { incidents, savedWrites, copies }) => {
    const { store } = ctx.runtime;
    assertNotAcknowledgedSince(incidents, await store.read(INCIDENTS_RECORD));
    // An incident stays open if any of these steps fails.
    for (const id of savedWrites) await deleteLostWritesEntry(store, { id });
    for (const copy of copies) await deleteSafetyCopy(ctx.runtime, copy);
    const unpinnedBackups: string[] = [];
    const others = listOpenIncidents({ incidents: await store.read(INCIDENTS_RECORD) }).filter(
      (open) => !incidents.some(({ id }) => id === open.id),
    );
    const isDeletion = ({ kind }: Incident) => kind === "mass-deletion";
    if (listOpenIncidents({ incidents }).some(isDeletion) && !others.some(isDeletion))
      await acceptReportedDeletions(ctx);
    for (const backup of listPinnedBackups(incidents))
      if (!others.some((each) => each.backup?.id === backup.id) && (await unpinBackup(ctx, backup)))
        unpinnedBackups.push(backup.id);
    const acknowledgment = { by, at: ctx.clock.now(), reason };
    // An incident that has since gained evidence of a loss needs another review.
    const isSelected = (incident: Incident) =>
      incidents.some((each) => each.id === incident.id && rankEvidence(each) === rankEvidence(incident));
    await store.update(INCIDENTS_RECORD, (all) => {
      assertNotAcknowledgedSince(incidents, all);
      return all?.map((each) => (isSelected(each) ? { ...each, acknowledgment } : each)) ?? null;
    });
    for (const { id, safetyCopy } of incidents) {
      const hasDeleted = savedWrites.includes(id) || copies.some((each) => each.id === safetyCopy);
      const cause = `${by}: ${reason}${hasDeleted ? "; its data was deleted" : ""}`;
      await appendHistory(ctx, { kind: "acknowledged", incident: id, cause, by: "vedette acknowledge" });
    }
    return {
      acknowledged: incidents.map(({ id }) => id),
      deletedWrites: savedWrites,
      deletedSafetyCopies: copies.map(({ id }) => id),
      unpinnedBackups,
    };
  },
};

/** Throws if another operator has acknowledged one of the planned incidents in the meantime. */
function assertNotAcknowledgedSince(planned: readonly Incident[], current: readonly Incident[] | null): void {
  for (const { id, acknowledgment } of current ?? []) {
    const before = planned.find((each) => each.id === id);
    if (before === undefined || acknowledgment === undefined) continue;
    if (acknowledgment.at !== before.acknowledgment?.at)
      throw createRefusalError(
        `acknowledging ${id}: ${acknowledgment.by} has acknowledged it in the meantime (${acknowledgment.reason})`,
        "to replace that note, run the command again",
      );
  }
}

/** Returns one clause for each step of an acknowledgment. */
export function listAcknowledgeSteps({ reason }: AcknowledgeRequest, plan: AcknowledgePlan): string[] {
  return [
    ...listDeletions(plan).map((data) => `delete ${data}`),
    ...listPinnedBackups(plan.incidents).map(({ id }) => `unpin the backup ${id}`),
    ...plan.incidents.map(({ id, message, acknowledgment }) =>
      acknowledgment === undefined
        ? `acknowledge ${id} (${message})`
        : `acknowledge ${id} again, which replaces the note of ${acknowledgment.by}`,
    ),
    ...(plan.incidents.length === 0 ? [] : [`record the note "${reason}" in the history`]),
  ];
}

/** Each rank of evidence has its own text, so that the confirmation of a preview does not cover later evidence. */
function listImpacts(plan: AcknowledgePlan): Impact[] {
  const endedAlerts = listOpenIncidents(plan).flatMap((incident) => {
    const loss = describeIncidentLoss(incident);
    const saved = incident.hasSavedWrites === true ? ", and the writes were saved" : "";
    return loss === null
      ? []
      : [`the alert for ${incident.id} ends and no data is recovered; ${loss}${saved}`];
  });
  const risks = [
    ...listDeletions(plan).map((data) => `this permanently deletes ${data}`),
    ...listPinnedBackups(plan.incidents).map(
      ({ id, location }) =>
        `this unpins the backup ${id} in ${location}, which has the deleted keys; the retention policy may then delete it`,
    ),
  ];
  const replacedNotes = plan.incidents.flatMap(({ id, acknowledgment }) =>
    acknowledgment === undefined
      ? []
      : [
          `this replaces the note "${acknowledgment.reason}" with which ${acknowledgment.by} has acknowledged ${id}`,
        ],
  );
  return [
    ...risks.map((text) => createDestructiveImpact("data", text)),
    ...[...endedAlerts, ...replacedNotes].map((text) => createDisruptiveImpact("data", text)),
  ];
}

function listDeletions({ savedWrites, copies }: AcknowledgePlan): string[] {
  return [
    ...savedWrites.map((id) => `the saved writes of ${id}`),
    ...copies.map(({ id }) => `the safety copy ${id}`),
  ];
}

/** An acknowledged incident can be named again, to delete its data. */
function selectIncidents(
  incidents: Incident[],
  ids: readonly string[] | null,
  otherIds: string[],
): Incident[] {
  const open = listOpenIncidents({ incidents });
  if (ids === null) return open;
  const unknown = ids.filter((id) => !otherIds.includes(id) && !incidents.some((each) => each.id === id));
  if (unknown.length === 0) return incidents.filter(({ id }) => ids.includes(id));
  const code = unknown.map((id) => id.toUpperCase()).find(isFindingCode);
  if (code !== undefined)
    throw new UsageError(`acknowledging ${code}: that is a finding, which lasts as long as its cause`, {
      next: advise`run ${vedette`status`} for the fix; if the finding is informational, ${vedette`dismiss ${code} --reason TEXT`} hides it`,
    });
  const known = open.length === 0 ? "none is open" : `open: ${open.map(({ id }) => id).join(", ")}`;
  throw new UsageError(`acknowledging ${formatList(unknown)}: no incident has that ID; ${known}`, {
    next: advise`run ${vedette`history --incidents`} to see the open incidents`,
  });
}

function listPinnedBackups(incidents: Incident[]): NonNullable<Incident["backup"]>[] {
  const backups = listOpenIncidents({ incidents }).flatMap(({ backup }) => backup ?? []);
  return [...new Map(backups.map((backup) => [backup.id, backup])).values()];
}

async function listSavedWriteIds(store: ClusterStore): Promise<string[]> {
  const { entries, unreadable } = await scanLostWrites(store);
  return [...entries, ...unreadable].map(({ id }) => id);
}

/** Returns the safety copies of the incidents that still exist. Throws if a node's files cannot be listed. */
async function listIncidentCopies(
  { runtime, topology }: Context,
  incidents: readonly Incident[],
): Promise<SafetyCopy[]> {
  const copies: SafetyCopy[] = [];
  for (const { id: node } of topology.redis.nodes) {
    const ids = incidents.flatMap(listIncidentCopyIds).filter((id) => id.endsWith(`-copy-${node}`));
    if (ids.length > 0)
      copies.push(...(await listSafetyCopies(runtime.data, node)).filter(({ id }) => ids.includes(id)));
  }
  return copies;
}
