import type { NodeId } from "../../config/topology.ts";
import { isAtMaxClients } from "../advice/failure-cause.ts";
import {
  CLIENT_WARNING_FRACTION,
  getCurrentActivity,
  isActivityCurrent,
  type ClientGroup,
} from "./node-activity-report.ts";
import type { RedisStatus, SentinelStatus, Snapshot } from "../snapshot.ts";

type ServerStatus = RedisStatus | SentinelStatus;

/** Another client group is named if it has at least this fraction of the largest group's connections. */
const MIN_RELATIVE_GROUP_SIZE = 0.5;
const MAX_NAMED_GROUPS = 3;
/** A client with less than this fraction of the connections is a bystander, even if no other group is larger. */
const MIN_CLIENT_SHARE = 0.1;

/** Returns true if a server that replied uses most of its connection slots, or all. */
export function isNearMaxClients({ clients, maxClients }: ServerStatus): boolean {
  return clients !== null && maxClients !== null && clients > maxClients * CLIENT_WARNING_FRACTION;
}

/** Returns true if a server is running and rejects new connections. The supervisor sees that on a connection that it keeps. */
export function hasNoFreeSlot(server: ServerStatus): boolean {
  const { pid, clients, maxClients } = server;
  if (isAtMaxClients(server)) return pid !== null;
  return clients !== null && maxClients !== null && clients >= maxClients;
}

/** Lists the Sentinels that rejected Vedette's connection at `maxclients`. They can still vote on their open connections. */
export function listRejectingSentinels({ sentinels }: Pick<Snapshot, "sentinels">): SentinelStatus[] {
  return sentinels.filter((each) => !each.up && hasNoFreeSlot(each));
}

/** Returns true if too few Sentinels replied, but enough would with those that are at `maxclients`. */
export function isQuorumUnknown(snapshot: Pick<Snapshot, "sentinels" | "quorum">): boolean {
  const { needed, reachable } = snapshot.quorum;
  return reachable < needed && reachable + listRejectingSentinels(snapshot).length >= needed;
}

/**
 * Returns the groups that held the most connections when the supervisor last saw the node close to its limit. Returns none if
 * the connections are spread over many names or hosts.
 */
export function listLargestGroups(snapshot: Snapshot, id: NodeId): ClientGroup[] {
  const activity = getCurrentActivity(snapshot, id);
  const crowded = snapshot.crowdedNodes?.find(
    ({ node, time }) => node === id && isActivityCurrent(time, snapshot.observedAt),
  );
  const record = activity?.conditions.includes("clients") ? activity.report : crowded;
  const groups = record?.clientGroups ?? [];
  const [largest] = groups;
  if (record === undefined || largest === undefined) return [];
  const countOnAllHosts = groups
    .filter(({ name, user }) => name === largest.name && user === largest.user)
    .reduce((sum, { count }) => sum + count, 0);
  if (countOnAllHosts < MIN_CLIENT_SHARE * record.clients) return [];
  const minCount = largest.count * MIN_RELATIVE_GROUP_SIZE;
  return groups.filter(({ count }) => count >= minCount).slice(0, MAX_NAMED_GROUPS);
}
