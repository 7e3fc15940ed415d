import { advise, CONFIG_FILE, vedette, type Advice } from "../../base/remedy.ts";
import { formatList, type OperationRefusal } from "../../cluster/cluster-view.ts";
import { formatHostNames } from "../../cluster/status/host-status.ts";
import type { StatusJson } from "../../cluster/status/status-json.ts";
import {
  AGENT_KEY_FILE,
  AGENT_KEY_PATTERN,
  getHostNodeId,
  type ClusterHost,
} from "../../config/settings/host-settings.ts";
import { getMajority, type Topology } from "../../config/topology.ts";
import type { InspectedHost } from "./host-facts.ts";

/** A host of the new list, with the configuration that it has now. */
type DeployedHost = Pick<InspectedHost, "name" | "deployed">;

/** The difference between the hosts of a deployed cluster and those in the workstation's file. */
export interface MembershipChange {
  added: ClusterHost[];
  /** The deployed entries. A new machine with the name of an old one and another address is in both lists. */
  removed: ClusterHost[];
  /** The hosts that stop running a data node. */
  newWitnesses: ClusterHost[];
  /** The witnesses that start running a data node. */
  newDataHosts: ClusterHost[];
  /** True if a host already has the new list, so an earlier `up` has checked and confirmed the change. */
  isStarted: boolean;
}

/** The parts of `vedette status --json` on which a removal depends. */
export type MembershipStatus = Pick<StatusJson, "master" | "nodes" | "sentinels">;

/**
 * Returns the hosts whose copy of the configuration describes the cluster. Omits a host that another copy does not
 * list: it is being added, or it was removed while it was down and still has its old copy.
 */
export function listClusterMembers<Host extends DeployedHost>(hosts: readonly Host[]): Host[] {
  const isListedByAll = (name: string) =>
    hosts.every(({ deployed }) => deployed?.hosts.some((host) => host.name === name) !== false);
  return hosts.filter(({ name, deployed }) => deployed !== null && isListedByAll(name));
}

/** Compares the desired hosts with every member's copy, which differ after an interrupted `up`. */
export function planMembershipChange(
  desired: readonly ClusterHost[],
  hosts: readonly DeployedHost[],
): MembershipChange {
  const isNewMachine = (name: string) => hosts.some((host) => host.name === name && host.deployed === null);
  const isSame = (a: ClusterHost, b: ClusterHost) =>
    a.name === b.name && (a.address === b.address || !isNewMachine(a.name));
  const changes = listClusterMembers(hosts).map(({ deployed }) => {
    const previous = deployed?.hosts ?? [];
    const converted = desired.filter((host) =>
      previous.some((old) => isSame(old, host) && old.witness !== host.witness),
    );
    return {
      added: desired.filter((host) => !previous.some((old) => isSame(old, host))),
      removed: previous.filter((old) => !desired.some((host) => isSame(old, host))),
      newWitnesses: converted.filter(({ witness }) => witness),
      newDataHosts: converted.filter(({ witness }) => !witness),
    };
  });
  const merge = (key: keyof (typeof changes)[number]) => [
    ...new Map(changes.flatMap((change) => change[key]).map((host) => [host.name, host])).values(),
  ];
  return {
    added: merge("added"),
    removed: merge("removed"),
    newWitnesses: merge("newWitnesses"),
    newDataHosts: merge("newDataHosts"),
    isStarted: changes.some((change) => Object.values(change).flat().length === 0),
  };
}

/**
 * Returns true if the workstation may connect to a removed host. Its SSH destination comes from the hosts' copies of the
 * configuration, and one host alone must not choose where the operator's SSH keys and sudo rights are used.
 *
 * @param desired the hosts in the workstation's file
 */
export function isSshDestinationConfirmed(
  { ssh }: ClusterHost,
  desired: readonly ClusterHost[],
  hosts: readonly DeployedHost[],
): boolean {
  const isIn = (list: readonly ClusterHost[]) => list.some((host) => host.ssh === ssh);
  return isIn(desired) || hosts.filter(({ deployed }) => isIn(deployed?.hosts ?? [])).length >= 2;
}

/** Returns true if the change adds, removes or converts a host. */
export function hasMembershipChange({
  added,
  removed,
  newWitnesses,
  newDataHosts,
}: MembershipChange): boolean {
  return [added, removed, newWitnesses, newDataHosts].some(({ length }) => length > 0);
}

/**
 * Refuses to add or remove several hosts at once. With one at a time, every majority of the old hosts shares a host
 * with every majority of the new ones. A replacement is safe too, because the old host is down before the new one starts.
 */
export function checkSingleHostChange({
  added,
  removed,
  isStarted,
}: MembershipChange): OperationRefusal | null {
  const [verb, hosts] = removed.length > 1 ? ["removes", removed] : ["adds", added];
  if (isStarted || hosts.length <= 1) return null;
  return {
    reason: `vedette.yaml ${verb} ${formatHostNames(hosts.map(({ name }) => name))} at once, so the old and the new hosts could form two separate majorities`,
    next: advise`add, remove or replace one host at a time, and run ${vedette`up`} after each edit`,
  };
}

/**
 * Returns true if an interrupted `up` has already checked a removal. That `up` uninstalls the removed hosts before it
 * deploys the new list. If one is still installed, the list instead comes from an outdated file, and matches a host
 * that missed an addition.
 *
 * @param uninstalled the names of the removed hosts that are unreachable or no longer have the cluster
 */
export function isRemovalStarted(
  { removed, isStarted }: MembershipChange,
  uninstalled: readonly string[],
): boolean {
  return isStarted && removed.every(({ name }) => uninstalled.includes(name));
}

/**
 * Checks that the cluster can do without the removed hosts and the data nodes of new witnesses.
 * @param unreachable the names of the removed hosts that cannot be stopped over SSH
 */
export function checkRemovalSafe(
  change: MembershipChange,
  unreachable: readonly string[],
  { master, nodes, sentinels }: MembershipStatus,
): OperationRefusal | null {
  const leaving = listLeavingDataNodes(change);
  const masterStatus = nodes.find(({ node }) => node === master?.node);
  if (masterStatus?.state !== "up" || masterStatus.role !== "master")
    return {
      reason: `the cluster has no running master, so the newest data may be only on ${formatList(leaving)}`,
      next: advise`wait for the failover; if the cluster is stopped, undo the edit and run ${vedette`up`} first, with --exclude-host NAME for a lost host`,
    };
  if (leaving.includes(masterStatus.node))
    return {
      reason: `${masterStatus.node} is the master`,
      next: advise`run ${vedette`switchover`}, then run ${vedette`up`} again`,
    };
  const running = unreachable.find(
    (name) =>
      nodes.some(({ node, state }) => node === getHostNodeId("redis", name) && state === "up") ||
      sentinels.some(({ node, up }) => node === getHostNodeId("sentinel", name) && up),
  );
  if (running === undefined) return null;
  return {
    reason: `host ${running} cannot be stopped over SSH, but its nodes still run, and the Sentinels would rediscover them`,
    next: "restore SSH access to the host, or power it off",
  };
}

/** Returns a warning if too few replicas remain for `min-replicas-to-write` until a new one has synced. */
export function getRemovalWriteWarning(
  { redis }: Topology,
  change: MembershipChange,
  { nodes }: MembershipStatus,
): string | null {
  const leaving = listLeavingDataNodes(change);
  const remaining = nodes.filter(({ node, link }) => link === "up" && !leaving.includes(node)).length;
  const needed = Math.max(...redis.nodes.map(({ minReplicas }) => minReplicas.toWrite));
  if (remaining >= needed) return null;
  return `the master rejects writes until another replica is in sync: ${remaining} replicas remain, and min-replicas-to-write is ${needed}`;
}

function listLeavingDataNodes({ removed, newWitnesses }: MembershipChange): string[] {
  return [...removed, ...newWitnesses].map(({ name }) => getHostNodeId("redis", name));
}

/** A replaced agent key keeps this many hexadecimal digits, which identify the cluster. The other 192 bits are secret. */
const CLUSTER_ID_DIGITS = 16;

/** Returns the text of a host's key file, or null if it is missing or damaged. */
export function getAgentKey({ facts }: Pick<InspectedHost, "facts">): string | null {
  const text = facts.contents[AGENT_KEY_FILE] ?? "";
  return AGENT_KEY_PATTERN.test(text.trim()) ? text : null;
}

/** Returns the part of a host's agent key that identifies its cluster, or null if the host has no valid key. */
export function getAgentKeyClusterId(host: Pick<InspectedHost, "facts">): string | null {
  return getAgentKey(host)?.slice(0, CLUSTER_ID_DIGITS) ?? null;
}

/**
 * Returns the advice to continue without the hosts that are not connected. Returns null if `--exclude-host` would be
 * refused: no majority is connected, or one of these hosts has not joined the cluster, such as a mistyped one.
 *
 * @param members the hosts in the deployed configuration
 */
export function getExclusionAdvice(
  configured: readonly Pick<ClusterHost, "name">[],
  connected: readonly Pick<ClusterHost, "name">[],
  members: readonly Pick<ClusterHost, "name">[],
): Advice | null {
  const missing = configured
    .map(({ name }) => name)
    .filter((name) => !connected.some((host) => host.name === name));
  const areMembers = missing.every((name) => members.some((host) => host.name === name));
  if (missing.length === 0 || !areMembers || connected.length < getMajority(configured.length)) return null;
  const flags = missing.map((name) => `--exclude-host ${name}`).join(" ");
  return advise`to continue without ${formatHostNames(missing)}, add ${flags}; if a host is lost for good, remove it from ${CONFIG_FILE}`;
}
