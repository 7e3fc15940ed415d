import {
  getContainerName,
  getDefaultMemoryLimit,
  getVolumeName,
  type DockerSettings,
} from "../topology/docker.ts";
import {
  CONTAINER_CONFIG_DIR,
  CONTAINER_NODE_DIR,
  CONTAINER_TLS_DIR,
  CONTAINER_PEERS_FILE,
  CONTAINER_TLS_FILES,
} from "../topology/container-view.ts";
import {
  usesBridgeNetwork,
  getMaxMemory,
  type ClusterNode,
  type RedisNode,
  type Topology,
} from "../topology/model.ts";
import { formatHostPort, parseBindEntry, isWildcardAddress } from "../topology/names.ts";
import { getNodeSubnetAddress } from "../topology/subnet.ts";
import { formatSize } from "../topology/units.ts";
import {
  getLocalConnectHost,
  buildRedisCliTlsArgs,
  buildTlsEnv,
  buildContainerStartEnv,
  getEngineBinaryName,
  CONTAINER_PID_FILE,
  RESTART_GRACE_SECONDS,
} from "./start-facts.ts";

export type ComposeMapping = Record<string, unknown>;

/** Labels by which the cluster's containers and volumes are found; `owner` has only what `vedette up` has made. */
export const DOCKER_LABELS = {
  cluster: "io.vedette.cluster",
  node: "io.vedette.node",
  owner: "io.vedette.owner",
} as const;

/** Where the templates and the start script lie, relative to the Compose file. */
export const COMPOSE_CONFIG_DIR = "config/docker";

/** The password, as Docker mounts it into a container, and the name that the Compose file has for it. */
export const REDIS_PASSWORD_SECRET = { name: "redis_password", file: "/run/secrets/redis_password" } as const;

/** With ACL users: what a node's configuration says of them, which its start script adds to the template. */
const ACL_SECRET_NAMES = { redis: "redis_users", sentinel: "sentinel_users" } as const;

/** Beside a node's certificate, for containers that read at each start how they log in. */
export const NODE_CREDENTIAL_FILES = { password: "password", users: "users.conf" } as const;

/** The user that the official images of Redis and Valkey have for the server, and that owns their /data. */
export const SERVER_USER = "999:999";

/** After that the engine kills, which costs nothing where an append-only file is kept. */
const STOP_GRACE_PERIOD = "2m";
/** Without one it costs what was not saved, and saving much data takes long. */
const RDB_STOP_GRACE_PERIOD = "20m";

/** The settings that the containers of all nodes have in common. */
export function createNodeServiceDefaults(topology: Topology): ComposeMapping {
  return {
    image: topology.docker.images.redis,
    entrypoint: ["sh", `${CONTAINER_CONFIG_DIR}/node-start.sh`, CONTAINER_NODE_DIR],
    user: SERVER_USER,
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

/** Of each container. Made anew each time: lists that are shared would be written as aliases. */
export function createHardeningSettings(): ComposeMapping {
  return { read_only: true, tmpfs: ["/tmp"], cap_drop: ["ALL"], security_opt: ["no-new-privileges:true"] };
}

/** Rotated by the engine. */
export function createComposeLogging({ logs }: Topology): ComposeMapping {
  return {
    driver: "json-file",
    options: {
      "max-size": formatSize(logs.maxBytes).replace(/b$/, ""),
      "max-file": String(logs.keep + 1),
    },
  };
}

/** The environment that all nodes of a kind have in common; `nodes` as they are inside. */
export function getSharedNodeEnv(topology: Topology, nodes: readonly ClusterNode[]): ComposeMapping {
  const [first = {}, ...others] = nodes.map((node) => buildNodeEnv(topology, node));
  const sharedEntries = Object.entries(first).filter(([name, value]) =>
    others.every((env) => env[name] === value),
  );
  return Object.fromEntries(sharedEntries);
}

/** One node's service. `index` counts the nodes of its kind; `node` is as it is inside. */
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
      `${getVolumeKey(node)}:/data`,
      `./${COMPOSE_CONFIG_DIR}:${CONTAINER_CONFIG_DIR}:ro,z`,
      ...listTlsMounts(topology, node.id, dir),
    ],
    healthcheck: createHealthcheck(topology, node),
    ...(node.kind === "redis" && createResourceLimits(topology.docker, node)),
    ...(node.kind === "redis" && !node.appendOnly && { stop_grace_period: RDB_STOP_GRACE_PERIOD }),
    labels: createNodeLabels(topology, node),
  };
}

/** The Compose secrets of nodes: the password, and with ACL users theirs. `dir` is where `vedette` writes them. */
export function createNodeSecrets(
  topology: Topology,
  passwordFile: string | null,
  dir: string,
): ComposeMapping {
  // All of a kind have the same.
  const firstOfEachKind = hasAclUsers(topology) ? [topology.redis.nodes[0], topology.sentinel.nodes[0]] : [];
  return {
    ...(passwordFile !== null && { [REDIS_PASSWORD_SECRET.name]: { file: passwordFile } }),
    ...Object.fromEntries(
      firstOfEachKind.map(({ id, kind }) => [
        ACL_SECRET_NAMES[kind],
        { file: `${dir}/tls/${id}/${NODE_CREDENTIAL_FILES.users}` },
      ]),
    ),
  };
}

export function isAuthEnabled({ security }: Topology): boolean {
  return security.auth !== "off";
}

export function hasAclUsers({ security }: Topology): boolean {
  return security.auth === "acl";
}

/** The directory with a node's certificate, or with `client`, Vedette's own. */
export function listTlsMounts({ security }: Topology, certName: string, dir: string): string[] {
  return security.tls === null ? [] : [`${dir}/tls/${certName}:${CONTAINER_TLS_DIR}:ro,z`];
}

/** As whom, and with what, the programs of a container go to nodes. */
export function buildAccessEnv(topology: Topology): Record<string, string> {
  return {
    ...(isAuthEnabled(topology) && { SECRET_FILE: REDIS_PASSWORD_SECRET.file }),
    ...(topology.security.tls !== null && buildTlsEnv(CONTAINER_TLS_FILES)),
  };
}

/** The same for containers that read it from a file, with those that are not theirs now empty. */
export function buildAccessFileEnv(topology: Topology): Record<string, string> {
  const emptyValues = {
    SECRET_FILE: "",
    USERS_FILE: "",
    CLI_USER: "",
    TLS_CA: "",
    TLS_CERT: "",
    TLS_KEY: "",
  };
  return {
    ...emptyValues,
    ...buildAccessEnv(topology),
    ...(isAuthEnabled(topology) && { SECRET_FILE: `${CONTAINER_TLS_DIR}/${NODE_CREDENTIAL_FILES.password}` }),
    ...(hasAclUsers(topology) && {
      USERS_FILE: `${CONTAINER_TLS_DIR}/${NODE_CREDENTIAL_FILES.users}`,
      CLI_USER: "operator",
    }),
  };
}

export function getVolumeKey(node: ClusterNode): string {
  return `${node.id}-data`;
}

export function createNodeVolume(topology: Topology, node: ClusterNode): ComposeMapping {
  return { name: getVolumeName(topology.name, node.id), labels: createNodeLabels(topology, node) };
}

export function getNodeConfigFileName(node: ClusterNode): string {
  return `${node.id.replace(/^redis-sentinel/, "sentinel")}.conf`;
}

/** The variables that a file other than `vedette up`'s own passes to the start script. Compose takes `$` for a variable. */
function buildNodeEnv(topology: Topology, node: ClusterNode): Record<string, string> {
  const values = {
    ...buildContainerStartEnv(topology, node),
    TEMPLATE: `${CONTAINER_CONFIG_DIR}/${getNodeConfigFileName(node)}`,
    ...buildAccessEnv(topology),
    ...(hasAclUsers(topology) && { USERS_FILE: `/run/secrets/${ACL_SECRET_NAMES[node.kind]}` }),
    ...(node.kind === "redis" && { RESTART_GRACE: RESTART_GRACE_SECONDS }),
  };
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, escapeComposeValue(value)]));
}

/** A port of a container, published where a `bind` says. */
export function formatPublishedPort(bindEntry: string, port: number): string {
  const address = parseBindEntry(bindEntry);
  const host = isWildcardAddress(address) ? (address.includes(":") ? "::" : "0.0.0.0") : address;
  return `${formatHostPort({ host, port })}:${port}`;
}

/** The password of redis-cli is in its environment: everybody may read arguments. */
function createHealthcheck(topology: Topology, node: ClusterNode): ComposeMapping {
  const options = [
    ...(hasAclUsers(topology) ? ["--user", "operator"] : []),
    ...(topology.security.tls === null ? [] : buildRedisCliTlsArgs(CONTAINER_TLS_FILES)),
  ];
  const auth = isAuthEnabled(topology) ? `REDISCLI_AUTH=$$(cat ${REDIS_PASSWORD_SECRET.file}) ` : "";
  return {
    test: buildHealthTest(topology, node, {
      prelude: isAuthEnabled(topology) ? buildServerStartedGuard(topology) : "",
      auth,
      options,
    }),
    // Each starts a process in the container, which costs the engine far more than Redis' answer.
    interval: "10s",
    timeout: "3s",
    retries: 2,
    start_period: "30s",
  };
}

/** The same for a node that reads at each start how it logs in. */
export function buildFileBasedHealthTest(topology: Topology, node: ClusterNode): string[] {
  return buildHealthTest(topology, node, {
    prelude:
      `${buildServerStartedGuard(topology)}. ${CONTAINER_PEERS_FILE} && ` +
      `{ test -z "$$SECRET_FILE" || export REDISCLI_AUTH="$$(cat "$$SECRET_FILE")"; } && `,
    auth: "",
    options: [
      '$${CLI_USER:+--user "$$CLI_USER"}',
      '$${TLS_CA:+--tls --cacert "$$TLS_CA" --cert "$$TLS_CERT" --key "$$TLS_KEY"}',
    ],
  });
}

/** Fails on NOAUTH, on LOADING and without a server: the exit code of redis-cli does not tell them from PONG. */
function buildHealthTest(
  topology: Topology,
  node: ClusterNode,
  { prelude, auth, options }: { prelude: string; auth: string; options: string[] },
): string[] {
  const cli = [getEngineBinaryName(topology.docker.engine, "redis-cli"), ...options].join(" ");
  return [
    "CMD-SHELL",
    `${prelude}test "$$(${auth}${cli} -h ${getLocalConnectHost(node)} -p ${node.port} ping)" = PONG`,
  ];
}

/**
 * In the machine's own network somebody else may have the port while the start script still waits: he would be told the password. The
 * container's first process does not tell, which is the engine's init.
 */
function buildServerStartedGuard(topology: Topology): string {
  return usesBridgeNetwork(topology)
    ? ""
    : `grep -qvx sh "/proc/$$(cut -d' ' -f1 ${CONTAINER_PID_FILE})/comm" && `;
}

/** Above maxmemory by what a save and the buffers need: at the container's own limit the kernel kills it. */
function createResourceLimits({ memoryBytes, cpus }: DockerSettings, node: RedisNode): ComposeMapping {
  const memory = memoryBytes ?? getDefaultMemoryLimit(getMaxMemory(node));
  return {
    ...(memory !== null && { mem_limit: formatSize(memory) }),
    ...(cpus !== null && { cpus }),
  };
}

function createNodeLabels(topology: Topology, node: ClusterNode): ComposeMapping {
  return { [DOCKER_LABELS.cluster]: topology.name, [DOCKER_LABELS.node]: node.id };
}

/** Compose takes a dollar for its own variables. */
export function escapeComposeValue(text: string): string {
  return text.replaceAll("$", "$$$$");
}
