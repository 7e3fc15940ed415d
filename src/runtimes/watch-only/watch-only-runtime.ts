import { listAllNodes, type Topology } from "../../config/topology.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import type { Secrets } from "../interface/credentials.ts";
import {
  createStateDirectoryBinding,
  createSupervisorControl,
  openControlHostState,
} from "../control-plane/control-plane.ts";
import type { NodeObserver } from "../interface/node-host.ts";
import type { ObservingRuntime } from "../runtime.ts";

/** A runtime that sees the nodes only over the network. `control` distinguishes it from a `Runtime`. */
export interface WatchOnlyRuntime extends ObservingRuntime {
  readonly paths: StatePaths;
  readonly control: null;
}

/**
 * Creates the runtime of a supervisor in a container without the Docker socket, and of the role labeler. It
 * cannot detect process exits, and cannot start or stop nodes.
 */
export function createWatchOnlyRuntime(topology: Topology, secrets: Secrets): WatchOnlyRuntime {
  const host = openControlHostState(topology, secrets);
  const nodes: NodeObserver = {
    // Every node is reported as running, so that the observation queries it and its reply decides its state.
    inspect: async () =>
      listAllNodes(topology).map(({ id }) => ({
        node: id,
        state: "running",
        pid: null,
        startedAt: null,
        reason: null,
        shouldRun: false,
        isInBackoff: false,
      })),
    watch: null,
  };
  return {
    isLocal: false,
    autoRestarts: true,
    paths: host.paths,
    store: host.store,
    stateDirectory: createStateDirectoryBinding(host, nodes, null),
    supervisor: createSupervisorControl(host),
    nodes,
    processMonitor: null,
    conflicts: null,
    auxServices: null,
    control: null,
    holds: null,
    nodeRecords: null,
    data: null,
    logs: null,
  };
}
