import { describeError } from "../../base/errors.ts";
import {
  findLaterPositions,
  isOrdinaryLoss,
  type LaterPosition,
} from "../../cluster/failover/reverted-master-decision.ts";
import type { NodeProcess, Snapshot } from "../../cluster/snapshot.ts";
import { findNodeByAddress, type NodeId } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { readNodePositions } from "../../engine/node-positions.ts";
import type { ClusterOnDiskState, RedisOnDiskState } from "../../runtimes/interface/node-records.ts";
import { STOPPED_FILES_RECORD, type FilePosition } from "../../state/stop-record.ts";
import { chooseInitialMaster, isInitialMasterRefusal } from "./initial-master.ts";
import {
  checkLaterPositions,
  checkMasterFiles,
  hasReplacedFiles,
  listReplicaWarnings,
  type FileComparison,
} from "./stopped-files-decision.ts";

interface NodeStates {
  records: ClusterOnDiskState;
  processes: readonly NodeProcess[];
}

/**
 * Records the files of the nodes that `down` has just stopped. The caller must hold the lease. Only reports a failure,
 * because the cluster is stopped either way.
 *
 * @param before the cluster before the stop
 */
export async function recordStoppedFiles(ctx: Context, before: Snapshot): Promise<void> {
  const { runtime, clock } = ctx;
  const stopped = before.nodes.filter(
    ({ node, state }) => state === "up" && !before.excludedNodes?.has(node),
  );
  if (stopped.length === 0) return;
  try {
    const { redis } = await runtime.nodeRecords.read();
    const entries = stopped.map(async ({ node, role, link }) => {
      const record = redis.find((each) => each.node === node);
      const position = record === undefined ? null : await readFilePosition(ctx, record);
      if (position === null) return [];
      const wasInSync = role === "master" ? node === before.master?.node : link === "up";
      return [[node, { at: clock.now(), dataId: record?.dataId ?? null, position, wasInSync }] as const];
    });
    const added = Object.fromEntries((await Promise.all(entries)).flat());
    // A node that has not run since an earlier `down` keeps its entry.
    await runtime.store.update(STOPPED_FILES_RECORD, (earlier) => ({ ...earlier, ...added }));
  } catch (error) {
    ctx.report(`could not record the files of the stopped nodes: ${describeError(error)}`, { level: "warn" });
  }
}

/**
 * Refuses to start the master with other files than `down` has recorded, or with older ones than another node proves. Warns of
 * replicas with other files.
 *
 * @param starting the nodes that are about to start
 * @throws {VedetteError} with the choice between the last writes and the present files; the cluster is unchanged
 */
export async function assertFilesMatchLastStop(
  ctx: Context,
  states: NodeStates,
  starting: readonly NodeId[],
): Promise<void> {
  const master = findRecordedMaster(ctx, states);
  if (master === null) return;
  const comparisons = await compareStoppedFiles(ctx, states);
  if (starting.includes(master)) {
    const action = `starting cluster ${ctx.topology.name}`;
    const refusal =
      checkMasterFiles(action, master, comparisons) ??
      checkLaterPositions(action, master, await findProofOfRevert(ctx, states, master));
    if (refusal !== null) throw refusal;
  }
  const relevant = comparisons.filter(({ node }) => node === master || starting.includes(node));
  for (const warning of listReplicaWarnings(master, relevant)) ctx.report(`warning: ${warning}`);
}

/** Returns the master if it is stopped and its files were replaced, and otherwise null. */
export async function findMasterWithReplacedFiles(ctx: Context, states: NodeStates): Promise<NodeId | null> {
  const master = findRecordedMaster(ctx, states);
  if (master === null) return null;
  const comparisons = await compareStoppedFiles(ctx, states);
  if (comparisons.some((each) => each.node === master && hasReplacedFiles(each))) return master;
  return (await findProofOfRevert(ctx, states, master)).length > 0 ? master : null;
}

/** Returns the nodes that are ahead of a stopped master's files, unless a crash or a power cut explains that. */
async function findProofOfRevert(
  ctx: Context,
  { records, processes }: NodeStates,
  master: NodeId,
): Promise<LaterPosition[]> {
  const record = records.redis.find(({ node }) => node === master);
  const isStopped = processes.some(({ node, state }) => node === master && state === "stopped");
  if (record?.positions?.current == null || !isStopped) return [];
  const nodes = await Promise.all(records.redis.map((each) => readNodePositions(ctx, each)));
  const own = nodes.find(({ node }) => node === master)?.positions[0];
  if (own === undefined) return [];
  const later = findLaterPositions(
    own,
    nodes.filter(({ node }) => node !== master),
  );
  return later.every((each) => isOrdinaryLoss(own, each, record.isSameBoot === true)) ? [] : later;
}

function findRecordedMaster({ topology }: Context, { records }: NodeStates): NodeId | null {
  const chosen = chooseInitialMaster(topology, records, null);
  if (isInitialMasterRefusal(chosen)) return null;
  return findNodeByAddress(topology, chosen.master.host, chosen.master.port)?.id ?? null;
}

async function compareStoppedFiles(
  ctx: Context,
  { records, processes }: NodeStates,
): Promise<FileComparison[]> {
  const stops = (await ctx.runtime.store.read(STOPPED_FILES_RECORD)) ?? {};
  const comparisons = records.redis.map(async (record): Promise<FileComparison[]> => {
    const { node, dataId } = record;
    const recorded = stops[node];
    const isStopped = processes.some((each) => each.node === node && each.state === "stopped");
    if (recorded === undefined || !isStopped || records.unknownNodes?.includes(node)) return [];
    return [{ node, recorded, dataId, position: await readFilePosition(ctx, record) }];
  });
  return (await Promise.all(comparisons)).flat();
}

async function readFilePosition(
  { runtime }: Context,
  { node, lastFile }: RedisOnDiskState,
): Promise<FilePosition | null> {
  if (lastFile?.format !== "aof") return lastFile ?? null;
  const bytes = (await runtime.data.listFileSizes(node, null))[lastFile.path];
  return bytes === undefined ? null : { format: "aof", sequence: lastFile.sequence, bytes };
}
