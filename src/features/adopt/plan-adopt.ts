import type { Address } from "../../cluster/snapshot.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import type { Step } from "../../engine/steps.ts";
import type { PreflightReport } from "../upgrade/preflight/preflight-report.ts";

export interface AdoptPlan {
  server: string;
  /** The old server's key count in all databases. Null if it was not queried. */
  keys: number | null;
  /** Its memory usage. */
  bytes: number | null;
  /**
   * Set only for a rollback: true if the cluster detaches from the external server, false if that server
   * becomes master again.
   */
  isDetach?: boolean;
  /** Set only when an adoption starts. */
  preflight?: PreflightReport;
  steps: Step[];
}

/** How long a sync may make no progress before the wait fails. */
const SYNC_STALL_TIMEOUT_MS = 120_000;
const STOP_TIMEOUT_MS = 5_000;

/**
 * Plans the steps that make all Sentinels monitor a different master and all nodes replicate from it.
 *
 * The Sentinels are restarted with the new master and an epoch above all known epochs. `SENTINEL MONITOR`
 * would start at epoch 0, which no node trusts.
 *
 * @param to an external server, or the managed node that becomes master without it
 */
export function planMasterReassignment(topology: Topology, to: Address | NodeId, epoch: number): Step[] {
  const { redis, sentinel } = topology;
  const managedMaster = redis.nodes.find(({ id }) => id === to) ?? null;
  const master = typeof to === "string" ? (managedMaster ?? redis.nodes[0]) : to;
  const address = { host: master.host, port: master.port };
  const replicas = redis.nodes.filter((node) => node !== managedMaster);
  const sentinels = sentinel.nodes.map(({ id }) => id);
  return [
    // Stop the Sentinels first: while they monitor the old master, they would point the nodes back to it.
    ...planSentinelStops(topology),
    ...(managedMaster === null
      ? []
      : [{ do: "set-replicaof", node: managedMaster.id, master: null } as const]),
    ...replicas.map(({ id }): Step => ({ do: "set-replicaof", node: id, master: address })),
    ...sentinels.map((node): Step => ({
      do: "set-initial-master",
      node,
      initialMaster: { master: address, epoch },
    })),
    ...sentinels.map((node): Step => ({ do: "start", node, force: false })),
    { do: "await", condition: "sentinels-reachable", stallTimeoutMs: STOP_TIMEOUT_MS },
    { do: "shorten-info-period" },
    { do: "await", condition: "settled", stallTimeoutMs: SYNC_STALL_TIMEOUT_MS },
    { do: "set-periods" },
  ];
}

/** Plans stopping all Sentinels. */
export function planSentinelStops({ sentinel }: Topology): Step[] {
  return sentinel.nodes.map(({ id }) => ({
    do: "stop",
    node: id,
    mode: "graceful",
    timeoutMs: STOP_TIMEOUT_MS,
  }));
}
