import { containerName, memoryFor, volumeName, type DockerSettings } from "../topology/docker.ts";
import {
  INSIDE_CONFIG,
  INSIDE_NODE,
  INSIDE_TLS,
  PLACES_INSIDE,
  TLS_INSIDE,
} from "../topology/container-view.ts";
import {
  isBridged,
  maxMemoryOf,
  type ClusterNode,
  type RedisNode,
  type Topology,
} from "../topology/model.ts";
import { authority, bindAddress, isWildcard } from "../topology/names.ts";
import { addressOf } from "../topology/subnet.ts";
import { formatSize } from "../topology/units.ts";
import {
  reachableBind,
  tlsArguments,
  tlsFacts,
  factsInside,
  programName,
  PID_INSIDE,
  RESTART_GRACE,
} from "./start-facts.ts";

export type Mapping = Record<string, unknown>;

/** Labels by which the cluster's containers and volumes are found; `owner` has only what `vedette up` has made. */
export const LABELS = {
  cluster: "io.vedette.cluster",
  node: "io.vedette.node",
  owner: "io.vedette.owner",
} as const;

/** Where the templates and the start script lie, relative to the Compose file. */
export const CONFIG_DIR = "config/docker";

/** The password, as Docker mounts it into a container, and the name that the Compose file has for it. */
export const SECRET = { name: "redis_password", file: "/run/secrets/redis_password" } as const;

/** With ACL users: what a node's configuration says of them, which its start script adds to the template. */
const USERS_OF = { redis: "redis_users", sentinel: "sentinel_users" } as const;

/** Beside a node's certificate, for containers that read at each start how they log in. */
export const OWN_FILES = { password: "password", users: "users.conf" } as const;

/** The user that the official images of Redis and Valkey have for the server, and that owns their /data. */
export const SERVER_USER = "999:999";

/** After that the engine kills, which costs nothing where an append-only file is kept. */
const STOP_GRACE = "2m";
/** Without one it costs what was not saved, and saving much data takes long. */
const SAVE_GRACE = "20m";

/** The settings that the containers of all nodes have in common. */
export function commonService(topology: Topology): Mapping {
  return {
    image: topology.docker.images.redis,
    entrypoint: ["sh", `${INSIDE_CONFIG}/node-start.sh`, INSIDE_NODE],
    user: SERVER_USER,
    init: true,
    restart: "unless-stopped",
    stop_signal: "SIGTERM",
    stop_grace_period: STOP_GRACE,
    ...confined(),
    ...(hasPassword(topology) && { secrets: [SECRET.name] }),
    ...(!isBridged(topology) && { network_mode: "host" }),
    logging: logging(topology),
  };
}

/** Of each container. Made anew each time: lists that are shared would be written as aliases. */
export function confined(): Mapping {
  return { read_only: true, tmpfs: ["/tmp"], cap_drop: ["ALL"], security_opt: ["no-new-privileges:true"] };
}

/** Rotated by the engine. */
export function logging({ logs }: Topology): Mapping {
  return {
    driver: "json-file",
    options: {
      "max-size": formatSize(logs.maxBytes).replace(/b$/, ""),
      "max-file": String(logs.keep + 1),
    },
  };
}

/** The environment that all nodes of a kind have in common; `nodes` as they are inside. */
export function sharedFacts(topology: Topology, nodes: readonly ClusterNode[]): Mapping {
  const [first = {}, ...others] = nodes.map((node) => environment(topology, node));
  const same = Object.entries(first).filter(([name, value]) => others.every((each) => each[name] === value));
  return Object.fromEntries(same);
}

/** One node's service. `index` counts the nodes of its kind; `node` is as it is inside. */
export function nodeService(
  topology: Topology,
  { node, index, bind, dir }: { node: ClusterNode; index: number; bind: readonly string[]; dir: string },
  shared: Mapping,
): Mapping {
  const own = Object.entries(environment(topology, node)).filter(([name]) => !(name in shared));
  return {
    container_name: containerName(topology.name, node.id),
    ...(isBridged(topology) && {
      hostname: node.id,
      networks: { "redis-network": { ipv4_address: addressOf(topology.docker.subnet, node.kind, index) } },
      ports: bind.map((entry) => publish(entry, node.port)),
    }),
    environment: { "<<": shared, ...Object.fromEntries(own) },
    ...(hasUsers(topology) && { secrets: [SECRET.name, USERS_OF[node.kind]] }),
    volumes: [
      `${volumeKey(node)}:/data`,
      `./${CONFIG_DIR}:${INSIDE_CONFIG}:ro,z`,
      ...tlsMount(topology, node.id, dir),
    ],
    healthcheck: healthcheck(topology, node),
    ...(node.kind === "redis" && limits(topology.docker, node)),
    ...(node.kind === "redis" && !node.appendOnly && { stop_grace_period: SAVE_GRACE }),
    labels: labels(topology, node),
  };
}

/** The Compose secrets of nodes: the password, and with ACL users theirs. `dir` is where `vedette` writes them. */
export function nodeSecrets(topology: Topology, secret: string | null, dir: string): Mapping {
  // All of a kind have the same.
  const first = hasUsers(topology) ? [topology.redis.nodes[0], topology.sentinel.nodes[0]] : [];
  return {
    ...(secret !== null && { [SECRET.name]: { file: secret } }),
    ...Object.fromEntries(
      first.map(({ id, kind }) => [USERS_OF[kind], { file: `${dir}/tls/${id}/${OWN_FILES.users}` }]),
    ),
  };
}

export function hasPassword({ security }: Topology): boolean {
  return security.auth !== "off";
}

export function hasUsers({ security }: Topology): boolean {
  return security.auth === "acl";
}

/** The directory with a node's certificate, or with `client`, Vedette's own. */
export function tlsMount({ security }: Topology, who: string, dir: string): string[] {
  return security.tls === null ? [] : [`${dir}/tls/${who}:${INSIDE_TLS}:ro,z`];
}

/** As whom, and with what, the programs of a container go to nodes. */
export function loginFacts(topology: Topology): Record<string, string> {
  return {
    ...(hasPassword(topology) && { SECRET_FILE: SECRET.file }),
    ...(topology.security.tls !== null && tlsFacts(TLS_INSIDE)),
  };
}

/** The same for containers that read it from a file, with those that are not theirs now empty. */
export function loginInFile(topology: Topology): Record<string, string> {
  const nothing = { SECRET_FILE: "", USERS_FILE: "", CLI_USER: "", TLS_CA: "", TLS_CERT: "", TLS_KEY: "" };
  return {
    ...nothing,
    ...loginFacts(topology),
    ...(hasPassword(topology) && { SECRET_FILE: `${INSIDE_TLS}/${OWN_FILES.password}` }),
    ...(hasUsers(topology) && { USERS_FILE: `${INSIDE_TLS}/${OWN_FILES.users}`, CLI_USER: "operator" }),
  };
}

export function volumeKey(node: ClusterNode): string {
  return `${node.id}-data`;
}

export function volumeOf(topology: Topology, node: ClusterNode): Mapping {
  return { name: volumeName(topology.name, node.id), labels: labels(topology, node) };
}

export function configName(node: ClusterNode): string {
  return `${node.id.replace(/^redis-sentinel/, "sentinel")}.conf`;
}

/** The variables that a file other than `vedette up`'s own passes to the start script. Compose takes `$` for a variable. */
function environment(topology: Topology, node: ClusterNode): Record<string, string> {
  const values = {
    ...factsInside(topology, node),
    TEMPLATE: `${INSIDE_CONFIG}/${configName(node)}`,
    ...loginFacts(topology),
    ...(hasUsers(topology) && { USERS_FILE: `/run/secrets/${USERS_OF[node.kind]}` }),
    ...(node.kind === "redis" && { RESTART_GRACE }),
  };
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, escaped(value)]));
}

/** A port of a container, published where a `bind` says. */
export function publish(entry: string, port: number): string {
  const address = bindAddress(entry);
  const host = isWildcard(address) ? (address.includes(":") ? "::" : "0.0.0.0") : address;
  return `${authority({ host, port })}:${port}`;
}

/** The password of redis-cli is in its environment: everybody may read arguments. */
function healthcheck(topology: Topology, node: ClusterNode): Mapping {
  const options = [
    ...(hasUsers(topology) ? ["--user", "operator"] : []),
    ...(topology.security.tls === null ? [] : tlsArguments(TLS_INSIDE)),
  ];
  const auth = hasPassword(topology) ? `REDISCLI_AUTH=$$(cat ${SECRET.file}) ` : "";
  return {
    test: healthTest(topology, node, {
      before: hasPassword(topology) ? afterStart(topology) : "",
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
export function healthByFile(topology: Topology, node: ClusterNode): string[] {
  return healthTest(topology, node, {
    before:
      `${afterStart(topology)}. ${PLACES_INSIDE} && ` +
      `{ test -z "$$SECRET_FILE" || export REDISCLI_AUTH="$$(cat "$$SECRET_FILE")"; } && `,
    auth: "",
    options: [
      '$${CLI_USER:+--user "$$CLI_USER"}',
      '$${TLS_CA:+--tls --cacert "$$TLS_CA" --cert "$$TLS_CERT" --key "$$TLS_KEY"}',
    ],
  });
}

/** Fails on NOAUTH, on LOADING and without a server: the exit code of redis-cli does not tell them from PONG. */
function healthTest(
  topology: Topology,
  node: ClusterNode,
  { before, auth, options }: { before: string; auth: string; options: string[] },
): string[] {
  const cli = [programName(topology.docker.engine, "redis-cli"), ...options].join(" ");
  return [
    "CMD-SHELL",
    `${before}test "$$(${auth}${cli} -h ${reachableBind(node)} -p ${node.port} ping)" = PONG`,
  ];
}

/**
 * In the machine's own network somebody else may have the port while the start script still waits: he would be told the password. The
 * container's first process does not tell, which is the engine's init.
 */
function afterStart(topology: Topology): string {
  return isBridged(topology) ? "" : `grep -qvx sh "/proc/$$(cut -d' ' -f1 ${PID_INSIDE})/comm" && `;
}

/** Above maxmemory by what a save and the buffers need: at the container's own limit the kernel kills it. */
function limits({ memoryBytes, cpus }: DockerSettings, node: RedisNode): Mapping {
  const memory = memoryBytes ?? memoryFor(maxMemoryOf(node));
  return {
    ...(memory !== null && { mem_limit: formatSize(memory) }),
    ...(cpus !== null && { cpus }),
  };
}

function labels(topology: Topology, node: ClusterNode): Mapping {
  return { [LABELS.cluster]: topology.name, [LABELS.node]: node.id };
}

/** Compose takes a dollar for its own variables. */
export function escaped(text: string): string {
  return text.replaceAll("$", "$$$$");
}
