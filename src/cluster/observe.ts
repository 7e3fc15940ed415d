import type { ClusterNode, Topology } from "../topology/model.ts";
import { ask, type NodeReply, type ObserveOptions, type Question } from "./ask.ts";
import { assemble } from "./assemble.ts";
import { redisSeen } from "./redis-seen.ts";
import { sentinelSeen } from "./sentinel-seen.ts";
import type { NodeProcess, RuntimeFacts, Snapshot } from "./snapshot.ts";
import { parseInfo, serverInfo } from "../redis/info.ts";
import { RedisError } from "../redis/redis-error.ts";

/**
 * Looks at the whole cluster once.
 *
 * Asks every node and Sentinel in parallel, one round trip each. Never throws for a dead, hung or
 * foreign node: that is a value in the snapshot. Nothing is told of a foreign one but that it answers.
 */
export async function observe(
  topology: Topology,
  facts: RuntimeFacts,
  options: ObserveOptions,
): Promise<Snapshot> {
  const processes = new Map(facts.processes.map((process) => [process.node, process]));
  const own = new Set(facts.processes.flatMap(({ serves }) => serves ?? []));
  const see = async <T>(
    node: ClusterNode,
    questions: Question[],
    seen: (process: NodeProcess, heard: NodeReply) => T,
  ): Promise<T> => {
    const process = processOf(processes, node);
    const heard = await ask(node, questions, options);
    if (!isForeign(process, heard, own)) return seen(process, heard);
    return { ...seen(process, noReply(`${node.host}:${node.port}`)), foreign: "another process" };
  };
  // Where everybody is meant to come in, it is no question.
  const access: Question[] = options.access.password === null ? [] : [["ACL", "GETUSER", "default"]];
  const askRedis = [...REDIS_QUESTIONS, ...access];
  const askSentinel = [...sentinelQuestions(topology.name), ...access];
  const [nodes, sentinels] = await Promise.all([
    Promise.all(
      topology.redis.nodes.map((node) =>
        see(node, askRedis, (process, heard) => redisSeen(node, process, heard)),
      ),
    ),
    Promise.all(
      topology.sentinel.nodes.map((node) =>
        see(node, askSentinel, (process, heard) => sentinelSeen(topology, node, process, heard)),
      ),
    ),
  ]);
  return assemble(topology, facts, { nodes, sentinels, observedAt: options.clock.now() });
}

// One parameter each and no section list: CONFIG GET takes several since 7.0 only, as INFO does.
const REDIS_QUESTIONS: Question[] = [
  ["INFO"],
  ["CONFIG", "GET", "replica-priority"],
  ["CONFIG", "GET", "min-replicas-to-write"],
  // For its number alone: exporters may not ask, since it shows keys and values.
  ["SLOWLOG", "GET", "1"],
];

function sentinelQuestions(name: string): Question[] {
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
function processOf(processes: Map<string, NodeProcess>, node: ClusterNode): NodeProcess {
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
export function isForeign(process: NodeProcess, heard: NodeReply, own: ReadonlySet<number>): boolean {
  if ("error" in heard && heard.error.kind === "stranger") return true;
  if (process.serves === undefined) return false;
  if ("error" in heard) return process.serves === null && ANSWERS.has(heard.error.kind);
  const [info] = heard.replies;
  // Its first section alone: all of it is read later, and once is enough.
  const [server = ""] = typeof info === "string" ? info.split("\r\n\r\n", 1) : [];
  const { pid } = serverInfo(parseInfo(server));
  return pid !== null && !own.has(pid);
}

/** The kinds of error that only a living server gives to a client that it does not know. */
const ANSWERS = new Set<RedisError["kind"]>(["auth", "loading", "reply", "tls", "closed"]);

/** A node's own reply while somebody else answered: nothing. */
function noReply(address: string): NodeReply {
  return { error: new RedisError("refused", `asking ${address}`, "another process answers there") };
}
