import type { ConfChange } from "../render/redis/conf-merge.ts";
import type { NodeId } from "../config/topology.ts";
import { NO_AUX_SERVICES } from "./aux-service-host.ts";
import type { BinariesAndContainersInfo, OwnedResource } from "./runtime.ts";
import { HostStateRuntimeBase } from "./host/control-plane.ts";

/**
 * The base class for runtimes whose node processes, ports and files are not on this host. There are no local
 * conflicts or resources to clean up, and process progress is unavailable.
 */
export abstract class RemoteRuntime extends HostStateRuntimeBase {
  readonly isLocal = false;
  readonly accessMigration = null;
  readonly auxServices = NO_AUX_SERVICES;

  async getProgress(): Promise<null> {
    return null;
  }

  async getUsage(): Promise<null> {
    return null;
  }

  getExitReason(): null {
    return null;
  }

  async readDataIds(): Promise<Record<NodeId, string | null>> {
    return {};
  }

  /**
   * Returns no changes: a topology change replaces remote nodes, so each one starts with the current
   * configuration.
   */
  async getPendingChanges(): Promise<ConfChange[]> {
    return [];
  }

  async findStartBlockers(): Promise<string[]> {
    return [];
  }

  async describePortOwner(): Promise<string> {
    return "another process";
  }

  async listOrphanedNodes(): Promise<NodeId[]> {
    return [];
  }

  async listOwnedResources(): Promise<OwnedResource[]> {
    return [];
  }

  async getEnvironmentInfo(): Promise<BinariesAndContainersInfo> {
    return { binaries: [], docker: null };
  }

  async getHealthCheckCommands(): Promise<ReadonlyMap<NodeId, null>> {
    return new Map();
  }
}
