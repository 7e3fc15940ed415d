import type { ClusterSettings } from "./settings/cluster-settings.ts";

/**
 * The properties of a runtime that code outside `runtimes/` depends on. A choice that only one module makes
 * belongs in that module, as a `Record<RuntimeKind, …>` or a `switch` without a default.
 */
interface RuntimeTraits {
  /**
   * The nodes run in containers from `images.redis`, so their files are at container paths. Otherwise they run
   * from installed binaries.
   */
  usesImages: boolean;
  /** Docker provides the nodes' network: `docker.network` applies, and container names can be host names. */
  usesDockerNetwork: boolean;
  /**
   * The platform gives each node its own network namespace and address, regardless of `bind`. All nodes can
   * therefore use the same port.
   */
  hasAddressPerNode: boolean;
  /** The nodes can run on several hosts. */
  spansHosts: boolean;
  /**
   * Commands run in the cluster, next to the supervisor. The state directory, passwords and certificates are
   * there too, and not on the user's host.
   */
  runsCommandsInCluster: boolean;
  /** A master detects a network partition and stops accepting writes, even with `min-replicas-to-write 0`. */
  fencesIsolatedMaster: boolean;
  /** Systemd or the pod keeps restarting a server that has exited, until Vedette stops the node. */
  retriesExitedServers: boolean;
  /** Nodes are reached through the agent of their host, which may be unreachable or excluded (`--exclude-host`). */
  hasHostAgents: boolean;
  /** The servers run as a user of their own on the host, and keep their files outside the state directory. */
  hasServerUser: boolean;
  /** Each host runs its own supervisor, console and monitoring services. Otherwise the cluster has one of each. */
  hasServicesPerHost: boolean;
  /** Every host has the cluster state, the history and the backups. */
  replicatesState: boolean;
  /** The workstation installs a read-only copy of `vedette.yaml` over SSH, and users fetch files the same way. */
  deploysOverSsh: boolean;
  /**
   * The deployment uninstalls a removed node before `up` plans, so only the Sentinels' entries show that it existed.
   */
  removesNodesBeforeUp: boolean;
  /** The platform can remove the master before Vedette has moved its role. The node then switches over by itself. */
  removesRunningMaster: boolean;
  /** A master requests a failover when its host or pod shuts down. */
  switchesOverAtShutdown: boolean;
  /** The nodes can reach a port of the supervisor, and the runtime can mark them as a standby. */
  supportsStandby: boolean;
}

/** The traits of each runtime. */
export const RUNTIME_TRAITS: Record<ClusterSettings["runtime"], Readonly<RuntimeTraits>> = {
  local: {
    usesImages: false,
    usesDockerNetwork: false,
    hasAddressPerNode: false,
    spansHosts: false,
    runsCommandsInCluster: false,
    fencesIsolatedMaster: false,
    retriesExitedServers: false,
    hasHostAgents: false,
    hasServerUser: false,
    hasServicesPerHost: false,
    replicatesState: false,
    deploysOverSsh: false,
    removesNodesBeforeUp: false,
    removesRunningMaster: false,
    switchesOverAtShutdown: false,
    supportsStandby: true,
  },
  docker: {
    usesImages: true,
    usesDockerNetwork: true,
    hasAddressPerNode: false,
    spansHosts: false,
    runsCommandsInCluster: false,
    fencesIsolatedMaster: false,
    retriesExitedServers: false,
    hasHostAgents: false,
    hasServerUser: false,
    hasServicesPerHost: false,
    replicatesState: false,
    deploysOverSsh: false,
    removesNodesBeforeUp: false,
    removesRunningMaster: false,
    switchesOverAtShutdown: false,
    supportsStandby: false,
  },
  kubernetes: {
    usesImages: true,
    usesDockerNetwork: false,
    hasAddressPerNode: true,
    spansHosts: true,
    runsCommandsInCluster: true,
    fencesIsolatedMaster: true,
    retriesExitedServers: true,
    hasHostAgents: false,
    hasServerUser: false,
    hasServicesPerHost: false,
    replicatesState: false,
    deploysOverSsh: false,
    removesNodesBeforeUp: false,
    removesRunningMaster: true,
    switchesOverAtShutdown: true,
    supportsStandby: true,
  },
  hosts: {
    usesImages: false,
    usesDockerNetwork: false,
    hasAddressPerNode: false,
    spansHosts: true,
    runsCommandsInCluster: true,
    fencesIsolatedMaster: true,
    retriesExitedServers: true,
    hasHostAgents: true,
    hasServerUser: true,
    hasServicesPerHost: true,
    replicatesState: true,
    deploysOverSsh: true,
    removesNodesBeforeUp: true,
    removesRunningMaster: false,
    switchesOverAtShutdown: true,
    supportsStandby: true,
  },
};
