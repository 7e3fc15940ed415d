import { checkNotDiverged } from "../../../cluster/failover/divergence.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { isConnectedReplica } from "../../../cluster/cluster-view.ts";
import type { ReplicationDelays } from "../../../state/state-records.ts";
import { chooseBackupSourceNode, listBackupSourceNodes } from "../../catalog/backup-source.ts";
import { CHAIN_SCHEMA_VERSION, type ArchiveChain } from "../format/archive-chain.ts";
import { getCurrentDelayMs } from "./delay-decision.ts";

/** How long the archived node may be behind the master before another node takes over, in ms. */
export const MAX_SOURCE_DELAY_MS = 15_000;

/** What a run does with the active chain. A reason completes "starting a new archive chain because". */
export type PassPlan =
  /** Store the node's new writes, and then change to another node if there is a reason. */
  | { action: "extend"; switchReason: string | null }
  /** Start a chain on another node. The old one stays open until its node has provided the time in between. */
  | { action: "switch"; reason: string }
  | { action: "close"; reason: string };

/** Decides how a run continues the active chain, before it reads the node's files. */
export function decidePass(
  { node: id, schema }: Pick<ArchiveChain, "node" | "schema">,
  snapshot: Snapshot,
  delays: ReplicationDelays | null,
): PassPlan {
  const node = snapshot.nodes.find((each) => each.node === id);
  if (node === undefined) return { action: "close", reason: `${id} is no longer part of the cluster` };
  // The new part of a diverged replica's AOF is not archived.
  const divergence = checkNotDiverged(node);
  if (divergence !== null) return { action: "close", reason: divergence.reason };
  if (node.state !== "up") return { action: "switch", reason: `${id} is not responding` };
  // The version that wrote the chain can then still restore it.
  if (schema < CHAIN_SCHEMA_VERSION)
    return { action: "close", reason: "the previous chain has an older format" };
  return {
    action: "extend",
    switchReason: findReasonToSwitchArchiveNode(snapshot, id) ?? findLagReason(snapshot, id, delays),
  };
}

/** Returns the reason to archive from a node other than `id`, which responds, or null if that node is still suitable. */
function findReasonToSwitchArchiveNode(snapshot: Snapshot, id: string): string | null {
  const { nodes, master } = snapshot;
  // Without another usable replica, every run would start a new chain on the master.
  if (listBackupSourceNodes(snapshot).every((node) => node === id || node === master?.node)) return null;
  if (master?.node === id) return `${id} is now the master`;
  const isConnected = nodes.some((each) => each.node === id && isConnectedReplica(each));
  return isConnected ? null : `${id} is disconnected from its master`;
}

/** Returns a reason to switch if the node stays behind the master, and the node that would take over does not. */
function findLagReason(snapshot: Snapshot, id: string, delays: ReplicationDelays | null): string | null {
  const getDelayMs = (node: string): number => getCurrentDelayMs(delays, node, snapshot.observedAt);
  const next = chooseBackupSourceNode(snapshot)?.node ?? id;
  return getDelayMs(id) > MAX_SOURCE_DELAY_MS && getDelayMs(next) === 0 ? `${id} is behind its master` : null;
}
