import { getMajority } from "../../config/topology.ts";
import { compareRevisions, type ClusterStateSummary, type HostStateSummary } from "./cluster-state.ts";

/** Where an operation gets the cluster state, or why it must not run. */
export type StateSourceDecision =
  | { do: "copy"; hostName: string }
  | { do: "create" }
  | { do: "refuse"; cause: "foreign-state" | "no-state"; hostNames: string[] };

/**
 * Selects the host with the newest cluster state.
 *
 * Every acknowledged write has reached more than half of the hosts. An operation that excludes hosts therefore sees
 * it if more than half of them remain with their state. With all hosts, it sees the newest state that still exists.
 *
 * @param locked the hosts that the operation has locked
 * @param hostCount the number of hosts, including the excluded ones
 */
export function decideStateSource(
  locked: readonly HostStateSummary[],
  hostCount: number,
): StateSourceDecision {
  const ids = locked.flatMap(({ summary }) => summary?.id ?? []);
  const countHosts = (id: string) => ids.filter((each) => each === id).length;
  const listHosts = (matches: (summary: ClusterStateSummary | null) => boolean) =>
    locked.filter(({ summary }) => matches(summary)).map(({ hostName }) => hostName);
  if (new Set(ids).size > 1) {
    // Without a clear majority, only the operator knows which state is right, so name every host.
    const isOwn = (id: string) => countHosts(id) >= getMajority(ids.length);
    const hostNames = listHosts((summary) => summary !== null && !isOwn(summary.id));
    return { do: "refuse", cause: "foreign-state", hostNames };
  }
  if (locked.length < hostCount && ids.length < getMajority(hostCount))
    return { do: "refuse", cause: "no-state", hostNames: listHosts((summary) => summary === null) };
  const newest = findNewest(locked);
  return newest === null ? { do: "create" } : { do: "copy", hostName: newest.hostName };
}

/** Returns the hosts that may have missed a write: those that the newest state excludes, and those without state. */
export function listOutdatedHosts(hosts: readonly HostStateSummary[]): string[] {
  const newest = findNewest(hosts)?.summary;
  if (newest === undefined) return [];
  return hosts
    .filter(({ hostName, summary }) => summary === null || newest.excluded.includes(hostName))
    .map(({ hostName }) => hostName);
}

/**
 * Returns the hosts that have missed a deployment. A deployment reaches a majority of the hosts, so these are the ones
 * whose configuration differs from that of a majority. An operation does not repair this, because only a workstation
 * has the files.
 *
 * @param hostCount the number of hosts, including those that did not reply
 */
export function listHostsWithOtherConfig(
  hosts: readonly { hostName: string; configId?: string | undefined }[],
  hostCount: number,
): string[] {
  const listOthers = (id: string | undefined) => hosts.filter(({ configId }) => configId !== id);
  const others = hosts
    .map(({ configId }) => listOthers(configId))
    .find(({ length }) => hosts.length - length >= getMajority(hostCount));
  return others?.map(({ hostName }) => hostName) ?? [];
}

function findNewest(
  hosts: readonly HostStateSummary[],
): { hostName: string; summary: ClusterStateSummary } | null {
  const copies = hosts.flatMap(({ hostName, summary }) => (summary === null ? [] : [{ hostName, summary }]));
  return copies.toSorted((a, b) => compareRevisions(b.summary.revision, a.summary.revision))[0] ?? null;
}
