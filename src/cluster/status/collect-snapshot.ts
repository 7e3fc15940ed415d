import type { ClusterNode, Topology } from "../../config/topology.ts";
import {
  queryNodeBatch,
  type NodeBatchResult,
  type ObserveOptions,
  type BatchCommand,
} from "./batch-query.ts";
import { assembleSnapshot } from "./assemble-snapshot.ts";
import { buildRedisStatus } from "./redis-status.ts";
import { buildSentinelStatus } from "./sentinel-status.ts";
import type { NodeProcess, ProcessAndStoredState, Snapshot } from "../snapshot.ts";
import { parseInfo, getServerInfo } from "../../redis/info.ts";
import { RedisError } from "../../redis/redis-error.ts";

/**
 * Queries all data nodes and Sentinels in parallel, one round trip each, and returns a snapshot of the
 * cluster.
 *
 * Never throws for a dead, hung or foreign node; the snapshot records that state. Replies from a foreign
 * process are discarded, and only its presence is recorded.
 *
 * @param pendingFacts if this is a promise, the queries run while it is pending
 */
export async function collectSnapshot(
  topology: Topology,
  pendingFacts: ProcessAndStoredState | Promise<ProcessAndStoredState>,
  options: ObserveOptions,
): Promise<Snapshot> {
  const collectStatus = async <T>(
    node: ClusterNode,
    commands: BatchCommand[],
    buildStatus: (process: NodeProcess, reply: NodeBatchResult) => T,
  ): Promise<T> => {
    const [{ processes }, reply] = await Promise.all([pendingFacts, queryNodeBatch(node, commands, options)]);
    const process = getNodeProcess(processes, node);
    const managedPids = listServerPids(processes, process.hostName);
    if (!isForeignListener(process, reply, managedPids)) return buildStatus(process, reply);
    return {
      ...buildStatus(process, createDisplacedReply(`${node.host}:${node.port}`)),
      foreignListener: "another process",
    };
  };
  // A cluster without a password is meant to be open, so there is no need to check the default user.
  const aclCommands: BatchCommand[] = options.access.password === null ? [] : [["ACL", "GETUSER", "default"]];
  const redisCommands = [...REDIS_STATUS_COMMANDS, ...aclCommands];
  const sentinelCommands = [...listSentinelStatusCommands(topology.name), ...aclCommands];
  const startedAt = options.clock.now();
  const [nodes, sentinels] = await Promise.all([
    Promise.all(
      topology.redis.nodes.map((node) =>
        collectStatus(node, redisCommands, (process, reply) => buildRedisStatus(node, process, reply)),
      ),
    ),
    Promise.all(
      topology.sentinel.nodes.map((node) =>
        collectStatus(node, sentinelCommands, (process, reply) =>
          buildSentinelStatus(topology, node, process, reply),
        ),
      ),
    ),
  ]);
  const facts = await pendingFacts;
  return {
    ...assembleSnapshot(topology, facts, { nodes, sentinels, observedAt: options.clock.now() }),
    startedAt,
  };
}

// CONFIG GET accepts several parameters, and INFO several sections, only since Redis 7.0. Add no command whose
// reply a client controls, such as SLOWLOG GET: a huge client name would make the node look unreachable.
const REDIS_STATUS_COMMANDS: BatchCommand[] = [
  ["INFO"],
  ["CONFIG", "GET", "replica-priority"],
  ["CONFIG", "GET", "min-replicas-to-write"],
];

function listSentinelStatusCommands(name: string): BatchCommand[] {
  return [
    ["INFO"],
    ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name],
    ["SENTINEL", "MASTER", name],
    ["SENTINEL", "REPLICAS", name],
    ["SENTINEL", "SENTINELS", name],
    ["SENTINEL", "CKQUORUM", name],
    ["SENTINEL", "DEBUG"],
  ];
}

/**
 * Returns the node's process, or a stopped placeholder if the runtime knows none. Such a node may still
 * reply.
 */
function getNodeProcess(processes: readonly NodeProcess[], node: ClusterNode): NodeProcess {
  return (
    processes.find((process) => process.node === node.id) ?? {
      node: node.id,
      state: "stopped",
      pid: null,
      startedAt: null,
      reason: null,
      shouldRun: false,
      isInBackoff: false,
    }
  );
}

/** Returns the PIDs of the managed servers on one host. The same PID on another host is another process. */
function listServerPids(processes: readonly NodeProcess[], host: string | undefined): Set<number> {
  return new Set(
    processes.flatMap(({ serverPid, hostName }) => (hostName === host ? (serverPid ?? []) : [])),
  );
}

/**
 * Returns true if the reply from a node's address came from a process that this cluster did not start, such
 * as another directory's cluster with the same default ports.
 *
 * @param managedPids the server PIDs of all managed nodes on its host; a managed node on another node's address is not
 *   foreign
 */
export function isForeignListener(
  process: NodeProcess,
  reply: NodeBatchResult,
  managedPids: ReadonlySet<number>,
): boolean {
  if ("error" in reply && reply.error.kind === "foreign-listener") return true;
  if (process.serverPid === undefined) return false;
  if ("error" in reply) return process.serverPid === null && LIVE_SERVER_ERROR_KINDS.has(reply.error.kind);
  const [info] = reply.replies;
  // Parse only the first section here. The full reply is parsed later.
  const [server = ""] = typeof info === "string" ? info.split("\r\n\r\n", 1) : [];
  const { pid } = getServerInfo(parseInfo(server));
  return pid !== null && !managedPids.has(pid);
}

/** Error kinds that prove that a server is listening on the address. */
const LIVE_SERVER_ERROR_KINDS = new Set<RedisError["kind"]>(["auth", "loading", "reply", "tls", "closed"]);

/** Creates the error reply that is recorded for a node whose address is in use by a foreign process. */
function createDisplacedReply(address: string): NodeBatchResult {
  return {
    error: new RedisError("refused", `querying ${address}`, "another process is listening on this address"),
  };
}
