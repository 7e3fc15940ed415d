import { getEffectiveDownAfterMs, withDownAfter } from "../../../render/redis/down-after.ts";
import type { ClusterNode, Topology } from "../../../config/topology.ts";
import type { ClusterStore } from "../../../state/cluster-store.ts";
import { FAILOVER_PAUSE_RECORD, type FailoverPauseRecord } from "../../../state/state-records.ts";

/**
 * Temporary state that overrides the topology. It is not part of the configuration templates, so that it is
 * not mistaken for a topology change.
 */
export interface TemporaryConfigOverrides {
  /** The current time (Unix ms). */
  now: number;
  pause: FailoverPauseRecord | null;
}

export const PING_PERIOD_DIRECTIVE = "repl-ping-replica-period";
/** The ping period, in seconds, that is set on the old master during a switchover. */
export const SWITCHOVER_PING_PERIOD_SECONDS = "3600";

/** Reads the temporary overrides from the cluster's state records. `now` is in Unix ms. */
export async function readTemporaryConfigOverrides(
  store: Pick<ClusterStore, "read">,
  now: number,
): Promise<TemporaryConfigOverrides> {
  return {
    now,
    pause: await store.read(FAILOVER_PAUSE_RECORD),
  };
}

/**
 * Applies the current temporary overrides to the configuration of a node that is about to start. The node may
 * have been down when an override began or ended, or the configured value may have been changed manually.
 */
export function applyTemporaryConfigOverrides(
  topology: Topology,
  node: ClusterNode,
  conf: string,
  overrides: TemporaryConfigOverrides,
): string {
  const { name, sentinel } = topology;
  if (node.kind === "redis") return conf;
  return withDownAfter(
    conf,
    name,
    getEffectiveDownAfterMs(sentinel.startDownAfterMs, overrides.pause, overrides.now),
  );
}
