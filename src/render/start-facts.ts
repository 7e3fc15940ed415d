import { START_FENCE } from "../topology/durability.ts";
import { majority, settingOf, type ClusterNode, type RedisNode, type Topology } from "../topology/model.ts";
import type { TlsFiles } from "../topology/security.ts";
import { shellQuote } from "./shell-word.ts";

/** Where one node's files and programs are, for the process that starts it. */
export interface StartPlaces {
  conf: string;
  pid: string;
  server: string;
  cli: string;
  wait: string;
  hold: string;
  force: string;
}

/** The facts that assets/node-start.sh needs, as environment variables. */
export function startFacts(
  topology: Topology,
  node: ClusterNode,
  places: StartPlaces,
): Record<string, string> {
  const common = {
    NODE: node.id,
    KIND: node.kind,
    CONF: places.conf,
    PID_FILE: places.pid,
    REDIS_SERVER: places.server,
    MASTER_NAME: topology.name,
  };
  return node.kind === "sentinel"
    ? { ...common, START_DOWN_AFTER: String(topology.sentinel.startDownAfterMs) }
    : { ...common, ...safeStartFacts(topology, node, places) };
}

/**
 * Where the others are and with what they let a node in, in lines that a shell reads: of containers, whose environment stays as it was when
 * they were made.
 */
export function renderPlaces(topology: Topology, login: Record<string, string>): string {
  return Object.entries({ ...placesOf(topology), ...login })
    .map(([name, value]) => `${name}=${shellQuote(value)}\n`)
    .join("");
}

function placesOf({ redis, sentinel }: Topology) {
  return {
    SENTINELS: sentinel.nodes.map(({ host, port }) => `${host} ${port}\n`).join(""),
    REDIS_NODES: redis.nodes.map(({ id, host, port }) => `${id} ${host} ${port}\n`).join(""),
  };
}

function safeStartFacts(topology: Topology, node: RedisNode, places: StartPlaces): Record<string, string> {
  const { SENTINELS, REDIS_NODES } = placesOf(topology);
  return {
    ADDRESS: `${node.host} ${node.port}`,
    LOCAL_HOST: reachableBind(node),
    PORT: String(node.port),
    SENTINELS,
    SENTINEL_COUNT: String(topology.sentinel.nodes.length),
    MAJORITY: String(majority(topology)),
    QUORUM: String(topology.sentinel.quorum),
    REDIS_NODES,
    PRIORITY: String(node.priority),
    MIN_REPLICAS: String(node.minReplicas.toWrite),
    MIN_REPLICAS_MAX_LAG: String(node.minReplicas.maxLag),
    FENCE: String(START_FENCE),
    APPEND_ONLY: node.appendOnly ? "yes" : "no",
    DATA_DIR: node.dataDir,
    AOF_DIR: settingOf(node, "appenddirname") ?? "appendonlydir",
    AOF_FILE: settingOf(node, "appendfilename") ?? "appendonly.aof",
    RDB_FILE: settingOf(node, "dbfilename") ?? "dump.rdb",
    REDIS_CLI: places.cli,
    ...(topology.security.auth === "acl" && { CLI_USER: "operator" }),
    WAIT_FILE: places.wait,
    HOLD_FILE: places.hold,
    FORCE_FILE: places.force,
  };
}

/** With what redis-cli speaks TLS, for the start script. */
export function tlsFacts({ ca, cert, key }: TlsFiles): Record<string, string> {
  return { TLS_CA: ca, TLS_CERT: cert, TLS_KEY: key };
}

/** The same as arguments, of redis-cli and of redis-benchmark. */
export function tlsArguments({ ca, cert, key }: TlsFiles): string[] {
  return ["--tls", "--cacert", ca, "--cert", cert, "--key", key];
}

/** An address on which the node can be asked from its own machine. */
export function reachableBind(node: ClusterNode): string {
  const first = (node.bind[0] ?? node.host).replace(/^-/, "");
  if (first === "*" || first === "0.0.0.0") return "127.0.0.1";
  return first === "::" || first === "::*" ? "::1" : first;
}
