import * as z from "zod";
import { Incident, mergeIncidents } from "../cluster/incident.ts";
import type { ClusterStore, StateRecord } from "./cluster-store.ts";
import type { HistoryEvent } from "./history-file.ts";

/** The recent incidents with their acknowledgments, so that an observation need not read the history. */
export const INCIDENTS_RECORD: StateRecord<Incident[]> = {
  name: "incidents",
  scope: "host",
  schema: z.array(Incident),
  merge: mergeIncidents,
};

/**
 * Records an incident, and announces it in the history. Does nothing if its ID is known, unless it brings the first evidence
 * of a loss. Call it before you record that the work is done, so that a crash cannot lose the incident.
 */
export async function recordIncident(
  store: ClusterStore,
  incident: Incident,
  event: Pick<HistoryEvent, "kind" | "epoch" | "by">,
): Promise<void> {
  const { id, time, node, message } = incident;
  const add = (known: Incident[] | null) => mergeIncidents(known ?? [], [incident]);
  if (!add(await store.read(INCIDENTS_RECORD)).includes(incident)) return;
  await store.update(INCIDENTS_RECORD, add);
  await store.appendEvent({ time, ...event, ...(node !== null && { node }), cause: message, incident: id });
}
