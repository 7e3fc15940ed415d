import { createRefusalError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { isBeingFailedOver } from "../../cluster/cluster-view.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { canLoadRdb, formatRelease, type Release } from "../../cluster/versions/version-compatibility.ts";
import type { NodeId } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { assertOperationAllowed, requireMajorityMasterNode } from "../../engine/preconditions.ts";
import type { CopyStop } from "./pace-copy.ts";

/** Returns the master, or throws if the cluster cannot accept keys now. */
export function requireKeyRestoreMaster(ctx: Context, snapshot: Snapshot, action: string): NodeId {
  assertOperationAllowed(ctx, snapshot, { operation: "restoreKeys" }, action);
  return requireMajorityMasterNode(ctx, snapshot, action).id;
}

/**
 * Throws if a node cannot load the payloads of the scratch server, as during an upgrade. `RESTORE` is replicated
 * unchanged, so an older replica would reject it, and silently lack the keys.
 */
export function assertNodesLoadPayloads(
  { nodes }: Pick<Snapshot, "nodes">,
  writer: Release,
  action: string,
): void {
  const older = nodes.find((node) => node.version !== null && canLoadRdb(node, writer) === false);
  if (older === undefined) return;
  throw createRefusalError(
    `${action}: ${older.node} runs ${formatRelease(older)}, which cannot load values from the installed ${formatRelease(writer)}; nothing was changed`,
    advise`run ${vedette`upgrade`} so that every node runs the installed version, then retry`,
  );
}

/** A replaced master accepts writes until it is demoted, so only the Sentinels can tell that the copied keys will stay. */
export async function detectFailover(ctx: Context, master: NodeId): Promise<CopyStop | null> {
  const after = await observeCluster(ctx).catch(() => null);
  const isSameMaster = after?.master?.node === master;
  const isUp = after?.nodes.some(({ node, role }) => node === master && role === "master") === true;
  if (isSameMaster && isUp && !isBeingFailedOver(after, master)) return null;
  return {
    cause: "failover",
    message: `${master} is no longer confirmed as the master, so the last keys that it accepted may be lost`,
  };
}
