import type { Address } from "../../cluster/snapshot.ts";
import type { ClusterOnDiskState, RedisOnDiskState } from "../../runtimes/interface/node-records.ts";
import type { InitialMaster } from "../../runtimes/interface/node-host.ts";
import {
  getSentinelMajority,
  findNodeByAddress,
  type NodeId,
  type RedisNode,
  type Topology,
} from "../../config/topology.ts";
import { formatNodeOrAddress } from "../../cluster/cluster-view.ts";

/** The reason why an operator must choose the master, with the record of every node as evidence. */
export interface InitialMasterRefusal {
  reason: string;
  evidence: string[];
}

/**
 * Chooses the master to write into newly generated configurations.
 *
 * A new cluster starts with the first node of the topology. For an existing cluster, the Sentinels' persisted
 * state decides. If too few Sentinels still have state, the nodes' records decide, but only if they are
 * unambiguous.
 * @param force the node that the user explicitly chose, or null
 */
export function chooseInitialMaster(
  topology: Topology,
  records: ClusterOnDiskState,
  force: NodeId | null,
): InitialMaster | InitialMasterRefusal {
  const epoch = findHighestEpoch(records);
  if (force !== null) return chooseForcedMaster(topology, records, force, epoch);
  const { unknownNodes = [] } = records;
  // An unknown node may hold the newest data or config epoch. Only a majority of the Sentinels rules that out.
  if (
    unknownNodes.length > 0 &&
    (findLastRecordedMaster(records)?.sentinelCount ?? 0) < getSentinelMajority(topology)
  )
    return {
      reason: `too few Sentinels have state, and the state of ${unknownNodes.join(", ")} is unknown`,
      evidence: describeRecords(topology, records),
    };
  if (isNewCluster(records))
    return { master: getNodeAddress(topology, topology.redis.nodes[0].id), epoch: 0, bootstrap: true };
  return chooseFromSentinelState(topology, records, epoch) ?? chooseFromNodeRecords(topology, records, epoch);
}

/**
 * Chooses the initial master when the user forces a node.
 *
 * If surviving Sentinels record a master, that master is kept, because new Sentinels that contradict them
 * would only prevent a majority. A failover to the forced node is requested afterward. The exception is a
 * master outside the topology: the nodes would resync from it and lose the data that the user wants to keep.
 */
function chooseForcedMaster(
  topology: Topology,
  records: ClusterOnDiskState,
  force: NodeId,
  epoch: number,
): InitialMaster {
  const recordedMaster = findLastRecordedMaster(records)?.master ?? null;
  if (
    recordedMaster !== null &&
    findNodeByAddress(topology, recordedMaster.host, recordedMaster.port) !== null
  )
    return { master: recordedMaster, epoch };
  return { master: getNodeAddress(topology, force), epoch: recordedMaster === null ? epoch : epoch + 1 };
}

/** Returns true if no initial master could be chosen. */
export function isInitialMasterRefusal(
  result: InitialMaster | InitialMasterRefusal,
): result is InitialMasterRefusal {
  return "reason" in result;
}

/** Returns true if no Sentinel or node has any persisted state or data. */
function isNewCluster(records: ClusterOnDiskState): boolean {
  return (
    !records.sentinels.some((each) => each.hasConfig) &&
    !records.redis.some((each) => each.hasConfig || each.hasData)
  );
}

/**
 * Returns the master in the Sentinels' files at their highest epoch, if a majority of the Sentinels still has
 * state or the nodes' records confirm it. Otherwise returns null.
 */
function chooseFromSentinelState(
  topology: Topology,
  records: ClusterOnDiskState,
  epoch: number,
): InitialMaster | null {
  const last = findLastRecordedMaster(records);
  if (last === null) return null;
  if (last.sentinelCount >= getSentinelMajority(topology)) return { master: last.master, epoch: last.epoch };
  if (last.epoch < epoch || records.redis.some((each) => each.epoch === null)) return null;
  const isConfirmedByNode = findRecordByAddress(topology, records, last.master)?.replicaOf === null;
  return isConfirmedByNode ? { master: last.master, epoch: last.epoch } : null;
}

/** Returns the master at the highest epoch in the surviving Sentinel files, and the number of those files. */
function findLastRecordedMaster(
  records: ClusterOnDiskState,
): (InitialMaster & { sentinelCount: number }) | null {
  const known = records.sentinels.filter((each) => each.hasConfig && each.master !== null);
  const highest = Math.max(-1, ...known.map((each) => each.epoch));
  const master = known.find((each) => each.epoch === highest)?.master;
  return master ? { master, epoch: highest, sentinelCount: known.length } : null;
}

/**
 * Chooses the master from the nodes' records. A majority of the nodes, including the chosen one, must agree.
 * Neither the supervisor's last state record nor a node with a later epoch may contradict them.
 */
function chooseFromNodeRecords(
  topology: Topology,
  records: ClusterOnDiskState,
  epoch: number,
): InitialMaster | InitialMasterRefusal {
  const votes = new Map<NodeId, number>();
  for (const record of records.redis) {
    const choice = getRecordedMaster(topology, record);
    if (choice !== null) votes.set(choice, (votes.get(choice) ?? 0) + 1);
  }
  const [best] = [...votes].sort((a, b) => b[1] - a[1]);
  const needed = Math.floor(topology.redis.nodes.length / 2) + 1;
  const refuse = (reason: string) => ({ reason, evidence: describeRecords(topology, records) });
  const damaged = records.redis.find((each) => each.epoch === null);
  if (damaged !== undefined) {
    return refuse(`the Sentinels have lost their state, and the start record of ${damaged.node} is corrupt`);
  }
  if (best === undefined || best[1] < needed) {
    return refuse("the Sentinels have lost their state, and the nodes' records do not agree on a master");
  }
  const [chosen] = best;
  const record = records.redis.find((each) => each.node === chosen);
  if (record?.replicaOf !== null)
    return refuse(`most nodes replicated from ${chosen}, but its own record shows that it was not a master`);
  if (!record.hasData && records.redis.some((each) => each.hasData)) {
    return refuse(
      `most nodes replicated from ${chosen}, but its data directory is empty while other nodes have data`,
    );
  }
  const chosenEpoch = record.epoch ?? 0;
  const newerRecord = records.redis.find(
    (each) => (each.epoch ?? 0) > chosenEpoch && getRecordedMaster(topology, each) !== chosen,
  );
  if (newerRecord !== undefined) {
    return refuse(
      `most nodes replicated from ${chosen}, but ${newerRecord.node} recorded a later failover and did not replicate from it`,
    );
  }
  const supervisorMaster = records.positions?.master ?? null;
  if (
    supervisorMaster !== null &&
    supervisorMaster !== chosen &&
    (records.positions?.epoch ?? 0) >= chosenEpoch
  ) {
    return refuse(
      `most nodes replicated from ${chosen}, but the supervisor last recorded ${supervisorMaster} as master`,
    );
  }
  return { master: getNodeAddress(topology, chosen), epoch };
}

function getRecordedMaster(topology: Topology, record: RedisOnDiskState): NodeId | null {
  if (!record.hasConfig) return null;
  if (record.replicaOf === null) return record.node;
  return findNodeByAddress(topology, record.replicaOf.host, record.replicaOf.port)?.id ?? null;
}

/**
 * Returns the highest config epoch in any record. Newly configured Sentinels must start at this epoch or
 * later, because a starting node does not trust Sentinels with an epoch below its own.
 */
export function findHighestEpoch(records: ClusterOnDiskState): number {
  return Math.max(
    0,
    records.positions?.epoch ?? 0,
    ...records.redis.map((each) => each.epoch ?? 0),
    ...records.sentinels.map((each) => each.epoch),
  );
}

function describeRecords(topology: Topology, records: ClusterOnDiskState): string[] {
  const isKnown = ({ node }: { node: NodeId }) => !records.unknownNodes?.includes(node);
  const sentinels = records.sentinels
    .filter(isKnown)
    .map((sentinel) =>
      sentinel.hasConfig && sentinel.master !== null
        ? `${sentinel.node}: recorded ${formatNodeOrAddress(topology, sentinel.master)} as master at config epoch ${sentinel.epoch}`
        : `${sentinel.node}: has no saved state`,
    );
  const nodes = records.redis.filter(isKnown).map((record) => {
    const role =
      record.replicaOf === null
        ? "was master"
        : `replicated from ${formatNodeOrAddress(topology, record.replicaOf)}`;
    const data = record.hasData ? "has data" : "has no data";
    const lastPosition = records.positions?.nodes[record.node];
    const position =
      lastPosition === undefined
        ? ""
        : `, last seen as ${lastPosition.role} at offset ${lastPosition.offset} with ${lastPosition.keys} keys`;
    return record.hasConfig
      ? `${record.node}: ${role} (config epoch ${record.epoch === null ? "unknown" : `${record.epoch} or later`}), ${data}${position}`
      : `${record.node}: has no record, ${data}${position}`;
  });
  return [...sentinels, ...nodes];
}

function findRecordByAddress(
  topology: Topology,
  records: ClusterOnDiskState,
  address: Address,
): RedisOnDiskState | undefined {
  const node = findNodeByAddress(topology, address.host, address.port);
  return records.redis.find((each) => each.node === node?.id);
}

function getNodeAddress(topology: Topology, id: NodeId): Address {
  const node: RedisNode = topology.redis.nodes.find((each) => each.id === id) ?? topology.redis.nodes[0];
  return { host: node.host, port: node.port };
}
