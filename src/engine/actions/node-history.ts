import { text } from "node:stream/consumers";
import { pollUntil } from "../../base/clock.ts";
import { findNodeByAddress, type NodeId } from "../../config/topology.ts";
import { queryInfo } from "../../redis/connection.ts";
import { getPersistenceInfo, getReplicationInfo } from "../../redis/info.ts";
import { getTaskHardLinkDir, type NodeDataFileManager } from "../../runtimes/interface/node-data.ts";
import { withNodeConnection, type Context } from "../context.ts";

/** A larger history is ignored. Each start shortens it to 200 lines. */
export const MAX_HISTORY_BYTES = 1024 ** 2;
/** A node records a new replication ID within 3 s. */
const RECORD_TIMEOUT_MS = 4_000;

/**
 * Reads the replication IDs that a node has recorded (`record_history` in assets/lib/kept-files.sh).
 * @throws if the file cannot be read
 */
export async function readNodeHistory(
  data: Pick<NodeDataFileManager, "read">,
  node: NodeId,
): Promise<string> {
  return text(await data.read(node, `${getTaskHardLinkDir("unclean-stop")}/history`, 0, MAX_HISTORY_BYTES));
}

/**
 * Waits up to 4 s until a master and its replicas have recorded its replication ID. Without those records, the files that
 * the replicas keep at their next start are never deleted. Warns about a missing record. Does nothing for a replica, or
 * while the node loads its data.
 *
 * @throws if the node cannot be queried
 */
export async function waitForRecordedHistory(ctx: Context, id: NodeId): Promise<void> {
  const info = await withNodeConnection(ctx, id, (redis) => queryInfo(redis));
  const { role, replId, replicas } = getReplicationInfo(info);
  if (role !== "master" || replId === null || getPersistenceInfo(info).loading === true) return;
  const replicaIds = replicas
    .filter(({ state }) => state === "online")
    .flatMap(({ host, port }) => findNodeByAddress(ctx.topology, host, port)?.id ?? []);
  const options = { timeoutMs: RECORD_TIMEOUT_MS, stretches: true, intervalMs: 100, clock: ctx.clock };
  const waitForNode = async (node: NodeId) => {
    const isRecorded = async () => (await readNodeHistory(ctx.runtime.data, node)).includes(replId);
    if (await pollUntil(isRecorded, options).catch(() => null)) return;
    ctx.report(
      `could not confirm that ${node} has recorded its replication ID; a copy of its files may remain after the next start`,
      { level: "warn", node },
    );
  };
  await Promise.all([id, ...replicaIds].map(waitForNode));
}
