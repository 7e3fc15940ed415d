import { loadTopologyWithRuntime, openRuntime } from "../terminal/open-runtime.ts";
import { createContext } from "../engine/context.ts";
import { readSecrets } from "../runtimes/host/cluster-secrets.ts";
import type { Cluster } from "./cluster-api.ts";
import { ObservedCluster } from "./observed-cluster.ts";

/**
 * Returns a read-only handle to the cluster that a configuration file describes. Without `file`, it uses
 * `vedette.yaml` in the working directory, or else the default topology.
 */
export function openCluster(file: string | null = null): Cluster {
  const { topology } = loadTopologyWithRuntime(file, undefined, () => {});
  const secrets = readSecrets(topology);
  return new ObservedCluster(
    createContext(
      topology,
      openRuntime(topology, secrets, () => {}),
      secrets,
    ),
  );
}
