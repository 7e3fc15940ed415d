import { getContainerName, getVolumeName } from "../../config/settings/docker-settings.ts";
import { getDefaultMemoryLimit, type ResourceSettings } from "../../config/settings/container-settings.ts";
import {
  CONTAINER_CONFIG_DIR,
  CONTAINER_NODE_DIR,
  CONTAINER_TLS_DIR,
  CONTAINER_TLS_FILES,
} from "../../config/container-view.ts";
import {
  usesBridgeNetwork,
  getMaxMemory,
  type ClusterNode,
  type RedisNode,
  type Topology,
} from "../../config/topology.ts";
import { formatHostPort, parseBindEntry, isWildcardAddress } from "../../config/names-and-addresses.ts";
import { getNodeSubnetAddress } from "../../config/docker-subnet.ts";
import { getEngineBinaryName } from "../../config/settings/server-engine.ts";
import { formatSize } from "../../base/units.ts";
import {
  getLocalConnectHost,
  buildRedisCliTlsArgs,
  buildTlsEnv,
  SKIP_HOSTNAME_OPTION,
  buildContainerStartEnv,
  CONTAINER_PID_FILE,
  CONTAINER_RESTART_DELAY_SECONDS,
} from "../node-start-env.ts";

export type ComposeMapping = Record<string, unknown>;

/**
 * The Docker labels that identify the cluster's containers and volumes. Only those created by `vedette up`
 * have `owner`.
 */
export const DOCKER_LABELS = {
  cluster: "io.vedette.cluster",
  node: "io.vedette.node",
  owner: "io.vedette.owner",
} as const;

/** The directory of the configuration templates and the start script, relative to the Compose file. */
export const COMPOSE_CONFIG_DIR = "config/docker";

/** The Docker secret for the Redis password: its name in the Compose file and its mount path. */
export const REDIS_PASSWORD_SECRET = { name: "redis_password", file: "/run/secrets/redis_password" } as const;

/**
 * The names of the Docker secrets with the ACL user directives, which the start script appends to a node's
 * template.
 */
const ACL_SECRET_NAMES = { redis: "redis_users", sentinel: "sentinel_users" } as const;

/** The file with the ACL users, in a node's certificate directory. */
export const NODE_USERS_FILE = "users.conf";

/** The user that runs the server and owns `/data` in the official Redis and Valkey images. */
export const CONTAINER_SERVER_USER = "999:999";

/**
 * The stop grace period, after which the engine kills the container. With AOF enabled, this loses no data.
 */
const STOP_GRACE_PERIOD = "2m";
/**
 * The stop grace period without AOF. A kill would lose unsaved data, and saving a large data set takes a long
 * time.
 */
const RDB_STOP_GRACE_PERIOD = "20m";

/** Returns the Compose settings that all Redis and Sentinel containers share. */
export function createNodeComposeDefaults(topology: Topology): ComposeMapping {
  return {
    image: topology.images.redis,
    entrypoint: ["sh", `${CONTAINER_CONFIG_DIR}/node-start.sh`, CONTAINER_NODE_DIR],
    user: CONTAINER_SERVER_USER,
    init: true,
    restart: "unless-stopped",
    stop_signal: "SIGTERM",
    stop_grace_period: STOP_GRACE_PERIOD,
    ...createHardeningSettings(),
    ...(isAuthEnabled(topology) && { secrets: [REDIS_PASSWORD_SECRET.name] }),
    ...(!usesBridgeNetwork(topology) && { network_mode: "host" }),
    logging: createComposeLogging(topology),
  };
}

/**
 * Returns the hardening settings for a container. Creates new arrays on each call, because the YAML library
 * would write shared ones as aliases.
 */
export function createHardeningSettings(): ComposeMapping {
  return { read_only: true, tmpfs: ["/tmp"], cap_drop: ["ALL"], security_opt: ["no-new-privileges:true"] };
}

/** Returns a container's Compose logging settings, with log rotation by the engine. */
export function createComposeLogging({ logs }: Topology): ComposeMapping {
  return {
    driver: "json-file",
    options: {
      "max-size": formatSize(logs.maxBytes).replace(/b$/, ""),
      "max-file": String(logs.keep + 1),
    },
  };
}

/**
 * Returns the environment variables that have the same value for all `nodes`. The nodes must come from the
 * container topology.
 */
export function getSharedNodeEnv(topology: Topology, nodes: readonly ClusterNode[]): ComposeMapping {
  const [first = {}, ...others] = nodes.map((node) => buildNodeEnv(topology, node));
  const sharedEntries = Object.entries(first).filter(([name, value]) =>
    others.every((env) => env[name] === value),
  );
  return Object.fromEntries(sharedEntries);
}

/**
 * Returns the Compose service for one node. `index` is its position among the nodes of its kind, and `node`
 * must come from the container topology.
 */
export function createNodeComposeService(
  topology: Topology,
  { node, index, bind, dir }: { node: ClusterNode; index: number; bind: readonly string[]; dir: string },
  shared: ComposeMapping,
): ComposeMapping {
  const nodeEnv = Object.entries(buildNodeEnv(topology, node)).filter(([name]) => !(name in shared));
  return {
    container_name: getContainerName(topology.name, node.id),
    ...(usesBridgeNetwork(topology) && {
      hostname: node.id,
      networks: {
        "redis-network": { ipv4_address: getNodeSubnetAddress(topology.docker.subnet, node.kind, index) },
      },
      ports: bind.map((entry) => formatPublishedPort(entry, node.port)),
    }),
    environment: { "<<": shared, ...Object.fromEntries(nodeEnv) },
    ...(hasAclUsers(topology) && { secrets: [REDIS_PASSWORD_SECRET.name, ACL_SECRET_NAMES[node.kind]] }),
    volumes: [
      `${getComposeVolumeKey(node)}:/data`,
      `./${COMPOSE_CONFIG_DIR}:${CONTAINER_CONFIG_DIR}:ro,z`,
      ...listTlsMounts(topology, node.id, dir),
    ],
    healthcheck: createHealthcheck(topology, node),
    ...(node.kind === "redis" && createResourceLimits(topology.resources, node)),
    ...(node.kind === "redis" && !node.appendOnly && { stop_grace_period: RDB_STOP_GRACE_PERIOD }),
    labels: createNodeLabels(topology, node),
  };
}

/**
 * Returns the Compose secrets of the nodes: the password and, with ACLs, the user files. `dir` is where
 * Vedette writes those files.
 */
export function createNodeComposeSecrets(
  topology: Topology,
  passwordFile: string | null,
  dir: string,
): ComposeMapping {
  // All nodes of one kind have the same users.
  const firstOfEachKind = hasAclUsers(topology) ? [topology.redis.nodes[0], topology.sentinel.nodes[0]] : [];
  return {
    ...(passwordFile !== null && { [REDIS_PASSWORD_SECRET.name]: { file: passwordFile } }),
    ...Object.fromEntries(
      firstOfEachKind.map(({ id, kind }) => [
        ACL_SECRET_NAMES[kind],
        { file: `${dir}/tls/${id}/${NODE_USERS_FILE}` },
      ]),
    ),
  };
}

/** Returns true if the cluster requires authentication, with either a shared password or ACL users. */
export function isAuthEnabled({ security }: Topology): boolean {
  return security.auth !== "off";
}

/** Returns true if the cluster authenticates with ACL users. */
export function hasAclUsers({ security }: Topology): boolean {
  return security.auth === "acl";
}

/**
 * Returns the volume mount for a certificate directory, or nothing without TLS. The directory is named after
 * a node, or `client` for Vedette's own certificate.
 */
export function listTlsMounts({ security }: Topology, certName: string, dir: string): string[] {
  return security.tls === null ? [] : [`${dir}/tls/${certName}:${CONTAINER_TLS_DIR}:ro,z`];
}

/**
 * Returns the environment variables that point a container's processes to the password and TLS files for
 * connecting to nodes.
 */
export function buildAccessEnv(topology: Topology): Record<string, string> {
  return {
    ...(isAuthEnabled(topology) && { SECRET_FILE: REDIS_PASSWORD_SECRET.file }),
    ...(topology.security.tls !== null && buildTlsEnv(CONTAINER_TLS_FILES)),
  };
}

/** Returns the key of a node's data volume in the Compose file. */
export function getComposeVolumeKey(node: ClusterNode): string {
  return `${node.id}-data`;
}

/** Returns the Compose definition of a node's data volume. */
export function createNodeVolume(topology: Topology, node: ClusterNode): ComposeMapping {
  return { name: getVolumeName(topology.name, node.id), labels: createNodeLabels(topology, node) };
}

/**
 * Returns the file name of a node's configuration template, such as `redis-master.conf` or `sentinel-1.conf`.
 */
export function getNodeConfigFileName(node: ClusterNode): string {
  return `${node.id.replace(/^redis-sentinel/, "sentinel")}.conf`;
}

/**
 * Returns the variables that the base Compose file passes to a node's start script, with `$` escaped to
 * prevent interpolation.
 */
function buildNodeEnv(topology: Topology, node: ClusterNode): Record<string, string> {
  const values = {
    ...buildContainerStartEnv(topology, node),
    TEMPLATE: `${CONTAINER_CONFIG_DIR}/${getNodeConfigFileName(node)}`,
    ...buildAccessEnv(topology),
    ...(hasAclUsers(topology) && { USERS_FILE: `/run/secrets/${ACL_SECRET_NAMES[node.kind]}` }),
    ...(node.kind === "redis" && { RESTART_GRACE: CONTAINER_RESTART_DELAY_SECONDS }),
  };
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, escapeComposeValue(value)]));
}

/** Returns a Compose port mapping that publishes a container port on the address of a `bind` entry. */
export function formatPublishedPort(bindEntry: string, port: number): string {
  const address = parseBindEntry(bindEntry);
  const host = isWildcardAddress(address) ? (address.includes(":") ? "::" : "0.0.0.0") : address;
  return `${formatHostPort({ host, port })}:${port}`;
}

/**
 * Returns a node's Compose health check. The password is passed to `redis-cli` in the environment, because
 * every local user can read process arguments.
 */
function createHealthcheck(topology: Topology, node: ClusterNode): ComposeMapping {
  const binary = getEngineBinaryName(topology.engine, "redis-cli");
  const skipName = `$$(${binary} ${SKIP_HOSTNAME_OPTION} --version >/dev/null 2>&1 && echo ${SKIP_HOSTNAME_OPTION})`;
  // A generated certificate lists the address.
  const hasOwnCertificate = topology.security.tls?.providedFiles != null;
  const options = [
    ...(hasAclUsers(topology) ? ["--user", "operator"] : []),
    ...(topology.security.tls === null ? [] : buildRedisCliTlsArgs(CONTAINER_TLS_FILES)),
    ...(hasOwnCertificate ? [skipName] : []),
  ];
  const auth = isAuthEnabled(topology) ? `REDISCLI_AUTH=$$(cat ${REDIS_PASSWORD_SECRET.file}) ` : "";
  const guard = isAuthEnabled(topology) ? buildServerStartedGuard(topology) : "";
  const cli = [binary, ...options].join(" ");
  return {
    // The exit code of `redis-cli` does not distinguish `PONG` from errors such as `NOAUTH` or `LOADING`.
    test: [
      "CMD-SHELL",
      `${guard}test "$$(${auth}${cli} -h ${getLocalConnectHost(node)} -p ${node.port} ping)" = PONG`,
    ],
    // Each check starts a process in the container, which costs far more than the `PING` itself.
    interval: "10s",
    timeout: "3s",
    retries: 2,
    start_period: "30s",
  };
}

/**
 * Returns a shell guard that fails while the start script is still waiting. With host networking, another
 * process could hold the port during that time and would receive the password. The guard uses the PID file,
 * because PID 1 is the engine's init process.
 */
function buildServerStartedGuard(topology: Topology): string {
  return usesBridgeNetwork(topology)
    ? ""
    : `grep -qvx sh "/proc/$$(cut -d' ' -f1 ${CONTAINER_PID_FILE})/comm" && `;
}

/**
 * Returns a Redis container's CPU and memory limits. The default memory limit exceeds `maxmemory` to allow
 * for saves and buffers, because the kernel kills the process at that limit.
 */
function createResourceLimits({ memoryBytes, cpus }: ResourceSettings, node: RedisNode): ComposeMapping {
  const memory = memoryBytes ?? getDefaultMemoryLimit(getMaxMemory(node));
  return {
    ...(memory !== null && { mem_limit: formatSize(memory) }),
    ...(cpus !== null && { cpus }),
  };
}

function createNodeLabels(topology: Topology, node: ClusterNode): ComposeMapping {
  return { [DOCKER_LABELS.cluster]: topology.name, [DOCKER_LABELS.node]: node.id };
}

/** Escapes `$` so that Compose does not interpolate it as a variable. */
export function escapeComposeValue(text: string): string {
  return text.replaceAll("$", "$$$$");
}
