import type { ClusterNode, Topology } from "../topology/model.ts";
import { queryNodeBatch, type NodeReply, type ObserveOptions, type BatchCommand } from "./ask.ts";
import { assembleSnapshot } from "./assemble.ts";
import { buildRedisStatus } from "./redis-seen.ts";
import { buildSentinelStatus } from "./sentinel-seen.ts";
import type { NodeProcess, RuntimeStatus, Snapshot } from "./snapshot.ts";
import { parseInfo, getServerInfo } from "../redis/info.ts";
import { RedisError } from "../redis/redis-error.ts";

/**
 * Looks at the whole cluster once.
 *
 * Asks every node and Sentinel in parallel, one round trip each. Never throws for a dead, hung or
 * foreign node: that is a value in the snapshot. Nothing is told of a foreign one but that it answers.
 */
export async function collectSnapshot(
  topology: Topology,
  facts: RuntimeStatus,
  options: ObserveOptions,
): Promise<Snapshot> {
  const processes = new Map(facts.processes.map((process) => [process.node, process]));
  const managedPids = new Set(facts.processes.flatMap(({ serves }) => serves ?? []));
  const collectStatus = async <T>(
    node: ClusterNode,
    commands: BatchCommand[],
    buildStatus: (process: NodeProcess, reply: NodeReply) => T,
  ): Promise<T> => {
    const process = getNodeProcess(processes, node);
    const reply = await queryNodeBatch(node, commands, options);
    if (!isForeignListener(process, reply, managedPids)) return buildStatus(process, reply);
    return {
      ...buildStatus(process, createDisplacedReply(`${node.host}:${node.port}`)),
      foreign: "another process",
    };
  };
  // Where everybody is meant to come in, it is no question.
  const aclCommands: BatchCommand[] = options.access.password === null ? [] : [["ACL", "GETUSER", "default"]];
  const redisCommands = [...REDIS_STATUS_COMMANDS, ...aclCommands];
  const sentinelCommands = [...listSentinelStatusCommands(topology.name), ...aclCommands];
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
  return assembleSnapshot(topology, facts, { nodes, sentinels, observedAt: options.clock.now() });
}

// One parameter each and no section list: CONFIG GET takes several since 7.0 only, as INFO does.
const REDIS_STATUS_COMMANDS: BatchCommand[] = [
  ["INFO"],
  ["CONFIG", "GET", "replica-priority"],
  ["CONFIG", "GET", "min-replicas-to-write"],
  // For its number alone: exporters may not ask, since it shows keys and values.
  ["SLOWLOG", "GET", "1"],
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

/** A node that the runtime knows nothing of: it may still answer. */
function getNodeProcess(processes: Map<string, NodeProcess>, node: ClusterNode): NodeProcess {
  return (
    processes.get(node.id) ?? {
      node: node.id,
      state: "stopped",
      pid: null,
      startedAt: null,
      reason: null,
      wanted: false,
      gaveUp: false,
    }
  );
}

/**
 * Whether somebody else answers at a node's address than the process that this cluster has started for it: another
 * directory's cluster, say, with the same default ports.
 *
 * @param own what all nodes of the cluster serve as: one of them at another's address is no stranger
 */
export function isForeignListener(
  process: NodeProcess,
  reply: NodeReply,
  managedPids: ReadonlySet<number>,
): boolean {
  if ("error" in reply && reply.error.kind === "stranger") return true;
  if (process.serves === undefined) return false;
  if ("error" in reply) return process.serves === null && LIVE_SERVER_ERROR_KINDS.has(reply.error.kind);
  const [info] = reply.replies;
  // Its first section alone: all of it is read later, and once is enough.
  const [server = ""] = typeof info === "string" ? info.split("\r\n\r\n", 1) : [];
  const { pid } = getServerInfo(parseInfo(server));
  return pid !== null && !managedPids.has(pid);
}

/** The kinds of error that only a living server gives to a client that it does not know. */
const LIVE_SERVER_ERROR_KINDS = new Set<RedisError["kind"]>(["auth", "loading", "reply", "tls", "closed"]);

/** A node's own reply while somebody else answered: nothing. */
function createDisplacedReply(address: string): NodeReply {
  return { error: new RedisError("refused", `asking ${address}`, "another process answers there") };
}
