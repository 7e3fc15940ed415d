import { START_FENCE_MIN_REPLICAS } from "../config/settings/durability.ts";
import { getFenceTiming, MIN_FENCE_DOWN_AFTER_MS } from "../config/settings/fence-timing.ts";
import {
  usesBridgeNetwork,
  getSentinelMajority,
  getDirectiveValue,
  type ClusterNode,
  type RedisNode,
  type Topology,
} from "../config/topology.ts";
import type { TlsFiles } from "../config/settings/security-settings.ts";
import { shellQuote } from "../base/shell-quote.ts";
import { CONTAINER_NODE_DIR } from "../config/container-view.ts";
import { getEngineBinaryName } from "../config/settings/server-engine.ts";
import { getAclContext } from "../config/server-user.ts";

/** The paths of the files and binaries that a node's start script uses. */
interface NodeStartPaths {
  conf: string;
  pid: string;
  server: string;
  cli: string;
  wait: string;
  hold: string;
  force: string;
}

/** Returns the environment variables that `assets/node-start.sh` needs to start a node. */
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

/**
 * The PID file in a container or pod. Its first field is the PID of the server, or of the start script before
 * it executes the server.
 */
export const CONTAINER_PID_FILE = "/tmp/node.pid";

/**
 * The restart delay for a node in a container, in seconds. Docker and the kubelet restart a dead master
 * immediately, and a supervisor on a busy host needs this time to set a restart hold or request a failover.
 */
export const CONTAINER_RESTART_DELAY_SECONDS = "1";

/**
 * Returns the environment for `assets/node-start.sh` in a container or pod. `topology` and `node` must have
 * the addresses and paths that apply inside it.
 */
export function buildContainerStartEnv(topology: Topology, node: ClusterNode): Record<string, string> {
  const { engine } = topology;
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

/** Returns the additional environment of a node that `assets/node-runner.sh` runs and its platform restarts. */
export function buildNodeRunnerEnv({ failover, sentinel }: Topology): Record<string, string> {
  return {
    RESTART_GRACE: CONTAINER_RESTART_DELAY_SECONDS,
    FAILOVER_PROPAGATE: failover.propagate ? "on" : "off",
    FENCE_DOWN_AFTER: String(getFenceTiming(sentinel.downAfterMs).downAfterMs),
    FENCE_MIN_DOWN_AFTER: String(MIN_FENCE_DOWN_AFTER_MS),
  };
}

/**
 * Renders a shell file with the other nodes' addresses. Containers read it at each
 * start, because their environment is fixed at creation.
 */
export function renderPeerEnvFile(topology: Topology): string {
  const hostNetwork = !usesBridgeNetwork(topology) && { SINGLE_HOST: "yes" };
  return renderShellVariables({ ...buildPeerAddressEnv(topology), ...hostNetwork });
}

/** Renders variables as assignments that a shell can source. */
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
    DATA_DIR: node.dataDir,
    AOF_DIR: getDirectiveValue(node, "appenddirname") ?? "appendonlydir",
    AOF_FILE: getDirectiveValue(node, "appendfilename") ?? "appendonly.aof",
    RDB_FILE: getDirectiveValue(node, "dbfilename") ?? "dump.rdb",
    REDIS_CLI: paths.cli,
    ...(topology.security.auth === "acl" && { CLI_USER: getAclContext(topology).scriptUser }),
    WAIT_FILE: paths.wait,
    HOLD_FILE: paths.hold,
    FORCE_FILE: paths.force,
  };
}

/** Returns the environment variables with the TLS files that the start script passes to `redis-cli`. */
export function buildTlsEnv({ ca, cert, key }: TlsFiles): Record<string, string> {
  return { TLS_CA: ca, TLS_CERT: cert, TLS_KEY: key };
}

/** Makes the tools of Redis 8.12 verify only the CA, like earlier ones, which reject it. See `assets/lib/redis-cli.sh`. */
export const SKIP_HOSTNAME_OPTION = "--no-verify-hostname";

/** Returns the TLS arguments for `redis-cli` and `redis-benchmark`. */
export function buildRedisCliTlsArgs({ ca, cert, key }: TlsFiles): string[] {
  return ["--tls", "--cacert", ca, "--cert", cert, "--key", key];
}

/**
 * Returns an address at which a node is reachable from its own host: its first bind address, or loopback for
 * a wildcard.
 */
export function getLocalConnectHost(node: ClusterNode): string {
  const first = (node.bind[0] ?? node.host).replace(/^-/, "");
  if (first === "*" || first === "0.0.0.0") return "127.0.0.1";
  return first === "::" || first === "::*" ? "::1" : first;
}

/** Returns whether the content of a hold file (null if there is none) is in effect at `nowMs`. Mirrors `is_hold_active` in assets/lib/common.sh. */
export function isRestartHoldActive(line: string | null, nowMs: number): boolean {
  const remainingMs = Number.parseInt(line ?? "", 10) * 1000 - nowMs;
  // A restart hold never lasts an hour, so a larger value means that the clock was set back.
  return remainingMs > 0 && remainingMs < 3_600_000;
}

/**
 * Formats a restart hold as `assets/node-start.sh` reads it: the expiry in Unix seconds, rounded up, and the
 * reason on the same line.
 */
export function formatRestartHold(untilMs: number, reason: string): string {
  return `${Math.ceil(untilMs / 1000)} ${reason.replace(/\s+/g, " ")}\n`;
}
