import { isDeepStrictEqual } from "node:util";
import * as z from "zod";
import { Incident, listOpenIncidents, mergeIncidents } from "../cluster/incident.ts";
import type { ClusterStore, StateRecord } from "./cluster-store.ts";
import type { HistoryEvent } from "./history-file.ts";

/** The recent incidents with their acknowledgments, so that an observation need not read the history. */
export const INCIDENTS_RECORD: StateRecord<Incident[]> = {
  name: "incidents",
  scope: "host",
  // One invalid entry must not hide the others.
  schema: z
    .array(z.unknown())
    .transform((entries) => entries.flatMap((each) => Incident.safeParse(each).data ?? [])),
  merge: mergeIncidents,
};

/**
 * Records an incident, and announces it in the history. A known ID is announced again only for the first evidence
 * of a loss. Call it before you record that the work is done, so that a crash cannot lose the incident.
 *
 * @returns true if it was announced
 */
export async function recordIncident(
  store: ClusterStore,
  incident: Incident,
  event: Pick<HistoryEvent, "kind" | "epoch" | "by">,
): Promise<boolean> {
  const { id, time, node, message } = incident;
  const add = (known: Incident[] | null) => mergeIncidents(known ?? [], [incident]);
  const before = (await store.read(INCIDENTS_RECORD)) ?? [];
  if (isDeepStrictEqual(add(before), before)) return false;
  await store.update(INCIDENTS_RECORD, add);
  const known = before.find((each) => each.id === id);
  if (known !== undefined && (known.kind === "lost-writes" || incident.kind !== "lost-writes")) return false;
  await store.appendEvent({ time, ...event, ...(node !== null && { node }), cause: message, incident: id });
  return true;
}

/** Acknowledges an open incident that later evidence has disproved. Does nothing if there is none. */
export async function withdrawIncident(
  store: ClusterStore,
  id: string,
  acknowledgment: NonNullable<Incident["acknowledgment"]>,
): Promise<void> {
  const open = listOpenIncidents({ incidents: await store.read(INCIDENTS_RECORD) });
  if (!open.some((each) => each.id === id)) return;
  await store.update(
    INCIDENTS_RECORD,
    (all) => all?.map((each) => (each.id === id ? { ...each, acknowledgment } : each)) ?? null,
  );
  const { by, at: time, reason } = acknowledgment;
  await store.appendEvent({
    time,
    kind: "acknowledged",
    incident: id,
    cause: `nothing was lost: ${reason}`,
    by,
  });
}
