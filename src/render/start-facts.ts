import { START_FENCE_MIN_REPLICAS } from "../topology/durability.ts";
import {
  usesBridgeNetwork,
  getSentinelMajority,
  getDirectiveValue,
  type ClusterNode,
  type RedisNode,
  type Topology,
} from "../topology/model.ts";
import type { TlsFiles } from "../topology/security.ts";
import { shellQuote } from "./shell-word.ts";
import { CONTAINER_NODE_DIR } from "../topology/container-view.ts";
import type { ServerEngine } from "../topology/docker.ts";

/** Where one node's files and programs are, for the process that starts it. */
interface NodeStartPaths {
  conf: string;
  pid: string;
  server: string;
  cli: string;
  wait: string;
  hold: string;
  force: string;
}

/** The facts that assets/node-start.sh needs, as environment variables. */
export function buildNodeStartEnv(
  topology: Topology,
  node: ClusterNode,
  paths: NodeStartPaths,
): Record<string, string> {
  const common = {
    NODE: node.id,
    KIND: node.kind,
    CONF: paths.conf,
    PID_FILE: paths.pid,
    REDIS_SERVER: paths.server,
    MASTER_NAME: topology.name,
  };
  return node.kind === "sentinel"
    ? { ...common, START_DOWN_AFTER: String(topology.sentinel.startDownAfterMs) }
    : { ...common, ...buildSafeStartEnv(topology, node, paths) };
}

/** The pid file in a container or a pod. Its first word is the server's process, or that of the script that has yet to become it. */
export const CONTAINER_PID_FILE = "/tmp/node.pid";

/** Docker and the kubelet restart a dead master at once; a steward on a busy machine needs this long to hold it back, or to ask for a failover: s. */
export const RESTART_GRACE_SECONDS = "1";

/** As `startFacts`, in a container or a pod; `topology` and `node` as they are inside. */
export function buildContainerStartEnv(topology: Topology, node: ClusterNode): Record<string, string> {
  const { engine } = topology.docker;
  return buildNodeStartEnv(topology, node, {
    conf: `${CONTAINER_NODE_DIR}/${node.kind}.conf`,
    pid: CONTAINER_PID_FILE,
    server: getEngineBinaryName(engine, "redis-server"),
    cli: getEngineBinaryName(engine, "redis-cli"),
    wait: `${CONTAINER_NODE_DIR}/wait`,
    hold: `${CONTAINER_NODE_DIR}/hold`,
    force: `${CONTAINER_NODE_DIR}/force`,
  });
}

/** The programs of an image are called after the engine. */
export function getEngineBinaryName(engine: ServerEngine, binary: string): string {
  return binary.replace(/^redis-/, `${engine}-`);
}

/** Where the others are and with what they let a node in: of containers, whose environment stays as it was when they were made. */
export function renderPeerEnvFile(topology: Topology, accessEnv: Record<string, string>): string {
  const hostNetwork = !usesBridgeNetwork(topology) && { SINGLE_HOST: "yes" };
  return renderShellVariables({ ...buildPeerAddressEnv(topology), ...hostNetwork, ...accessEnv });
}

/** Facts as a file that a shell sources. */
export function renderShellVariables(variables: Record<string, string>): string {
  return Object.entries(variables)
    .map(([name, value]) => `${name}=${shellQuote(value)}\n`)
    .join("");
}

function buildPeerAddressEnv({ redis, sentinel }: Topology) {
  return {
    SENTINELS: sentinel.nodes.map(({ host, port }) => `${host} ${port}\n`).join(""),
    REDIS_NODES: redis.nodes.map(({ id, host, port }) => `${id} ${host} ${port}\n`).join(""),
  };
}

function buildSafeStartEnv(
  topology: Topology,
  node: RedisNode,
  paths: NodeStartPaths,
): Record<string, string> {
  const { SENTINELS, REDIS_NODES } = buildPeerAddressEnv(topology);
  return {
    ADDRESS: `${node.host} ${node.port}`,
    LOCAL_HOST: getLocalConnectHost(node),
    PORT: String(node.port),
    SENTINELS,
    SENTINEL_COUNT: String(topology.sentinel.nodes.length),
    MAJORITY: String(getSentinelMajority(topology)),
    QUORUM: String(topology.sentinel.quorum),
    REDIS_NODES,
    PRIORITY: String(node.priority),
    MIN_REPLICAS: String(node.minReplicas.toWrite),
    MIN_REPLICAS_MAX_LAG: String(node.minReplicas.maxLag),
    FENCE: String(START_FENCE_MIN_REPLICAS),
    APPEND_ONLY: node.appendOnly ? "yes" : "no",
    DATA_DIR: node.dataDir,
    AOF_DIR: getDirectiveValue(node, "appenddirname") ?? "appendonlydir",
    AOF_FILE: getDirectiveValue(node, "appendfilename") ?? "appendonly.aof",
    RDB_FILE: getDirectiveValue(node, "dbfilename") ?? "dump.rdb",
    REDIS_CLI: paths.cli,
    ...(topology.security.auth === "acl" && { CLI_USER: "operator" }),
    WAIT_FILE: paths.wait,
    HOLD_FILE: paths.hold,
    FORCE_FILE: paths.force,
  };
}

/** With what redis-cli speaks TLS, for the start script. */
export function buildTlsEnv({ ca, cert, key }: TlsFiles): Record<string, string> {
  return { TLS_CA: ca, TLS_CERT: cert, TLS_KEY: key };
}

/** The same as arguments, of redis-cli and of redis-benchmark. */
export function buildRedisCliTlsArgs({ ca, cert, key }: TlsFiles): string[] {
  return ["--tls", "--cacert", ca, "--cert", cert, "--key", key];
}

/** An address on which the node can be asked from its own machine. */
export function getLocalConnectHost(node: ClusterNode): string {
  const first = (node.bind[0] ?? node.host).replace(/^-/, "");
  if (first === "*" || first === "0.0.0.0") return "127.0.0.1";
  return first === "::" || first === "::*" ? "::1" : first;
}

/** Returns whether the content of a hold file (null if there is none) is in effect at `nowMs`. Mirrors `held` in assets/node-start.sh. */
export function isHoldActive(line: string | null, nowMs: number): boolean {
  const remainingMs = Number.parseInt(line ?? "", 10) * 1000 - nowMs;
  // No hold is taken for an hour, so the clock has been set back.
  return remainingMs > 0 && remainingMs < 3_600_000;
}

/** A hold as assets/node-start.sh reads it. */
export function formatRestartHold(untilMs: number, reason: string): string {
  return `${Math.ceil(untilMs / 1000)} ${reason.replace(/\s+/g, " ")}\n`;
}
