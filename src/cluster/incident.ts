import * as z from "zod";
import { sanitizeRemoteText } from "../base/remedy-schema.ts";
import { advise, toSuggestedAction, vedette, type Advice, type SuggestedAction } from "../base/remedy.ts";
import { pluralize } from "../base/units.ts";
import type { Topology } from "../config/topology.ts";
import { adaptRemedy } from "./advice/adapt-remedy.ts";
import { adviseOnDeletion } from "./advice/deletion-advice.ts";

/** The kinds of incident. docs/concepts/copies.md describes them. */
export const INCIDENT_KINDS = [
  "lost-writes",
  "possible-loss",
  "power-cut",
  "mass-deletion",
  "archive-gap",
  "archive-damage",
  "missing-backups",
  "missed-switchover",
  "damaged-record",
] as const;

// On plain hosts, another host may have written these values.
const text = () => z.string().overwrite(sanitizeRemoteText);
const identifier = () => z.string().regex(/^\w[\w.-]*$/);
const timestamp = () => z.number().min(0).max(Date.UTC(9999, 0));

/** Something that has happened, and that an operator should review once. It never affects health. Times are in Unix ms. */
export const Incident = z.object({
  /** The ID for `vedette acknowledge`. */
  id: identifier(),
  kind: z.enum(INCIDENT_KINDS),
  /** When it was detected. */
  time: timestamp(),
  node: identifier().nullable(),
  message: text(),
  /** How much data is gone, such as `75 writes (4 kB)`. */
  amount: text().optional(),
  /** True if `vedette lost-writes` has saved the writes, under the same ID. */
  hasSavedWrites: z.boolean().optional(),
  /** True once `vedette lost-writes --apply` has replayed all of them. */
  isReplayed: z.boolean().optional(),
  /** The IDs of the safety copy that probably has the most writes, and of the event's other copies. */
  safetyCopy: identifier().optional(),
  otherCopies: z.array(identifier()).optional(),
  /** For a mass deletion, the best backup that has the keys, and a time from which the archive is searched for them. */
  backup: z.object({ id: identifier(), location: text() }).optional(),
  intactAt: timestamp().optional(),
  /** For a mass deletion, whether point-in-time recovery was on. */
  wasArchiving: z.boolean().optional(),
  /** True if the server counted a flush as the cause of a mass deletion. */
  isFlush: z.boolean().optional(),
  /** For a mass deletion, the databases to restore. Absent if it affected all. */
  databases: z.array(z.int().min(0)).min(1).optional(),
  acknowledgment: z.object({ by: text(), at: timestamp(), reason: text() }).optional(),
});

export type Incident = z.infer<typeof Incident>;

/** These limits keep the record small enough for a ConfigMap. The history has the older incidents. */
const MAX_INCIDENTS = { open: 100, acknowledged: 50 };

/** Returns the IDs of the safety copies that an incident names. */
export function listIncidentCopyIds({ safetyCopy, otherCopies = [] }: Incident): string[] {
  return safetyCopy === undefined ? [] : [safetyCopy, ...otherCopies];
}

/** Ranks the evidence of a loss. An acknowledgment covers only the rank that the operator has seen. */
export function rankEvidence(incident: Incident): number {
  return 2 * Number(isDataLoss(incident)) + Number(incident.hasSavedWrites === true);
}

/**
 * Combines two lists of incidents, oldest first. If both have an ID, the one with more evidence counts, because evidence
 * expires. Beyond `MAX_INCIDENTS`, the oldest are dropped, and open losses last.
 */
export function mergeIncidents(preferred: readonly Incident[], other: readonly Incident[]): Incident[] {
  const byId = new Map<string, Incident>();
  for (const incident of [...preferred, ...other]) {
    const known = byId.get(incident.id) ?? incident;
    const gain = rankEvidence(incident) - rankEvidence(known);
    const better =
      (gain || listIncidentCopyIds(incident).length - listIncidentCopyIds(known).length) > 0
        ? incident
        : known;
    const acknowledgment = gain === 0 ? (known.acknowledgment ?? incident.acknowledgment) : undefined;
    const isReplayed = known.isReplayed ?? incident.isReplayed;
    byId.set(incident.id, {
      ...better,
      ...(isReplayed && { isReplayed }),
      ...(acknowledgment && { acknowledgment }),
    });
  }
  const all = [...byId.values()].toSorted((a, b) => a.time - b.time);
  // A database that is flushed routinely must not push out lost writes.
  const rankLoss = (each: Incident) => Number(isDataLoss(each)) + Number(each.kind === "lost-writes");
  const open = listOpenIncidents({ incidents: all }).toSorted((a, b) => rankLoss(a) - rankLoss(b));
  const acknowledged = all.filter((each) => !open.includes(each));
  const kept = new Set([
    ...open.slice(-MAX_INCIDENTS.open),
    ...acknowledged.slice(-MAX_INCIDENTS.acknowledged),
  ]);
  return all.filter((each) => kept.has(each));
}

/** Returns true if there is proof that data is gone. Only these incidents page. */
export function isDataLoss({ kind }: Incident): boolean {
  return kind === "lost-writes" || kind === "mass-deletion";
}

/** Returns true if nothing proves or rules out a loss. These incidents notify once. */
export function isPossibleLoss({ kind }: Incident): boolean {
  return kind === "possible-loss" || kind === "power-cut";
}

/** Describes the loss in one clause, such as `the cluster lost 12 writes`. Returns null unless `isDataLoss` holds. */
export function describeIncidentLoss(incident: Incident): string | null {
  return isDataLoss(incident) ? `the cluster lost ${incident.amount ?? "data"}` : null;
}

/** Returns true if an incident is new to the list, but so old that it may have been acknowledged and dropped. */
export function mayHaveBeenDropped(incidents: readonly Incident[], { id, time }: Incident): boolean {
  const laterCount = incidents.filter(
    (each) => each.acknowledgment !== undefined && each.time >= time,
  ).length;
  return laterCount >= MAX_INCIDENTS.acknowledged && !incidents.some((each) => each.id === id);
}

/** Returns the incidents that nobody has acknowledged, oldest first. */
export function listOpenIncidents({ incidents }: { incidents?: readonly Incident[] | null }): Incident[] {
  return (incidents ?? []).filter(({ acknowledgment }) => acknowledgment === undefined);
}

/** Counts open incidents in one clause, such as `3 incidents await review, 1 with data loss`. */
export function summarizeIncidents(open: readonly Incident[]): string {
  const losses = open.filter(isDataLoss).length;
  const isSingle = open.length === 1;
  const count = `${pluralize(open.length, "incident")} ${isSingle ? "awaits" : "await"} review`;
  return losses === 0 ? count : `${count}, ${isSingle ? "" : `${losses} `}with data loss`;
}

/** Formats a time for an ID, such as `20250102-030405` (UTC). */
export function formatIdTime(time: number): string {
  return new Date(time).toISOString().slice(0, 19).replaceAll(/[-:]/g, "").replace("T", "-");
}

/** An open incident in `--json` output. */
export interface IncidentJson extends Pick<Incident, "id" | "kind" | "node" | "message">, SuggestedAction {
  /** When it was detected. */
  time: string;
  /** How much data is known to be gone, as text. */
  amount: string | null;
  /** The ID of the safety copy with the node's previous data. */
  safetyCopy: string | null;
}

/** Converts an incident to its `--json` form, with the commands that examine it. */
export function toIncidentJson(topology: Topology, incident: Incident): IncidentJson {
  const { id, kind, time, node, message, amount = null, safetyCopy = null } = incident;
  return {
    id,
    kind,
    time: new Date(time).toISOString(),
    node,
    message,
    amount,
    safetyCopy,
    ...toSuggestedAction(adaptRemedy(topology, adviseOnIncident(topology, incident))),
  };
}

function adviseOnIncident(topology: Topology, incident: Incident): Advice {
  const { id, kind, hasSavedWrites, safetyCopy } = incident;
  if (kind === "mass-deletion") return adviseOnDeletion(topology, incident);
  if (kind === "archive-gap")
    return advise`run ${vedette`backup list`} to see the time ranges that can be restored`;
  if (kind === "archive-damage")
    return advise`find out what changes files in the store, and put the file back if you have a copy; ${vedette`backup list`} shows the times that can still be restored; to end the alert, run ${vedette`acknowledge ${id} --reason TEXT`}`;
  if (kind === "missing-backups")
    return advise`check that the store's disk is mounted, and what else deletes files there; ${vedette`backup list`} shows the remaining backups`;
  if (kind === "missed-switchover")
    return advise`check which node is master; to move the role, run ${vedette`switchover`}, now or with --at`;
  if (kind === "damaged-record")
    return advise`run ${vedette`history`} to see the event of each earlier incident`;
  if (incident.isReplayed === true)
    return advise`the saved writes were replayed; to end the alert, run ${vedette`acknowledge ${id} --reason TEXT`}`;
  const compare = (copy: string) => vedette`restore ${copy} --keys ${"*"} --dry-run`;
  if (hasSavedWrites === true && kind !== "lost-writes" && safetyCopy !== undefined)
    return advise`run ${vedette`lost-writes ${id}`} to show the writes, and ${compare(safetyCopy)} to compare the node's previous data with the cluster`;
  if (hasSavedWrites === true)
    return advise`run ${vedette`lost-writes ${id}`} to show the writes, and add --apply to replay those whose keys are unchanged; it reports the rest`;
  if (safetyCopy !== undefined)
    return advise`run ${compare(safetyCopy)} to compare the node's previous data with the cluster, and without --dry-run to copy the missing keys`;
  return advise`compare the last writes before that time with your application's records; ${vedette`backup list`} shows any safety copies`;
}

/** Returns true if the advice of an incident may read an archive chain with this time range (Unix ms). */
export function isChainNeededBy(
  { intactAt, time }: Incident,
  chain: { from: number; until: number },
): boolean {
  // The advice names the whole second before `intactAt`.
  return intactAt !== undefined && chain.from <= time && chain.until >= intactAt - 2_000;
}
