import { basename } from "node:path";
import { Document, isMap, isScalar, visit } from "yaml";
import { listContainerAuxServices, isMonitoringService } from "../../config/aux-services.ts";
import {
  toInContainerTopology,
  CONTAINER_RUN_DIR,
  CONTAINER_PEERS_FILE,
  CONTAINER_STATE_DIR,
} from "../../config/container-view.ts";
import { getDynamicIpRange } from "../../config/docker-subnet.ts";
import {
  getDockerNetworkName,
  getVolumeName,
  getContainerName,
} from "../../config/settings/docker-settings.ts";
import {
  listAllNodes,
  usesBridgeNetwork,
  type ClusterNode,
  type Topology,
  getDirectiveValue,
} from "../../config/topology.ts";
import {
  createMonitoringComposeSecrets,
  createMonitoringComposeService,
  createMonitoringVolumes,
  GRAFANA_SECRET_PATH,
} from "./compose-monitoring.ts";
import {
  createNodeComposeDefaults,
  escapeComposeValue,
  DOCKER_LABELS,
  createNodeComposeSecrets,
  createNodeComposeService,
  getSharedNodeEnv,
  getComposeVolumeKey,
  createNodeVolume,
  type ComposeMapping,
  createHardeningSettings,
  isAuthEnabled,
  createComposeLogging,
  buildAccessEnv,
  REDIS_PASSWORD_SECRET,
  listTlsMounts,
} from "./compose-node-service.ts";
import { createProxyComposeSecrets, createProxyComposeService } from "./compose-proxy.ts";
import { DEFAULTS_VERSION } from "../../config/changed-defaults.ts";

export interface ComposeRenderOptions {
  /** The path of the password file, relative to the Compose file; null if the cluster has no password. */
  passwordFile: string | null;
  /** The directory with the ACL user files and certificates, relative to the Compose file. */
  dir?: string;
}

/**
 * Renders the cluster's Compose file, for both `vedette up` and plain `docker compose up -d`. It is
 * compatible with Compose 2 and docker-compose 1.29.
 *
 * It has no `version` (Compose 2 warns about it) and no top-level `name` (1.29 rejects it). There is no
 * `depends_on` between Redis and Sentinel: each node waits for the others itself, in whatever order the
 * engine restarts them.
 */
export function renderComposeFile(
  topology: Topology,
  { passwordFile, dir = "." }: ComposeRenderOptions,
): string {
  const containerTopology = toInContainerTopology(topology);
  const shared = {
    "x-node": createNodeComposeDefaults(topology),
    "x-redis": getSharedNodeEnv(containerTopology, containerTopology.redis.nodes),
    "x-sentinel": getSharedNodeEnv(containerTopology, containerTopology.sentinel.nodes),
  };
  const createNodeEntry = (
    node: ClusterNode,
    index: number,
    bind: readonly string[],
  ): [string, ComposeMapping] => {
    const sharedEnv = node.kind === "redis" ? shared["x-redis"] : shared["x-sentinel"];
    const service = createNodeComposeService(containerTopology, { node, index, bind, dir }, sharedEnv);
    return [node.id, { "<<": shared["x-node"], ...service }];
  };
  const { redis, sentinel } = topology;
  const secrets = {
    ...createNodeComposeSecrets(topology, passwordFile, dir),
    ...createMonitoringComposeSecrets(topology, dir),
    ...createProxyComposeSecrets(topology, dir),
  };
  const content = {
    ...shared,
    services: Object.fromEntries([
      ...containerTopology.redis.nodes.map((node, i) => createNodeEntry(node, i, redis.nodes[i]?.bind ?? [])),
      ...containerTopology.sentinel.nodes.map((node, i) =>
        createNodeEntry(node, i, sentinel.nodes[i]?.bind ?? []),
      ),
      ...createAuxServiceEntries(topology, dir),
      ["supervisor", createSupervisorComposeService(topology, dir)],
    ]),
    ...(usesBridgeNetwork(topology) && { networks: { "redis-network": createNetwork(topology) } }),
    volumes: {
      ...Object.fromEntries(
        listAllNodes(topology).map((node) => [getComposeVolumeKey(node), createNodeVolume(topology, node)]),
      ),
      ...createMonitoringVolumes(topology),
      "supervisor-state": {
        name: getVolumeName(topology.name, "redis-supervisor"),
        labels: { [DOCKER_LABELS.cluster]: topology.name },
      },
    },
    ...(Object.keys(secrets).length > 0 && { secrets }),
  };
  const doc = new Document(content, YAML_1_1);
  renameAnchors(doc, Object.keys(shared));
  addComments(doc, topology);
  return doc.toString({ lineWidth: 0 });
}

function createAuxServiceEntries(topology: Topology, dir: string): [string, ComposeMapping][] {
  const { monitoring } = topology;
  return listContainerAuxServices(topology).flatMap((service): [string, ComposeMapping][] => {
    if (!isMonitoringService(service))
      return [[service.id, createProxyComposeService(topology, service, dir)]];
    return monitoring === null
      ? []
      : [[service.id, createMonitoringComposeService(topology, monitoring, service, dir)]];
  });
}

/**
 * Renders the override file that `vedette up` applies on top of the Compose file. It labels the containers
 * with their owner and mounts a run directory into each node. That directory holds or forces the node's start,
 * reports why it is waiting, and lists the other nodes' addresses.
 *
 * @param dir the absolute path of the directory that contains `run/NODE`
 * @param owner the ID of the state directory
 * @param grafanaPasswordFile the absolute path of Grafana's password file
 */
export function renderComposeOverride(
  topology: Topology,
  dir: string,
  owner: string,
  grafanaPasswordFile: string,
): string {
  const labels = { [DOCKER_LABELS.owner]: owner };
  const nodes = listAllNodes(topology).map((node): [string, ComposeMapping] => [
    node.id,
    {
      labels,
      environment: {
        ...(node.kind === "redis" && {
          WAIT_FILE: `${CONTAINER_RUN_DIR}/wait`,
          HOLD_FILE: `${CONTAINER_RUN_DIR}/hold`,
          FORCE_FILE: `${CONTAINER_RUN_DIR}/force`,
          CLEAN_STOP_FILE: `${CONTAINER_RUN_DIR}/clean-stop`,
          TRUST_CONFIGURED_MASTER: "yes",
        }),
        PEERS_FILE: CONTAINER_PEERS_FILE,
      },
      volumes: [createBindMount(`${dir}/run/${node.id}`, CONTAINER_RUN_DIR)],
    },
  ]);
  const auxEntries = listContainerAuxServices(topology).map(({ id, kind }): [string, ComposeMapping] => [
    id,
    {
      labels,
      ...(kind === "grafana" && {
        volumes: [createBindMount(grafanaPasswordFile, GRAFANA_SECRET_PATH, true)],
      }),
    },
  ]);
  const services = Object.fromEntries([...nodes, ...auxEntries]);
  return new Document({ services }, { ...YAML_1_1, aliasDuplicateObjects: false }).toString({ lineWidth: 0 });
}

/** docker-compose 1.29 parses YAML 1.1, in which an unquoted `yes` is a boolean. */
const YAML_1_1 = { version: "1.1" } as const;

/**
 * Returns a Compose bind mount. Prefers the short syntax, the only one that supports SELinux relabeling, but
 * it cannot express a path that contains a colon.
 */
function createBindMount(file: string, target: string, readOnly = false): unknown {
  const source = escapeComposeValue(file);
  if (source.includes(":")) return { type: "bind", source, target, ...(readOnly && { read_only: true }) };
  return `${source}:${target}:${readOnly ? "ro,z" : "z"}`;
}

function createNetwork(topology: Topology): ComposeMapping {
  const { subnet } = topology.docker;
  return {
    name: getDockerNetworkName(topology.name),
    ipam: { config: [{ subnet, ip_range: getDynamicIpRange(subnet) }] },
    labels: { [DOCKER_LABELS.cluster]: topology.name },
  };
}

/** Replaces the numbered anchors that the YAML library generates with readable names. */
function renameAnchors(doc: Document, keys: readonly string[]): void {
  const names = new Map<string, string>();
  for (const key of keys) {
    const node = doc.get(key, true);
    if (!isMap(node) || node.anchor === undefined) continue;
    names.set(node.anchor, key.slice(2));
    node.anchor = key.slice(2);
  }
  visit(doc, {
    Alias(_, alias) {
      alias.source = names.get(alias.source) ?? alias.source;
    },
  });
}

const SUPERVISOR_COMMENT =
  " Optional; started only by `docker compose --profile supervisor up -d`. Monitors the cluster, records its\n" +
  " history and corrects configuration drift. It has no access to the Docker socket, so it does not speed up failovers.";

const SECTION_COMMENTS: Record<string, string> = {
  "x-node":
    " Settings shared by all node containers. node-start.sh queries the Sentinels for the current master before it\n" +
    " starts Redis, so a node that was down during a failover rejoins as a replica, no matter how it is started.",
  "x-redis": " Environment variables that node-start.sh needs to find the master.",
  networks:
    " Each container has a fixed IP address and listens on its published port, so the addresses that Sentinel reports\n" +
    " work both in the containers and on this host. Host names are not used: Docker does not resolve the name of a\n" +
    " stopped container.",
  volumes: " Data, and the working copies of the configuration files that Redis and Sentinel rewrite.",
};

/** States what a reader of the file must know before storing data in the cluster. */
function describeDataAndAccess({ redis, security }: Topology): string {
  const [node] = redis.nodes;
  const [size, policy] = ["maxmemory", "maxmemory-policy"].map((name) => getDirectiveValue(node, name));
  const kind = policy === "noeviction" ? "store that evicts no key" : `cache that evicts keys (${policy})`;
  const access = { off: "without a password", password: "with a shared password", acl: "with ACL users" };
  return `It is a ${size} ${kind}, ${access[security.auth]}.`;
}

/**
 * Returns the `DEFAULTS_VERSION` of a generated Compose file. Version 1 lacked the line of `describeDataAndAccess`, and in
 * version 2 that line did not name the kind of password.
 */
export function getComposeDefaultsVersion(text: string): number {
  if (/^# Runs the Redis cluster .*\n# This file /.test(text)) return 1;
  return /^# It is a .*, with a password\.$/m.test(text) ? 2 : DEFAULTS_VERSION;
}

function addComments(doc: Document, topology: Topology): void {
  doc.commentBefore =
    ` Runs the Redis cluster ${topology.name} in containers. Start it with \`vedette up --runtime docker\` or plain \`docker compose up -d\`.\n` +
    ` ${describeDataAndAccess(topology)}\n` +
    " This file and config/docker/ are generated from vedette.yaml by `vedette render --runtime docker`.\n" +
    " Edit vedette.yaml instead of these files. See docs/guides/docker.md for details.";
  if (!isMap(doc.contents)) return;
  for (const [index, { key }] of doc.contents.items.entries()) {
    if (!isScalar(key)) continue;
    key.spaceBefore = index > 0;
    const comment = SECTION_COMMENTS[String(key.value)];
    if (comment !== undefined) key.commentBefore = comment;
  }
  const services = doc.get("services", true);
  for (const { key } of isMap(services) ? services.items.slice(1) : []) {
    if (!isScalar(key)) continue;
    key.spaceBefore = true;
    if (key.value === "supervisor") key.commentBefore = SUPERVISOR_COMMENT;
  }
}

/** The supervisor's image. Build it in a checkout with `docker build -t vedette-supervisor:local .`. */
export const SUPERVISOR_IMAGE = "vedette-supervisor:local";

/** The unprivileged user of the official Node.js images. */
const SUPERVISOR_USER = "1000:1000";

/**
 * Returns the supervisor's Compose service, for users of plain Compose. Start it with
 * `docker compose --profile supervisor up -d`.
 *
 * It has no Docker socket, so it cannot detect process exits. It monitors the cluster, repairs settings,
 * propagates failover decisions and records history.
 */
function createSupervisorComposeService(topology: Topology, dir: string): ComposeMapping {
  const { name, file } = topology;
  const environment = buildAccessEnv(topology);
  return {
    profiles: ["supervisor"],
    image: SUPERVISOR_IMAGE,
    container_name: getContainerName(name, "redis-supervisor"),
    user: SUPERVISOR_USER,
    init: true,
    restart: "unless-stopped",
    ...createHardeningSettings(),
    ...(usesBridgeNetwork(topology) ? { networks: ["redis-network"] } : { network_mode: "host" }),
    ...(isAuthEnabled(topology) && { secrets: [REDIS_PASSWORD_SECRET.name] }),
    ...(Object.keys(environment).length > 0 && { environment }),
    volumes: [
      `supervisor-state:${CONTAINER_STATE_DIR}`,
      ...(file === null ? [] : [`./${basename(file)}:/cluster/vedette.yaml:ro,z`]),
      ...listTlsMounts(topology, "client", dir),
    ],
    logging: createComposeLogging(topology),
    labels: { [DOCKER_LABELS.cluster]: name },
  };
}
