import type { AuxServiceStatus } from "../../cluster/snapshot.ts";
import type { AuxServiceKind } from "../../config/aux-services.ts";
import type { NodeId } from "../../config/topology.ts";

/** A configuration change that a running auxiliary service has not applied yet. */
export interface PendingAuxServiceChange {
  id: NodeId;
  action: "reload" | "restart";
  /** The reason why the service could not listen after a restart: another process uses its new port. */
  blockedReason?: string;
}

/**
 * Runs auxiliary services (exporters, Prometheus, Alertmanager, Grafana). They are not cluster members, so
 * their failure does not affect the cluster. Like nodes, they are stopped through `NodeControl.stop`.
 */
export interface AuxServiceHost {
  /** Returns the process status of every auxiliary service in the topology. */
  inspect(): Promise<AuxServiceStatus[]>;
  /** Returns the changes that require a running auxiliary service to reload or restart. */
  getPendingChanges(): Promise<PendingAuxServiceChange[]>;
  /** Updates the services' files to match the topology. Running services are not affected. */
  prepare(): Promise<void>;
  /** Starts an auxiliary service unless it is already running. Call `AuxServiceHost.prepare` first. */
  start(id: NodeId): Promise<{ pid: number; alreadyRunning: boolean }>;
  /**
   * Asks the host of a service whether it is ready; a proxy is ready while it routes to a master. Absent if all
   * services run on this host, where the caller can probe them itself.
   */
  isReady?(id: NodeId): Promise<boolean>;
  /** Makes a running auxiliary service reload its configuration. */
  reload(id: NodeId): Promise<void>;
  /** Returns the action that makes a running auxiliary service pick up new passwords and certificates. */
  getRenewalAction(kind: AuxServiceKind): PendingAuxServiceChange["action"];
  /**
   * Makes the proxy stop accepting connections and keep the existing ones for a few seconds, regardless of
   * the Sentinels' state. A new proxy may be started meanwhile. Does nothing if the runtime cannot run two
   * proxies at once.
   */
  drainProxy(): Promise<void>;
  /**
   * Moves a file or directory out of a stopped service's data and returns its new location. Returns null if
   * `part` does not exist or the service is running.
   */
  setAside(id: NodeId, part: string): Promise<string | null>;
}

/** Returns the status of every auxiliary service that a runtime runs, which is none if it has no host. */
export async function inspectAuxServices(host: AuxServiceHost | null): Promise<AuxServiceStatus[]> {
  return host === null ? [] : host.inspect();
}
