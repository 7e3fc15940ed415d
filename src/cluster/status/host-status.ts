import type { NodeId } from "../../config/topology.ts";
import type { RedisStatus, SentinelStatus, Snapshot, SupervisorStatus } from "../snapshot.ts";

type ServerStatus = RedisStatus | SentinelStatus;
type ObservedHosts = Pick<Snapshot, "nodes" | "sentinels" | "hostByNode" | "unreachableHosts">;

/** A host whose agent does not respond, and what the queries of its servers reveal about it. */
export interface UnreachableHost {
  name: string;
  reason: string;
  /**
   * - `agent-down`: at least one of its servers replies.
   * - `refusing`: the host is up, but nothing listens on the cluster's ports.
   * - `silent`: nothing replies. The host is down, or the network is broken.
   */
  condition: "agent-down" | "refusing" | "silent";
  /** Its data node and its Sentinel. */
  servers: ServerStatus[];
}

/** Classifies the hosts whose agent does not respond. Empty with runtimes that have no agents. */
export function listUnreachableHosts(snapshot: ObservedHosts): UnreachableHost[] {
  const { nodes, sentinels, hostByNode, unreachableHosts = [] } = snapshot;
  return [...unreachableHosts].map(([name, reason]) => {
    const servers = [...nodes, ...sentinels].filter(({ node }) => hostByNode?.get(node) === name);
    const isRefusing = servers.every(({ queryFailure }) => queryFailure === "rejected");
    const condition = servers.some(hasReplied) ? "agent-down" : isRefusing ? "refusing" : "silent";
    return { name, reason, condition, servers };
  });
}

/** Returns true if the server sent any reply, even an error. */
export function hasReplied(status: ServerStatus): boolean {
  if (status.queryFailure === undefined || status.authError) return true;
  return "state" in status && (status.state === "loading" || status.isInScript === true);
}

/** Returns false only if the server is known to have no process. */
export function canBeRunning({ pid, isProcessUnknown }: ServerStatus): boolean {
  return pid !== null || isProcessUnknown === true;
}

/** Returns the status of the supervisor that is responsible for a node. */
export function getNodeSupervisor(
  { supervisor, hostByNode }: Snapshot,
  node: NodeId | null,
): SupervisorStatus {
  const host = node === null ? undefined : hostByNode?.get(node);
  if (supervisor.perHost === undefined || host === undefined) return supervisor;
  const unknown = { running: false, pid: null, startedAt: null };
  return supervisor.perHost.find(({ hostName }) => hostName === host) ?? unknown;
}

/** Names one or more hosts for a message: `host a`, or `hosts a, b`. */
export function formatHostNames(names: readonly string[]): string {
  return `${names.length === 1 ? "host" : "hosts"} ${names.join(", ")}`;
}
