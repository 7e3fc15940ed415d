import { Document, isMap, isScalar, visit } from "yaml";
import { getDockerNetworkName, getVolumeName } from "../topology/docker.ts";
import { getDynamicIpRange } from "../topology/subnet.ts";
import {
  toContainerView,
  CONTAINER_RUN_DIR,
  CONTAINER_TLS_DIR,
  CONTAINER_PEERS_FILE,
} from "../topology/container-view.ts";
import { listAllNodes, usesBridgeNetwork, type ClusterNode, type Topology } from "../topology/model.ts";
import { listContainerAuxServices, isMonitoringService } from "../topology/companions.ts";
import {
  createMonitoringSecrets,
  createMonitoringComposeService,
  createMonitoringVolumes,
  GRAFANA_SECRET_PATH,
} from "./compose-companions.ts";
import {
  createNodeServiceDefaults,
  escapeComposeValue,
  buildFileBasedHealthTest,
  DOCKER_LABELS,
  createNodeSecrets,
  createNodeComposeService,
  getSharedNodeEnv,
  getVolumeKey,
  createNodeVolume,
  type ComposeMapping,
} from "./compose-service.ts";
import { buildMountedAuthProxyArgs, createProxySecrets, createProxyComposeService } from "./compose-proxy.ts";
import { createSupervisorComposeService } from "./compose-steward.ts";

export interface ComposeRenderOptions {
  /** Where the password file lies, relative to the Compose file; null for a cluster without one. */
  passwordFile: string | null;
  /** Where users and certificates lie, relative to it. */
  dir?: string;
  /**
   * Nodes learn at each start how they log in at others, from the files of `renderComposeOverride`: it may change while they run, and their
   * containers stay.
   */
  accessFromFiles?: boolean;
}

/**
 * The Compose file of a cluster, for `vedette up` as for plain `docker compose up -d`: understood by Compose 2 and by
 * docker-compose 1.29.
 *
 * There is no `version` (Compose 2 warns of it), no top-level `name` (1.29 refuses it), and no `depends_on` between
 * Redis and Sentinel: each waits for the others by itself, in whichever order an engine brings them back.
 */
export function renderComposeFile(
  topology: Topology,
  { passwordFile, dir = ".", accessFromFiles = false }: ComposeRenderOptions,
): string {
  const nodeTopology = accessFromFiles ? withoutAccessSettings(topology) : topology;
  const containerTopology = toContainerView(nodeTopology);
  const shared = {
    "x-node": createNodeServiceDefaults(nodeTopology),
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
    ...createNodeSecrets(nodeTopology, passwordFile, dir),
    ...createMonitoringSecrets(topology, dir),
    ...createProxySecrets(nodeTopology, dir),
  };
  const content = {
    ...shared,
    services: Object.fromEntries([
      ...containerTopology.redis.nodes.map((node, i) => createNodeEntry(node, i, redis.nodes[i]?.bind ?? [])),
      ...containerTopology.sentinel.nodes.map((node, i) =>
        createNodeEntry(node, i, sentinel.nodes[i]?.bind ?? []),
      ),
      ...createAuxServiceEntries(topology, nodeTopology, dir),
      ["steward", createSupervisorComposeService(topology, dir)],
    ]),
    ...(usesBridgeNetwork(topology) && { networks: { "redis-network": createNetwork(topology) } }),
    volumes: {
      ...Object.fromEntries(
        listAllNodes(topology).map((node) => [getVolumeKey(node), createNodeVolume(topology, node)]),
      ),
      ...createMonitoringVolumes(topology),
      "steward-state": {
        name: getVolumeName(topology.name, "redis-steward"),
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

/** Whose containers are the same however one logs in. */
export function withoutAccessSettings(topology: Topology): Topology {
  return { ...topology, security: { ...topology.security, auth: "off", password: null, tls: null } };
}

function createAuxServiceEntries(
  topology: Topology,
  proxyTopology: Topology,
  dir: string,
): [string, ComposeMapping][] {
  const { monitoring } = topology;
  return listContainerAuxServices(topology).flatMap((service): [string, ComposeMapping][] => {
    if (!isMonitoringService(service))
      return [[service.id, createProxyComposeService(proxyTopology, service, dir)]];
    return monitoring === null
      ? []
      : [[service.id, createMonitoringComposeService(topology, monitoring, service, dir)]];
  });
}

/**
 * The override that `vedette up` puts over that file: whose the containers are, and two directories of each node on this machine. Through one its
 * start is held back or forced, says why it waits, and learns where the others are; in the other is what lets it in there.
 *
 * @param dir absolute path of the directory with `run/NODE` and `tls/NODE`
 * @param owner the identity of the state directory
 * @param grafanaPassword absolute path of the file with it
 */
export function renderComposeOverride(
  topology: Topology,
  dir: string,
  owner: string,
  grafanaPasswordFile: string,
): string {
  const labels = { [DOCKER_LABELS.owner]: owner };
  const containerTopology = toContainerView(topology);
  const nodes = listAllNodes(containerTopology).map((node): [string, ComposeMapping] => [
    node.id,
    {
      labels,
      environment: {
        ...(node.kind === "redis" && {
          WAIT_FILE: `${CONTAINER_RUN_DIR}/wait`,
          HOLD_FILE: `${CONTAINER_RUN_DIR}/hold`,
          FORCE_FILE: `${CONTAINER_RUN_DIR}/force`,
          CLEAN_STOP_FILE: `${CONTAINER_RUN_DIR}/clean-stop`,
          COPIES_ON: "yes",
        }),
        ...(node.kind === "sentinel" && { REST_FILE: `${CONTAINER_RUN_DIR}/rest` }),
        PLACES_FILE: CONTAINER_PEERS_FILE,
      },
      healthcheck: { test: buildFileBasedHealthTest(topology, node) },
      volumes: [
        createBindMount(`${dir}/run/${node.id}`, CONTAINER_RUN_DIR),
        createBindMount(`${dir}/tls/${node.id}`, CONTAINER_TLS_DIR, true),
      ],
    },
  ]);
  const auxEntries = listContainerAuxServices(topology).map(({ id, kind }): [string, ComposeMapping] => [
    id,
    {
      labels,
      ...(kind === "grafana" && {
        volumes: [createBindMount(grafanaPasswordFile, GRAFANA_SECRET_PATH, true)],
      }),
      ...(kind === "proxy" && {
        command: buildMountedAuthProxyArgs(),
        volumes: [createBindMount(`${dir}/tls/${id}`, CONTAINER_TLS_DIR, true)],
      }),
    },
  ]);
  const services = Object.fromEntries([...nodes, ...auxEntries]);
  return new Document({ services }, { ...YAML_1_1, aliasDuplicateObjects: false }).toString({ lineWidth: 0 });
}

/** The YAML version that docker-compose 1.29 reads: there `yes` without quotes is true. */
const YAML_1_1 = { version: "1.1" } as const;

/** The short form alone can have SELinux let the container in; it cannot tell colons in a path from its own. */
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

/** The library numbers its anchors; people read names. */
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
  " Not needed, and not started but by `docker compose --profile steward up -d`: watches, records, and keeps settings as\n" +
  " they should be. It has no socket of Docker's, so a failover takes as long as without it.";

const SECTION_COMMENTS: Record<string, string> = {
  "x-node":
    " What all containers have in common. node-start.sh asks the Sentinels who is master before it starts a Redis: a node\n" +
    " that was down while the others failed over comes back as a replica, whoever starts it.",
  "x-redis": " What it needs to know for that.",
  networks:
    " Each container has an address of its own, and listens there on the port that is published: what Sentinel tells is\n" +
    " the same inside and on this machine. Names would not do: Docker forgets the name of a container that is stopped.",
  volumes: " Data and working copies of the configuration, which Redis and Sentinel rewrite.",
};

function addComments(doc: Document, topology: Topology): void {
  doc.commentBefore =
    ` The Redis cluster ${topology.name} in containers: \`vedette up --runtime docker\`, or \`docker compose up -d\` alone.\n` +
    " Rendered from the topology file by `vedette render --runtime docker`, as is config/docker/: changes are made there.\n" +
    " docs/docker.md has the whole story.";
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
    if (key.value === "steward") key.commentBefore = SUPERVISOR_COMMENT;
  }
}
