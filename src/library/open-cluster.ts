import { loadTopologyWithRuntime, openRuntime } from "../cli/open-runtime.ts";
import { createContext } from "../operations/context.ts";
import { readSecrets } from "../runtimes/state/secrets.ts";
import type { Cluster } from "./cluster.ts";
import { ObservedCluster } from "./observed-cluster.ts";

/** Looks at the cluster of a topology file: `file`, or `vedette.yaml` in the working directory, or the defaults. */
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
