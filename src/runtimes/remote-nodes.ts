import type { ConfChange } from "../render/merge-conf.ts";
import type { NodeId } from "../topology/model.ts";
import { NO_AUX_SERVICES } from "./companion-host.ts";
import type { EnvironmentInfo, OwnedResource } from "./runtime.ts";
import { ControlPlane } from "./state/control-plane.ts";

/**
 * The base of runtimes for nodes whose processes, ports and files are not on this machine: nothing is in their way here, nothing of theirs
 * is left here, and how far a process has come nobody can see.
 */
export abstract class RemoteRuntime extends ControlPlane {
  readonly runsHere = false;
  readonly newWay = null;
  readonly companions = NO_AUX_SERVICES;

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

  /** Changing the topology there replaces nodes, and each has it from its beginning. */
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

  async getEnvironmentInfo(): Promise<EnvironmentInfo> {
    return { programs: [], docker: null };
  }

  async getHealthCheckCommands(): Promise<ReadonlyMap<NodeId, null>> {
    return new Map();
  }
}
