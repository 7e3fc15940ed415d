import * as z from "zod";
import { sanitizeRemoteText } from "../base/remedy-schema.ts";
import { advise, toSuggestedAction, vedette, type Advice, type SuggestedAction } from "../base/remedy.ts";
import { pluralize } from "../base/units.ts";
import { formatS3Url } from "../config/s3-url.ts";
import { getBackupDir, type Topology } from "../config/topology.ts";
import { adaptRemedy } from "./adapt-remedy.ts";

/** The kinds of incident. docs/concepts/incidents.md describes them. */
export const INCIDENT_KINDS = [
  "lost-writes",
  "possible-loss",
  "power-cut",
  "mass-deletion",
  "archive-gap",
  "missed-switchover",
] as const;

// On plain hosts, another host may have written these values.
const text = () => z.string().overwrite(sanitizeRemoteText);
const identifier = () => z.string().regex(/^\w[\w.-]*$/);
const timestamp = () => z.number().min(0).max(Date.UTC(9999, 0));

/** Something that has happened, and that an operator should review once. It never affects health. Times are in Unix ms. */
export const Incident = z.object({
  id: identifier(),
  kind: z.enum(INCIDENT_KINDS),
  /** When it was detected. */
  time: timestamp(),
  node: identifier().nullable(),
  message: text(),
  /** How much data is known to be gone, such as `75 writes (4 kB)`. */
  amount: text().optional(),
  /** True if `vedette lost-writes` has saved the writes, under the same ID. */
  hasSavedWrites: z.boolean().optional(),
  /** The ID of the safety copy that has the node's previous data. */
  safetyCopy: identifier().optional(),
  /** For a mass deletion, the last backup that has the keys, and the last time at which the master had them. */
  backup: z.object({ id: identifier(), location: text() }).optional(),
  intactAt: timestamp().optional(),
  /** True if the server counted a flush as the cause of a mass deletion. */
  isFlush: z.boolean().optional(),
  /** For a mass deletion, the databases to restore. Absent if it affected all. */
  databases: z.array(z.int().min(0)).min(1).optional(),
  acknowledgment: z.object({ by: text(), at: timestamp(), reason: text() }).optional(),
});

export type Incident = z.infer<typeof Incident>;

/** These limits keep the record small enough for a ConfigMap. The history has the older incidents. */
const MAX_INCIDENTS = { open: 100, acknowledged: 50 };

/**
 * Combines two lists of incidents, oldest first. If both have an ID, evidence of a loss and saved writes outrank an
 * acknowledgment, so that it is reviewed again. Beyond `MAX_INCIDENTS`, the oldest are dropped, and open losses last.
 */
export function mergeIncidents(preferred: readonly Incident[], other: readonly Incident[]): Incident[] {
  const rank = ({ kind, hasSavedWrites, acknowledgment }: Incident) =>
    (hasSavedWrites === true ? 4 : 0) +
    (kind === "lost-writes" ? 2 : 0) +
    (acknowledgment === undefined ? 0 : 1);
  const byId = new Map<string, Incident>();
  for (const incident of [...preferred, ...other]) {
    const known = byId.get(incident.id) ?? incident;
    const [better, worse] = rank(incident) > rank(known) ? [incident, known] : [known, incident];
    // The safety copy can appear after the failover was checked.
    const safetyCopy = better.safetyCopy ?? worse.safetyCopy;
    byId.set(incident.id, { ...better, ...(safetyCopy !== undefined && { safetyCopy }) });
  }
  const all = [...byId.values()].toSorted((a, b) => a.time - b.time);
  const open = listOpenIncidents({ incidents: all }).toSorted(
    (a, b) => Number(isDataLoss(a)) - Number(isDataLoss(b)),
  );
  const acknowledged = all.filter((each) => !open.includes(each));
  const kept = new Set([
    ...open.slice(-MAX_INCIDENTS.open),
    ...acknowledged.slice(-MAX_INCIDENTS.acknowledged),
  ]);
  return all.filter((each) => kept.has(each));
}

/** Returns true if there is evidence that data is gone. Only these incidents raise an alert. */
export function isDataLoss({ kind }: Incident): boolean {
  return kind === "lost-writes" || kind === "mass-deletion";
}

/** Returns the incidents that nobody has acknowledged, oldest first. */
export function listOpenIncidents({ incidents }: { incidents?: readonly Incident[] | null }): Incident[] {
  return (incidents ?? []).filter(({ acknowledgment }) => acknowledgment === undefined);
}

/** Counts open incidents in one clause, such as `3 incidents await review, 1 with data loss`. */
export function summarizeIncidents(open: readonly Incident[]): string {
  const lossCount = open.filter(isDataLoss).length;
  const losses = lossCount === 0 ? "" : `, ${open.length === 1 ? "" : `${lossCount} `}with data loss`;
  return `${pluralize(open.length, "incident")} ${open.length === 1 ? "awaits" : "await"} review${losses}`;
}

/** Formats a time for an ID, such as `20250102-030405` (UTC). */
export function formatIdTime(time: number): string {
  return new Date(time).toISOString().slice(0, 19).replaceAll(/[-:]/g, "").replace("T", "-");
}

/** An open incident in `--json` output. `time` is ISO 8601 in UTC. */
export interface IncidentJson extends Pick<Incident, "id" | "kind" | "node" | "message">, SuggestedAction {
  time: string;
  amount: string | null;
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
  if (kind === "missed-switchover")
    return advise`check which node is master; to move the role, run ${vedette`switchover`}, now or with --at`;
  if (hasSavedWrites === true)
    return advise`run ${vedette`lost-writes ${id}`} to show the writes, and add --apply to replay them`;
  if (safetyCopy !== undefined)
    return advise`run ${vedette`restore ${safetyCopy} --keys ${"*"} --dry-run`} to compare the node's previous data with the cluster, and without --dry-run to copy the missing keys`;
  return advise`compare the last writes before that time with your application's records; ${vedette`backup list`} shows any safety copies`;
}

function adviseOnDeletion(topology: Topology, { backup, intactAt, databases, isFlush }: Incident): Advice {
  const { s3, pointInTime } = topology.backup;
  const defaultLocation = s3 === null ? getBackupDir(topology) : formatS3Url(s3);
  const store =
    backup === undefined || backup.location === defaultLocation ? [] : ["--store", backup.location];
  const keys = ["--keys", "*", ...(databases === undefined ? [] : ["--db", databases.join(",")])];
  const fromBackup = vedette`restore ${backup?.id ?? "latest"} ${store} ${keys}`;
  if (!pointInTime || intactAt === undefined) return advise`run ${fromBackup} to copy the missing keys back`;
  // A restore includes the whole second that it names, and the deletion may have come later in the second of `intactAt`.
  const time = `${new Date(intactAt - 1000).toISOString().slice(0, 19)}Z`;
  if (isFlush === true)
    return advise`run ${vedette`backup archive`}, and then ${vedette`restore --to-time ${time} --before-flush ${keys}`} to copy the missing keys back; if the archive lacks that time, run ${fromBackup}`;
  return advise`run ${vedette`backup archive`}, and then ${vedette`restore --to-time ${time} ${keys}`} to copy the missing keys back; that time can be a few seconds early (see docs/runbooks/restore.md); if they were deleted gradually, choose an earlier time, or run ${fromBackup}`;
}
