import { findNode, getMajority, type Topology } from "../../config/topology.ts";
import type { Snapshot } from "../snapshot.ts";

/**
 * Returns whether the supervisor in this process does the work that concerns the whole cluster, such as repairs
 * and the availability record. Always true without `hosts`, where both names are null.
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
 * Returns the host whose supervisor runs the scheduled backups and drills. They load a copy of the data, so a replica's
 * host is preferred to that of the master, which leads. Null without `hosts`, or without a lead.
 */
export function selectScheduledJobHost(topology: Topology, snapshot: Snapshot): string | null {
  const lead = selectLeadHost(topology, snapshot);
  if (lead === null) return null;
  const { unreachableHosts, outdatedHosts, supervisor } = snapshot;
  const canRunJobs = (name: string) =>
    !unreachableHosts?.has(name) &&
    !outdatedHosts?.has(name) &&
    supervisor.perHost?.some(({ hostName, running }) => hostName === name && running) === true;
  const dataHosts = topology.redis.nodes.flatMap(({ hostName }) => hostName ?? []);
  return dataHosts.find((name) => name !== lead && canRunJobs(name)) ?? lead;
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
