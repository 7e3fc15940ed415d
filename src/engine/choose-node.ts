import {
  getForeignListenerHint,
  listNodesWithAddressTaken,
  describeForeignListeners,
} from "../cluster/advice/foreign-listeners.ts";
import type { RedisStatus, SentinelStatus, Snapshot } from "../cluster/snapshot.ts";
import { isConnectedReplica, formatNodeOrAddress, describeMissingMaster } from "../cluster/cluster-view.ts";
import { VedetteError } from "../base/errors.ts";
import { advise, CONFIG_FILE, vedette, type Advice } from "../base/remedy.ts";
import { APPLY_BY_RESTART_ADVICE } from "../config/drift-advice.ts";
import type { NodeId, Topology } from "../config/topology.ts";

/** A node to connect to, with a description of its current role. */
export interface ConnectionTarget {
  node: NodeId;
  host: string;
  port: number;
  /** For example: `redis-slave-1 is the current master, at 127.0.0.1:6380`. */
  description: string;
}

/** Identifies the node that the user wants to connect to, by name or by its current role. */
export type NodeSelector = { node: NodeId } | { role: "master" | "replica" };

/**
 * Resolves a node name or role to the node to connect to.
 * @throws {VedetteError} if no node matches, the node is unreachable, or its configured address may be another node's
 */
export function selectConnectionTarget(
  topology: Topology,
  snapshot: Snapshot,
  selector: NodeSelector,
): ConnectionTarget {
  if (snapshot.addressMismatch != null)
    throw new VedetteError(`connecting to ${snapshot.cluster}: ${snapshot.addressMismatch}`, {
      next: snapshot.changedDefaultsAdvice ?? APPLY_BY_RESTART_ADVICE,
    });
  const status = findRequestedNode(snapshot, selector);
  const { node, host, port } = status;
  const address = `${host}:${port}`;
  if (!isReachable(status)) {
    const reason = status.authError
      ? "the node rejected the cluster's password"
      : (status.reason ?? "the node is down");
    throw new VedetteError(`connecting to ${node} at ${address}: ${reason}`, {
      next: suggestNextStep(status),
    });
  }
  return {
    node,
    host,
    port,
    description: `${node} ${describeCurrentRole(topology, snapshot, status)}, at ${address}`,
  };
}

function findRequestedNode(snapshot: Snapshot, selector: NodeSelector): RedisStatus | SentinelStatus {
  if ("role" in selector)
    return selector.role === "master" ? requireCurrentMaster(snapshot) : requireBestReplica(snapshot);
  const status = [...snapshot.nodes, ...snapshot.sentinels].find(({ node }) => node === selector.node);
  if (status === undefined) throw new VedetteError(`connecting to ${selector.node}: the node does not exist`);
  return status;
}

function requireCurrentMaster(snapshot: Snapshot): RedisStatus {
  const master = snapshot.nodes.find(({ node }) => node === snapshot.master?.node);
  if (master !== undefined) return master;
  throw new VedetteError(
    `connecting to the master of ${snapshot.cluster}: ${describeMissingMaster(snapshot)}`,
    {
      next: advise`run ${vedette`status`} for details`,
    },
  );
}

/**
 * Returns the in-sync replica with the least lag, compared in bytes and then in seconds. Throws if there is
 * none.
 */
function requireBestReplica(snapshot: Snapshot): RedisStatus {
  const { nodes, cluster } = snapshot;
  const unknownLag = Number.MAX_SAFE_INTEGER;
  const [best] = nodes
    .filter(isConnectedReplica)
    .toSorted(
      (a, b) =>
        (a.lagBytes ?? unknownLag) - (b.lagBytes ?? unknownLag) ||
        (a.lagSeconds ?? unknownLag) - (b.lagSeconds ?? unknownLag),
    );
  if (best !== undefined) return best;
  const foreign = listNodesWithAddressTaken(snapshot);
  const reason =
    foreign.length > 0 ? describeForeignListeners(foreign) : "no replica is connected to the master";
  throw new VedetteError(`connecting to a replica of ${cluster}: ${reason}`, {
    next: advise`run ${vedette`status`} for details, or specify a node with ${vedette`connect NODE`}`,
  });
}

function isReachable(status: RedisStatus | SentinelStatus): boolean {
  if ("up" in status) return status.up;
  return status.state === "up" || status.state === "loading";
}

function suggestNextStep(status: RedisStatus | SentinelStatus): Advice {
  const { node, authError, pid, foreignListener, isProcessUnknown, isUnitStopped } = status;
  if (foreignListener !== null) return getForeignListenerHint(status);
  if (authError)
    return advise`the node's password differs from the one configured in ${CONFIG_FILE}; run ${vedette`restart --all-at-once`} to apply the configured password to all nodes`;
  if (isProcessUnknown === true || isUnitStopped === true)
    return advise`run ${vedette`status`} to check its host`;
  return pid === null
    ? advise`start it with ${vedette`start ${node}`}`
    : advise`check ${vedette`logs ${node}`}`;
}

function describeCurrentRole(
  topology: Topology,
  snapshot: Snapshot,
  status: RedisStatus | SentinelStatus,
): string {
  if ("up" in status) {
    const masterName = status.master === null ? "no node" : formatNodeOrAddress(topology, status.master);
    return `is a Sentinel and reports ${masterName} as master`;
  }
  if (status.state === "loading") return "is loading its dataset";
  if (status.role === "replica") return `is currently a replica${describeReplicationLink(topology, status)}`;
  if (status.fenced) return "is the current master, but rejects writes until the Sentinels confirm it";
  return snapshot.master?.node === status.node
    ? "is the current master"
    : "has the master role, but the Sentinels do not report it as master";
}

function describeReplicationLink(topology: Topology, { replicaOf, link, lagBytes }: RedisStatus): string {
  const master = replicaOf === null ? "" : ` of ${formatNodeOrAddress(topology, replicaOf)}`;
  if (link !== "up") return `${master} (link ${link ?? "unknown"})`;
  return `${master} (${lagBytes === null ? "link up" : `${lagBytes} bytes behind`})`;
}
