import { START_FENCE } from "../topology/durability.ts";
import {
  isBridged,
  majority,
  settingOf,
  type ClusterNode,
  type RedisNode,
  type Topology,
} from "../topology/model.ts";
import type { TlsFiles } from "../topology/security.ts";
import { shellQuote } from "./shell-word.ts";
import { INSIDE_NODE } from "../topology/container-view.ts";
import type { Engine } from "../topology/docker.ts";

/** Where one node's files and programs are, for the process that starts it. */
interface StartPlaces {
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

/** The pid file in a container or a pod. Its first word is the server's process, or that of the script that has yet to become it. */
export const PID_INSIDE = "/tmp/node.pid";

/** Docker and the kubelet restart a dead master at once; a steward on a busy machine needs this long to hold it back, or to ask for a failover: s. */
export const RESTART_GRACE = "1";

/** As `startFacts`, in a container or a pod; `topology` and `node` as they are inside. */
export function factsInside(topology: Topology, node: ClusterNode): Record<string, string> {
  const { engine } = topology.docker;
  return startFacts(topology, node, {
    conf: `${INSIDE_NODE}/${node.kind}.conf`,
    pid: PID_INSIDE,
    server: programName(engine, "redis-server"),
    cli: programName(engine, "redis-cli"),
    wait: `${INSIDE_NODE}/wait`,
    hold: `${INSIDE_NODE}/hold`,
    force: `${INSIDE_NODE}/force`,
  });
}

/** The programs of an image are called after the engine. */
export function programName(engine: Engine, program: string): string {
  return program.replace(/^redis-/, `${engine}-`);
}

/** Where the others are and with what they let a node in: of containers, whose environment stays as it was when they were made. */
export function renderPlaces(topology: Topology, login: Record<string, string>): string {
  const hostNetwork = !isBridged(topology) && { SINGLE_HOST: "yes" };
  return shellLines({ ...placesOf(topology), ...hostNetwork, ...login });
}

/** Facts as a file that a shell sources. */
export function shellLines(facts: Record<string, string>): string {
  return Object.entries(facts)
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

/** Returns whether the content of a hold file (null if there is none) is in effect at `nowMs`. Mirrors `held` in assets/node-start.sh. */
export function isHoldActive(line: string | null, nowMs: number): boolean {
  const remainingMs = Number.parseInt(line ?? "", 10) * 1000 - nowMs;
  // No hold is taken for an hour, so the clock has been set back.
  return remainingMs > 0 && remainingMs < 3_600_000;
}

/** A hold as assets/node-start.sh reads it. */
export function holdLine(untilMs: number, reason: string): string {
  return `${Math.ceil(untilMs / 1000)} ${reason.replace(/\s+/g, " ")}\n`;
}
