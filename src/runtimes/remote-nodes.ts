import type { ConfChange } from "../render/merge-conf.ts";
import type { NodeId } from "../topology/model.ts";
import { NO_COMPANIONS } from "./companion-host.ts";
import type { PlaceFacts, OwnedResource } from "./runtime.ts";
import { ControlPlane } from "./state/control-plane.ts";

/**
 * The base of runtimes for nodes whose processes, ports and files are not on this machine: nothing is in their way here, nothing of theirs
 * is left here, and how far a process has come nobody can see.
 */
export abstract class RemoteNodes extends ControlPlane {
  readonly runsHere = false;
  readonly newWay = null;
  readonly companions = NO_COMPANIONS;

  async progress(): Promise<null> {
    return null;
  }

  async usage(): Promise<null> {
    return null;
  }

  endingOf(): null {
    return null;
  }

  async dataSets(): Promise<Record<NodeId, string | null>> {
    return {};
  }

  /** Changing the topology there replaces nodes, and each has it from its beginning. */
  async pending(): Promise<ConfChange[]> {
    return [];
  }

  async obstacles(): Promise<string[]> {
    return [];
  }

  async portOwner(): Promise<string> {
    return "another process";
  }

  async droppedNodes(): Promise<NodeId[]> {
    return [];
  }

  async ownedResources(): Promise<OwnedResource[]> {
    return [];
  }

  async place(): Promise<PlaceFacts> {
    return { programs: [], docker: null };
  }

  async healthCommands(): Promise<ReadonlyMap<NodeId, null>> {
    return new Map();
  }
}
