import { advise, vedette } from "../../base/remedy.ts";
import { formatList, type OperationRefusal } from "../../cluster/cluster-view.ts";
import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import type { Step } from "../../engine/steps.ts";
import { planMasterReassignment } from "./plan-adopt.ts";
import { checkNoReplicaDiverged, hasDiverged } from "../../cluster/failover/divergence.ts";
import { sumKeyCounts } from "../../data/catalog/backup-manifest.ts";

/** The node that replaces an adopted master that stopped before the switchover. */
export interface Takeover {
  node: NodeId;
  keys: number;
  /** The other nodes that may have writes that `node` lacks. Their files are kept before they resync. */
  preserved: NodeId[];
}

/**
 * Selects the node with the newest data to replace a stopped adopted master.
 *
 * A node with a priority above 0 has been in sync since it started. Offsets are comparable only within one replication
 * ID, which a restart from the AOF discards. If they cannot be compared, the node with the most keys is chosen.
 * The later write breaks a tie. A node that has diverged is never chosen.
 */
export function selectTakeover(topology: Topology, { nodes }: Snapshot): Takeover | OperationRefusal {
  const isPromotable = ({ node }: RedisStatus) =>
    topology.redis.nodes.some(({ id, priority }) => id === node && priority > 0);
  const running = nodes.filter((each) => each.state === "up" && !hasDiverged(each));
  // An interrupted commit or failover has already promoted such a node, and clients may have written to it.
  const masters = running.filter(({ role }) => role === "master");
  if (masters.length > 1)
    return {
      reason: `more than one node is master: ${formatList(masters.map(({ node }) => node))}`,
      next: advise`run ${vedette`restart NODE`} for each node whose data you do not want to keep, then retry`,
    };
  const synced = masters.length > 0 ? masters : running.filter(({ priority }) => (priority ?? 0) > 0);
  const missing = nodes.filter(({ state }) => state !== "up").map(({ node }) => node);
  const candidates =
    masters.length > 0
      ? masters
      : running
          .filter(isPromotable)
          .filter((each) => synced.length === 0 || synced.some(({ replId }) => replId === each.replId));
  const areComparable = new Set(candidates.map(({ replId }) => replId)).size === 1;
  const rank = (status: RedisStatus) =>
    areComparable ? (status.offset ?? 0) : sumKeyCounts(status.keys ?? {});
  const [best] = candidates.toSorted(
    (a, b) => rank(b) - rank(a) || (areComparable ? 0 : (b.lastWriteAt ?? 0) - (a.lastWriteAt ?? 0)),
  );
  const divergence = checkNoReplicaDiverged({ nodes });
  if (best === undefined && divergence !== null)
    return {
      reason: divergence.reason,
      next: advise`start the old server again and run ${vedette`adopt --rollback`}; if its data is lost, run ${vedette`down`}, then ${vedette`up --force-master NODE`} with the node whose data you want to keep, then retry`,
    };
  if (best === undefined || (synced.length === 0 && missing.length > 0))
    return {
      reason: `no running node is known to be in sync, and ${formatList(missing)} may have newer data`,
      next: advise`run ${vedette`start NODE`} for each of them, then retry; if one cannot start, run ${vedette`down`}, then ${vedette`up --force-master NODE`} with the node whose data you want to keep, then retry`,
    };
  const isContainedInBest = ({ replId, offset }: RedisStatus) =>
    replId !== null && replId === best.replId && (offset ?? Infinity) <= (best.offset ?? -1);
  const preserved = nodes.filter((each) => each !== best && !isContainedInBest(each)).map(({ node }) => node);
  return { node: best.node, keys: sumKeyCounts(best.keys ?? {}), preserved };
}

/**
 * Plans a takeover. Restarting the Sentinels also removes their entries for the old Sentinels, which would otherwise
 * keep them from reaching a majority. A node that is not running learns of the new master when it starts.
 *
 * @param stamp the current time (Unix ms), which names the set-aside data
 */
export function planTakeover(
  topology: Topology,
  { nodes }: Snapshot,
  { node, preserved }: Takeover,
  { epoch, stamp }: { epoch: number; stamp: number },
): Step[] {
  const isUp = (id: NodeId) => nodes.some((each) => each.node === id && each.state === "up");
  return [
    ...preserved.map((id): Step => ({ do: "link-aside", node: id, stamp })),
    ...planMasterReassignment(topology, node, epoch).filter(
      (step) => step.do !== "set-replicaof" || isUp(step.node),
    ),
  ];
}
