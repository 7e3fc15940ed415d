import type { Context } from "../../engine/context.ts";

/** The cluster that a configuration file selects, before a command changes it. Both lists are empty if there is none. */
export interface ExistingCluster {
  /** The origin ID of its backups. Hosts that belong to different clusters have several. */
  ids: readonly string[];
  /** The result of `listProtections` for the configuration that it was last started with. */
  protections: readonly string[];
}

/** Reads the cluster in a state directory on this machine. A copied directory has none until its first `up`. */
export async function readExistingCluster({ runtime }: Context): Promise<ExistingCluster> {
  const origin = await runtime.stateDirectory.getOrigin();
  if (origin === null) return { ids: [], protections: [] };
  return { ids: [origin.id], protections: runtime.stateDirectory.getAppliedProtections() };
}
