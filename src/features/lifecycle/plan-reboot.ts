import type { Snapshot } from "../../cluster/snapshot.ts";
import { findNode, type Topology } from "../../config/topology.ts";
import { planRollingRestart } from "./plan-restart.ts";

/** The plan of a rolling reboot. */
export interface RebootPlan {
  /** The names of the hosts to reboot. */
  order: string[];
  /** The host of the master, which switches over before it reboots. */
  masterHost: string;
  /** The risks to the cluster while a host is down, as text. */
  costs: string[];
}

/** Plans a rolling reboot of a converged cluster: the other hosts first, so that the master moves only once. */
export function planRollingReboot(topology: Topology, snapshot: Snapshot): RebootPlan {
  const masterHost = findNode(topology, snapshot.master?.node ?? "")?.hostName ?? "";
  const others = topology.hosts.map(({ name }) => name).filter((name) => name !== masterHost);
  const dataNodes = topology.redis.nodes.map(({ id }) => id);
  const { costs } = planRollingRestart(topology, snapshot, dataNodes);
  return { order: [...others, masterHost], masterHost, costs };
}
