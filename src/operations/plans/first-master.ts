import type { Address } from "../../cluster/snapshot.ts";
import type { NodeRecords, RedisRecord } from "../../runtimes/records.ts";
import type { InitialMaster } from "../../runtimes/node-host.ts";
import {
  getSentinelMajority,
  findNodeByAddress,
  type NodeId,
  type RedisNode,
  type Topology,
} from "../../topology/model.ts";
import { formatNodeOrAddress } from "../../cluster/view.ts";

/** Why no master can be chosen without a person, with every node's record as evidence. */
export interface InitialMasterRefusal {
  reason: string;
  evidence: string[];
}

/**
 * The master that configurations made now must name.
 *
 * A new cluster starts from the topology's first node. In a cluster that has lived, the Sentinels' own records
 * decide; if too few of them are left, the nodes' records do, and only if they leave one answer. `force` is the
 * user's explicit choice.
 */
export function chooseInitialMaster(
  topology: Topology,
  records: NodeRecords,
  force: NodeId | null,
): InitialMaster | InitialMasterRefusal {
  const epoch = findHighestEpoch(records);
  if (force !== null) return chooseForcedMaster(topology, records, force, epoch);
  if (isNewCluster(records))
    return { master: getNodeAddress(topology, topology.redis.nodes[0].id), epoch: 0, newborn: true };
  return chooseFromSentinelState(topology, records, epoch) ?? chooseFromNodeRecords(topology, records, epoch);
}

/**
 * Sentinels that are left keep their say: new ones that contradict them would only leave no majority. They are asked to fail
 * over to the chosen node then. Only a master that is none of ours has no say: our nodes would copy it, and lose the very data
 * that is to be kept.
 */
function chooseForcedMaster(
  topology: Topology,
  records: NodeRecords,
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

export function isInitialMasterRefusal(
  result: InitialMaster | InitialMasterRefusal,
): result is InitialMasterRefusal {
  return "reason" in result;
}

/** Nothing was ever prepared and no data is there. */
function isNewCluster(records: NodeRecords): boolean {
  return (
    !records.sentinels.some((each) => each.known) && !records.redis.some((each) => each.known || each.hasData)
  );
}

/** The master that the Sentinels' files name at their highest epoch, if enough of them are left or the nodes confirm it. */
function chooseFromSentinelState(
  topology: Topology,
  records: NodeRecords,
  epoch: number,
): InitialMaster | null {
  const last = findLastRecordedMaster(records);
  if (last === null) return null;
  if (last.sentinelCount >= getSentinelMajority(topology)) return { master: last.master, epoch: last.epoch };
  if (last.epoch < epoch || records.redis.some((each) => each.epoch === null)) return null;
  const isConfirmedByNode = findRecordByAddress(topology, records, last.master)?.follows === null;
  return isConfirmedByNode ? { master: last.master, epoch: last.epoch } : null;
}

/** The master at the highest epoch in the files of the Sentinels that are left, and how many those are. */
function findLastRecordedMaster(records: NodeRecords): (InitialMaster & { sentinelCount: number }) | null {
  const known = records.sentinels.filter((each) => each.known && each.master !== null);
  const highest = Math.max(-1, ...known.map((each) => each.epoch));
  const master = known.find((each) => each.epoch === highest)?.master;
  return master ? { master, epoch: highest, sentinelCount: known.length } : null;
}

/**
 * A majority of the nodes must agree, the chosen one included, and neither the steward's last note nor a node
 * that has lived through a later epoch may speak against it.
 */
function chooseFromNodeRecords(
  topology: Topology,
  records: NodeRecords,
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
    return refuse(`the Sentinels have lost their state, and the start record of ${damaged.node} is damaged`);
  }
  if (best === undefined || best[1] < needed) {
    return refuse("the Sentinels have lost their state, and the nodes' records do not agree on a master");
  }
  const [chosen] = best;
  const record = records.redis.find((each) => each.node === chosen);
  if (record?.follows !== null)
    return refuse(`most nodes followed ${chosen}, but by its own record it is no master`);
  if (!record.hasData && records.redis.some((each) => each.hasData)) {
    return refuse(`most nodes followed ${chosen}, but its data directory is empty while others hold data`);
  }
  const chosenEpoch = record.epoch ?? 0;
  const newerRecord = records.redis.find(
    (each) => (each.epoch ?? 0) > chosenEpoch && getRecordedMaster(topology, each) !== chosen,
  );
  if (newerRecord !== undefined) {
    return refuse(
      `most nodes followed ${chosen}, but ${newerRecord.node} has lived through a later failover and did not`,
    );
  }
  const supervisorMaster = records.positions?.master ?? null;
  if (
    supervisorMaster !== null &&
    supervisorMaster !== chosen &&
    (records.positions?.epoch ?? 0) >= chosenEpoch
  ) {
    return refuse(
      `most nodes followed ${chosen}, but the steward's last note says that ${supervisorMaster} was master`,
    );
  }
  return { master: getNodeAddress(topology, chosen), epoch };
}

function getRecordedMaster(topology: Topology, record: RedisRecord): NodeId | null {
  if (!record.known) return null;
  if (record.follows === null) return record.node;
  return findNodeByAddress(topology, record.follows.host, record.follows.port)?.id ?? null;
}

/** No record may be ahead of the Sentinels that are seeded now: safe start refuses Sentinels that know less. */
export function findHighestEpoch(records: NodeRecords): number {
  return Math.max(
    0,
    records.positions?.epoch ?? 0,
    ...records.redis.map((each) => each.epoch ?? 0),
    ...records.sentinels.map((each) => each.epoch),
  );
}

function describeRecords(topology: Topology, records: NodeRecords): string[] {
  const sentinels = records.sentinels.map((sentinel) =>
    sentinel.known && sentinel.master !== null
      ? `${sentinel.node}: names ${formatNodeOrAddress(topology, sentinel.master)} at config epoch ${sentinel.epoch}`
      : `${sentinel.node}: has no state`,
  );
  const nodes = records.redis.map((record) => {
    const role =
      record.follows === null ? "was master" : `followed ${formatNodeOrAddress(topology, record.follows)}`;
    const data = record.hasData ? "has data" : "has no data";
    const lastPosition = records.positions?.nodes[record.node];
    const position =
      lastPosition === undefined
        ? ""
        : `, last seen as ${lastPosition.role} at offset ${lastPosition.offset} with ${lastPosition.keys} keys`;
    return record.known
      ? `${record.node}: ${role} (config epoch ${record.epoch === null ? "unknown" : `${record.epoch} or later`}), ${data}${position}`
      : `${record.node}: has no record, ${data}${position}`;
  });
  return [...sentinels, ...nodes];
}

function findRecordByAddress(
  topology: Topology,
  records: NodeRecords,
  address: Address,
): RedisRecord | undefined {
  const node = findNodeByAddress(topology, address.host, address.port);
  return records.redis.find((each) => each.node === node?.id);
}

function getNodeAddress(topology: Topology, id: NodeId): Address {
  const node: RedisNode = topology.redis.nodes.find((each) => each.id === id) ?? topology.redis.nodes[0];
  return { host: node.host, port: node.port };
}
