import { VedetteError } from "../../base/errors.ts";
import { advise, shell, vedette } from "../../base/remedy.ts";
import { isIpAddress } from "../../config/names-and-addresses.ts";
import { listAllNodes, type ClusterNode, type Topology } from "../../config/topology.ts";
import { NO_CREDENTIALS, type ConnectionCredentials } from "../../redis/access.ts";
import { withConnection } from "../../redis/connection.ts";
import { RedisError, type RedisErrorKind } from "../../redis/redis-error.ts";
import { getUserConnectionCredentials, type Secrets } from "../interface/credentials.ts";
import {
  describeEviction,
  selectLargestMaster,
  type MasterMemory,
  type MemoryChange,
} from "../../cluster/changes/memory-change.ts";
import { parseInfo } from "../../redis/info.ts";
import { toMasterMemory } from "../../cluster/status/redis-status.ts";

/**
 * Compares a starting pod's settings with the nodes that are running. A rollback or a GitOps tool can change
 * the port, authentication or TLS without any check. The first replaced pod then refuses to start, which
 * halts the rolling update. After a full stop no node is running, so any change is accepted.
 */

/** How a running node differs from the starting pod, as it completes the sentence "NODE ...". */
const DIFFERENCES = {
  port: "listens on another port",
  tlsOn: "uses TLS",
  tlsOff: "does not use TLS",
  authOn: "requires authentication",
  authOff: "does not require authentication",
  password: "rejects the password, so the authentication mode or the password Secret has changed",
};

/** Another node of the cluster that is running. */
export interface RunningPeer {
  node: ClusterNode;
  /** Null if the node uses the same port, authentication and TLS setting as the starting pod. */
  difference: keyof typeof DIFFERENCES | null;
  /** True if the node is a master with a connected replica. */
  isActiveMaster: boolean;
  /** Set if the node is a master, or a Sentinel that monitors one. */
  hasMaster?: true;
  /** Set if the node is a master. */
  memory?: MasterMemory;
}

/** A node's reply to `INFO`, or the kind of the failure. */
export type ProbeResult = { info: string } | { error: RedisErrorKind };

/** The timeout of each probe, in ms. An unreachable Kubernetes node delays the start of a pod by this long. */
const PROBE_TIMEOUT_MS = 2_000;

/** Probes all nodes except `self`, and returns those that respond. */
export async function probeRunningPeers(
  topology: Topology,
  secrets: Secrets,
  self: ClusterNode | null,
): Promise<RunningPeer[]> {
  const access = getUserConnectionCredentials(topology, secrets, "operator");
  const others = listAllNodes(topology).filter(({ id, host }) => id !== self?.id && isIpAddress(host));
  const probeNode = async (node: ClusterNode) => {
    // A plaintext server never answers a TLS handshake, so only a plaintext probe can identify it.
    const anonymous = probe(node, NO_CREDENTIALS);
    // A node that does not answer in plaintext may use TLS, and its password must not cross the network unencrypted.
    const maySendPassword = access.tls !== null || hasReplied(await anonymous);
    const configured = await (maySendPassword ? probe(node, access) : anonymous);
    return classifyPeer(node, access, configured, await anonymous);
  };
  return (await Promise.all(others.map(probeNode))).filter((peer) => peer !== null);
}

function hasReplied(result: ProbeResult): boolean {
  return "info" in result || ["auth", "loading", "reply"].includes(result.error);
}

async function probe({ host, port }: ClusterNode, access: ConnectionCredentials): Promise<ProbeResult> {
  try {
    const options = { host, port, ...access, timeoutMs: PROBE_TIMEOUT_MS };
    return { info: String(await withConnection(options, (redis) => redis.call("INFO"))) };
  } catch (error) {
    if (!(error instanceof RedisError)) return { error: "other" };
    // A TLS server may send an alert (record type 21) before it closes the connection.
    // allow-text-match: a message of ioredis
    return { error: error.message.includes("Unknown RESP type 21 ") ? "closed" : error.kind };
  }
}

/**
 * Interprets the probes of one node. Returns null if they show nothing about its settings.
 *
 * @param configured the result with the starting pod's `access` settings
 * @param anonymous the result without TLS and credentials
 */
export function classifyPeer(
  node: ClusterNode,
  access: ConnectionCredentials,
  configured: ProbeResult,
  anonymous: ProbeResult,
): RunningPeer | null {
  const differ = (difference: RunningPeer["difference"]) => ({ node, difference, isActiveMaster: false });
  const isOpen = "info" in anonymous;
  if (access.tls !== null && (isOpen || anonymous.error === "auth")) return differ("tlsOff");
  // With ACLs, an open `default` user is a setting of its own, so the cluster's user must be missing too.
  const hasAclUser = access.username !== null && !("error" in configured && configured.error === "auth");
  if (access.password !== null && isOpen && !hasAclUser) return differ("authOff");
  if ("error" in configured) {
    if (configured.error === "auth") return differ(access.password === null ? "authOn" : "password");
    // A TLS server closes a plaintext connection, with or without an alert that is not valid RESP.
    const isRejected = access.tls === null && configured.error === "closed";
    return isRejected ? differ("tlsOn") : null;
  }
  const { info } = configured;
  if (Number(/^tcp_port:(\d+)/m.exec(info)?.[1]) !== node.port) return differ("port");
  const isActiveMaster = /^role:master\s+connected_slaves:[1-9]/m.test(info);
  const memory = toMasterMemory(node.id, parseInfo(info));
  const hasMaster = /^(?:role:master|master0:name=)/m.test(info);
  return {
    node,
    difference: null,
    isActiveMaster,
    ...(hasMaster && { hasMaster }),
    ...(memory && { memory }),
  };
}

/**
 * Throws if most running nodes differ from the starting pod. A single node that has missed a password rotation
 * must not keep other pods from starting.
 *
 * @param isNode false for the supervisor and other pods without a server. They start despite a rejected
 *   password, because they must report and repair that.
 */
export function assertPeersCompatible(peers: readonly RunningPeer[], isNode: boolean): void {
  const conflicts = peers.flatMap(({ node, difference }) =>
    difference === null || (difference === "password" && !isNode)
      ? []
      : `${node.id} ${DIFFERENCES[difference]}`,
  );
  if (conflicts.length * 2 <= peers.length) return;
  throw new VedetteError(
    `this pod could not communicate with ${conflicts.length} of ${peers.length} running nodes: ${conflicts[0]}`,
    {
      next: advise`a rolling update cannot change the ports, authentication or TLS. Revert the change, for example with ${shell`helm rollback`}. To change authentication or TLS, stop all pods first`,
    },
  );
}

/**
 * Throws if a starting pod's new memory settings would evict the data of the running master. Without a master, the
 * pod starts: it could never learn the size otherwise.
 */
export function assertPodKeepsKeys(peers: readonly RunningPeer[], changes: readonly MemoryChange[]): void {
  const master = selectLargestMaster(peers.flatMap(({ memory }) => memory ?? []));
  const eviction = master && describeEviction(changes, master);
  if (eviction === null) return;
  throw new VedetteError(`this pod does not apply its new memory settings: ${eviction}`, {
    next: advise`revert the change, for example with ${shell`helm rollback`}. To accept the loss, first set the same maxmemory and maxmemory-policy on the master: ${vedette`connect-master -- CONFIG SET NAME VALUE`}`,
  });
}

/** Returns the node that the replicas replicate from, or null unless there is exactly one. */
export function findActiveMaster(peers: readonly RunningPeer[]): ClusterNode | null {
  const [master, ...others] = peers.filter(({ isActiveMaster }) => isActiveMaster);
  return master === undefined || others.length > 0 ? null : master.node;
}
