import type { Address } from "../../cluster/snapshot.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import type { Step } from "../steps.ts";
import type { PreflightReport } from "./preflight-report.ts";

export interface AdoptPlan {
  server: string;
  /** The size of the old server's data: keys of all databases, bytes of memory. Null where it is not asked. */
  keys: number | null;
  bytes: number | null;
  /** Of a step back: the old server is left alone (true), or becomes master again (false). */
  leaves?: boolean;
  /** Only at the start of an adoption. */
  preflight?: PreflightReport;
  steps: Step[];
}

/** Nothing copies for so long without moving: ms. */
const SYNC_STALL_TIMEOUT_MS = 120_000;
const STOP_TIMEOUT_MS = 5_000;

/**
 * Has all Sentinels name another master, and all nodes copy it. The Sentinels are started anew with it, and above every epoch that anybody
 * knows: one that was told by `SENTINEL MONITOR` begins at epoch 0, and no node believes that.
 *
 * @param to a server that is none of ours, or the node that goes on alone
 */
export function planMasterReassignment(topology: Topology, to: Address | NodeId, epoch: number): Step[] {
  const { redis, sentinel } = topology;
  const managedMaster = redis.nodes.find(({ id }) => id === to) ?? null;
  const master = typeof to === "string" ? (managedMaster ?? redis.nodes[0]) : to;
  const address = { host: master.host, port: master.port };
  const replicas = redis.nodes.filter((node) => node !== managedMaster);
  const sentinels = sentinel.nodes.map(({ id }) => id);
  return [
    // Those that name the old one would send the nodes back to it.
    ...sentinels.map((node): Step => ({ do: "stop", node, mode: "graceful", deadlineMs: STOP_TIMEOUT_MS })),
    ...(managedMaster === null ? [] : [{ do: "follow", node: managedMaster.id, master: null } as const]),
    ...replicas.map(({ id }): Step => ({ do: "follow", node: id, master: address })),
    ...sentinels.map((node): Step => ({ do: "appoint", node, first: { master: address, epoch } })),
    ...sentinels.map((node): Step => ({ do: "start", node, force: false })),
    { do: "await", condition: "sentinels-answer", patienceMs: STOP_TIMEOUT_MS },
    { do: "hurry-sentinels" },
    { do: "await", condition: "settled", patienceMs: SYNC_STALL_TIMEOUT_MS },
    { do: "set-periods" },
  ];
}
