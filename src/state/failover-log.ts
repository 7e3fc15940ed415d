import * as z from "zod";
import type { ClusterStore, StateRecord } from "./cluster-store.ts";
import {
  CleanStop,
  FailoverEntry,
  createFailoverEntry,
  getLastEpoch,
  appendEpochs,
  mergeFailoverLogs,
} from "./failover-entries.ts";

/** If the log is lost or corrupt, the config epochs restore its entries as unknown. */
const FAILOVER_LOG_RECORD: StateRecord<FailoverEntry[]> = {
  name: "lost-writes/failovers",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.array(FailoverEntry),
  merge: mergeFailoverLogs,
};

/** The number of latest entries that remain in the log after they are closed. */
const MAX_CLOSED_ENTRIES = 50;

/** The latest clean stops, oldest first. A lost one can only cause a needless incident. */
export const CLEAN_STOPS_RECORD: StateRecord<CleanStop[]> = {
  name: "lost-writes/clean-stops",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.array(CleanStop),
  merge: mergeCleanStops,
};

const MAX_CLEAN_STOPS = 200;

function mergeCleanStops(earlier: CleanStop[], later: CleanStop[]): CleanStop[] {
  const byStart = new Map([...earlier, ...later].map((stop) => [`${stop.replId} ${stop.restartedAt}`, stop]));
  return [...byStart.values()].slice(-MAX_CLEAN_STOPS);
}

/** Adds a clean stop to `CLEAN_STOPS_RECORD`. */
export function recordCleanStop(store: ClusterStore, stop: CleanStop): Promise<void> {
  return store.update(CLEAN_STOPS_RECORD, (stops) => mergeCleanStops(stops ?? [], [stop]));
}

/** Returns the failover log, oldest entry first. */
export async function readFailoverLog(store: ClusterStore): Promise<FailoverEntry[]> {
  return (await store.read(FAILOVER_LOG_RECORD)) ?? [];
}

/** Atomically changes the failover log, and returns the result. Takes no lock if nothing changes. */
export async function updateFailoverLog(
  store: ClusterStore,
  change: (log: FailoverEntry[]) => FailoverEntry[],
): Promise<FailoverEntry[]> {
  let log = await readFailoverLog(store);
  if (JSON.stringify(change(log)) === JSON.stringify(log)) return log;
  await store.update(FAILOVER_LOG_RECORD, (before) => {
    log = change(before ?? []).filter(
      ({ state }, index, all) =>
        state === "pending" || state === "open" || index >= all.length - MAX_CLOSED_ENTRIES,
    );
    return log;
  });
  return log;
}

/** Changes some fields of one entry. */
export async function updateFailoverEntry(
  store: ClusterStore,
  id: string,
  fields: Partial<FailoverEntry>,
): Promise<void> {
  await updateFailoverLog(store, (log) =>
    log.map((each) => (each.id === id ? { ...each, ...fields } : each)),
  );
}

/**
 * Records that Vedette sets a config epoch itself, so that the epoch is not taken for a failover.
 *
 * @param master null for an external master, whose earlier epochs are not this cluster's failovers
 */
export async function recordAssignedEpoch(
  store: ClusterStore,
  epoch: number,
  master: string | null,
  now: number,
): Promise<void> {
  await updateFailoverLog(store, (log) => {
    if (epoch <= getLastEpoch(log).epoch) return log;
    const earlier = master === null ? log : appendEpochs(log, { epoch: epoch - 1, master: null }, now);
    return [...earlier, createFailoverEntry(`epoch-${epoch}`, now, { epoch, to: master, state: "assigned" })];
  });
}
