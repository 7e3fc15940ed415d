import { findNode, getMajority, type Topology } from "../config/topology.ts";
import type { Snapshot } from "./snapshot.ts";

/**
 * Returns whether the supervisor in this process does the work that concerns the whole cluster, such as repairs,
 * the availability record and scheduled jobs. Always true without `hosts`, where both names are null.
 */
export function isLeadSupervisor(topology: Topology, snapshot: Snapshot): boolean {
  return selectLeadHost(topology, snapshot) === topology.localHost;
}

/**
 * Returns the host whose supervisor leads, or null if the observer cannot reach a majority of the hosts.
 *
 * The lead follows the master, so it needs no election of its own. The first reachable host that is not outdated stands
 * in while there is no master, or the master's host is lost or outdated. An unreachable host counts as lost only once the Sentinels agree
 * (`o_down`): in a partial partition, its supervisor still leads.
 */
export function selectLeadHost(topology: Topology, snapshot: Snapshot): string | null {
  const { master, sentinels, unreachableHosts, outdatedHosts } = snapshot;
  const reachable = topology.hosts.map(({ name }) => name).filter((name) => !unreachableHosts?.has(name));
  if (reachable.length < getMajority(topology.hosts.length)) return null;
  const masterHost = findNode(topology, master?.node ?? "")?.hostName;
  const isMasterDown = sentinels.some(({ flags }) => flags.includes("o_down"));
  const candidates =
    masterHost === undefined || (isMasterDown && !reachable.includes(masterHost))
      ? reachable
      : [masterHost, ...reachable];
  return candidates.find((name) => !outdatedHosts?.has(name)) ?? null;
}

/**
 * Returns whether the supervisor in this process ends an expired failover pause. The lead does. The others stand in if
 * they do not see it running, because the Sentinels cannot declare its host lost during a pause.
 */
export function shouldEndExpiredPause(topology: Topology, snapshot: Snapshot): boolean {
  const lead = selectLeadHost(topology, snapshot);
  if (lead === topology.localHost) return true;
  if (lead === null || snapshot.outdatedHosts?.has(topology.localHost ?? "")) return false;
  return !snapshot.supervisor.perHost?.some(({ hostName, running }) => hostName === lead && running);
}
