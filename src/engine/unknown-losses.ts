import type { UnknownLossStatus } from "../cluster/maintenance-status.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import type { ClusterStore } from "../state/cluster-store.ts";
import { appendEpochs, type FailoverEntry } from "../state/failover-entries.ts";
import { isConnectedReplica } from "../cluster/cluster-view.ts";

/** Returns true if a node follows the current master or is that master. */
export function hasRejoined({ nodes, master }: Snapshot, id: string): boolean {
  const status = nodes.find(({ node }) => node === id);
  return (
    status?.state === "up" &&
    (isConnectedReplica(status) || (status.role === "master" && id === master?.node))
  );
}

/**
 * Lists the failovers for which it is unknown whether they lost writes, oldest first. Includes an unchecked failover
 * if no supervisor observed it or is running to check it, unless a switchover verified it.
 */
export async function listUnknownLosses(
  store: Pick<ClusterStore, "readHistory">,
  log: readonly FailoverEntry[],
  snapshot: Snapshot,
): Promise<UnknownLossStatus[]> {
  const { epoch, master, nodes, operation, supervisor, observedAt } = snapshot;
  // An operation may stop the supervisor briefly, and records its own epochs.
  const isUnattended = !supervisor.running && operation === null;
  const entries =
    isUnattended && epoch !== null && master?.node != null
      ? appendEpochs(log, { epoch, master: master.node }, observedAt)
      : log;
  const unchecked = entries.filter(
    ({ state, isUnobserved, from }) =>
      state === "pending" &&
      (isUnattended || isUnobserved === true) &&
      nodes.every(({ node }) => node !== from || hasRejoined(snapshot, node)),
  );
  const history = unchecked.length === 0 ? [] : await store.readHistory();
  return entries.flatMap((entry): UnknownLossStatus[] => {
    if (entry.answer === "unknown" && entry.state === "open") return [entry];
    if (!unchecked.includes(entry) || history.some((each) => each.lossless && each.epoch === entry.epoch))
      return [];
    const reason = isUnattended ? "no supervisor is running to check it" : "no supervisor observed it";
    return [{ ...entry, id: null, reason }];
  });
}
