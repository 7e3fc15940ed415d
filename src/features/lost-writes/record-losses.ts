import { isConnectedReplica } from "../../cluster/cluster-view.ts";
import { countKeys } from "../../cluster/failover/data-choice.ts";
import { listOpenIncidents } from "../../cluster/incident.ts";
import { assessSafetyCopy, type AssessedSafetyCopy } from "../../cluster/recovery/safety-copy.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { Context } from "../../engine/context.ts";
import { listSafetyCopies } from "../../data/copies/stored-copies.ts";
import type { ClusterStore } from "../../state/cluster-store.ts";
import { appendFailover, type FailoverEntry } from "../../state/failover-entries.ts";
import { readFailoverLog, updateFailoverLog } from "../../state/failover-log.ts";
import { INCIDENTS_RECORD, recordIncident, withdrawIncident } from "../../state/incident-record.ts";
import { readLostWrites } from "../../state/lost-writes-store.ts";
import { getSentinelMajorityMaster } from "../failover/stale-master-decision.ts";
import { SWITCHOVER_RECORD } from "../../state/switchover-record.ts";
import { addResyncEvidence } from "./failover-evidence.ts";
import { decideLoss } from "./loss-decision.ts";
import { collectRestartMarkers } from "./restart-markers.ts";

/**
 * Records an incident for each verdict of `decideLoss`, and acknowledges those that later evidence has disproved.
 *
 * @param by the actor to record in the history
 * @returns the safety copies, and the errors of listing them. For a node that cannot be read, these are the recorded copies.
 */
export async function recordLosses(
  ctx: Context,
  snapshot: Snapshot,
  by: string,
): Promise<{ copies: AssessedSafetyCopy[]; errors: unknown[] }> {
  const { store, data } = ctx.runtime;
  const errors: unknown[] = [];
  const listings = snapshot.nodes.map(async ({ node, state }) => {
    const found =
      state === "up"
        ? await listSafetyCopies(data, node).catch((error: unknown) => void errors.push(error))
        : null;
    return found ?? (snapshot.safetyCopies ?? []).filter((each) => each.node === node);
  });
  const stored = (await Promise.all(listings)).flat();
  const assessCopies = async () => {
    const [log, incidents] = [await readFailoverLog(store), (await store.read(INCIDENTS_RECORD)) ?? []];
    return stored.map((copy) => assessSafetyCopy(copy, log, incidents, ctx.topology.lostWrites.keepMs));
  };
  const failovers = await completeFailoverLog(ctx, snapshot);
  if (failovers !== null) await recordVerdicts(ctx, snapshot, failovers, await assessCopies(), by);
  return { copies: await assessCopies(), errors };
}

async function recordVerdicts(
  { runtime: { store }, topology }: Context,
  { nodes, master, epoch: currentEpoch, observedAt: now }: Snapshot,
  failovers: FailoverEntry[],
  copies: AssessedSafetyCopy[],
  by: string,
): Promise<void> {
  const status = nodes.find(({ node }) => node === master?.node);
  const evidence = {
    failovers,
    // Any copy that an incident names stays that long.
    copies: copies.map((copy) => ({
      ...copy,
      expiresAt: Math.max(copy.expiresAt, copy.createdAt + topology.lostWrites.keepMs),
    })),
    savedWrites: await readLostWrites(store),
    absentNodes: nodes
      .filter(({ state }) => state === "down" || state === "unreachable")
      .map(({ node }) => node),
    keyCount: status === undefined ? null : countKeys(status),
    now,
  };
  const open = listOpenIncidents({ incidents: await store.read(INCIDENTS_RECORD) });
  for (const entry of failovers) {
    const { id, epoch, answer, reason } = entry;
    const incident = decideLoss(entry, evidence);
    const kind = incident?.kind === "lost-writes" ? "lost-writes" : "lost-writes-unknown";
    if (incident !== null) await recordIncident(store, incident, { kind, epoch: epoch ?? currentEpoch, by });
    if (answer === "none" && open.some((each) => each.id === id))
      await withdrawIncident(store, id, { by, at: now, reason });
  }
}

/**
 * Adds what a snapshot and the nodes' markers show to the failover log, and returns the log. Returns null while it may lack
 * a failover or its outcome: without a master that the Sentinels report, and during a switchover.
 */
export async function completeFailoverLog(ctx: Context, snapshot: Snapshot): Promise<FailoverEntry[] | null> {
  const { store } = ctx.runtime;
  const decision = getSentinelMajorityMaster(ctx.topology, snapshot.sentinels);
  if (decision === null || (await isSwitchoverRunning(store, snapshot))) return null;
  const isEveryNodeUp = snapshot.nodes.every(({ state }) => state === "up");
  for (const status of snapshot.nodes)
    if (hasRejoined(snapshot, status.node)) await collectRestartMarkers(ctx, status, isEveryNodeUp);
  return updateFailoverLog(store, (log) =>
    addResyncEvidence(appendFailover(log, decision, ctx.clock.now()), snapshot),
  );
}

/** Returns true while a switchover has not recorded its result. */
export async function isSwitchoverRunning(store: ClusterStore, { operation }: Snapshot): Promise<boolean> {
  return operation !== null && (await store.read(SWITCHOVER_RECORD))?.state === "running";
}

/** Returns true if a node follows the current master or is that master. */
export function hasRejoined({ nodes, master }: Snapshot, id: string): boolean {
  const status = nodes.find(({ node }) => node === id);
  return (
    status?.state === "up" &&
    (isConnectedReplica(status) || (status.role === "master" && id === master?.node))
  );
}
