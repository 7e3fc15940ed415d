import { Document, isMap, isScalar, visit } from "yaml";
import { networkName, volumeName } from "../topology/docker.ts";
import { dynamicRange } from "../topology/subnet.ts";
import { containerView, INSIDE_RUN, INSIDE_TLS, PLACES_INSIDE } from "../topology/container-view.ts";
import { allNodes, isBridged, type ClusterNode, type Topology } from "../topology/model.ts";
import { contained, isWatcher } from "../topology/companions.ts";
import {
  companionSecrets,
  companionService,
  companionVolumes,
  GRAFANA_SECRET,
} from "./compose-companions.ts";
import {
  commonService,
  escaped,
  healthByFile,
  LABELS,
  nodeSecrets,
  nodeService,
  sharedFacts,
  volumeKey,
  volumeOf,
  type Mapping,
} from "./compose-service.ts";
import { proxyByFile, proxySecrets, proxyService } from "./compose-proxy.ts";
import { stewardService } from "./compose-steward.ts";

export interface ComposeParts {
  /** Where the password file lies, relative to the Compose file; null for a cluster without one. */
  secret: string | null;
  /** Where users and certificates lie, relative to it. */
  dir?: string;
  /**
   * Nodes learn at each start how they log in at others, from the files of `renderComposeOverride`: it may change while they run, and their
   * containers stay.
   */
  loginByFile?: boolean;
}

/**
 * The Compose file of a cluster, for `vedette up` as for plain `docker compose up -d`: understood by Compose 2 and by
 * docker-compose 1.29.
 *
 * There is no `version` (Compose 2 warns of it), no top-level `name` (1.29 refuses it), and no `depends_on` between
 * Redis and Sentinel: each waits for the others by itself, in whichever order an engine brings them back.
 */
export function renderCompose(
  topology: Topology,
  { secret, dir = ".", loginByFile = false }: ComposeParts,
): string {
  const ofNodes = loginByFile ? withoutLogin(topology) : topology;
  const within = containerView(ofNodes);
  const shared = {
    "x-node": commonService(ofNodes),
    "x-redis": sharedFacts(within, within.redis.nodes),
    "x-sentinel": sharedFacts(within, within.sentinel.nodes),
  };
  const serviceOf = (node: ClusterNode, index: number, bind: readonly string[]): [string, Mapping] => {
    const facts = node.kind === "redis" ? shared["x-redis"] : shared["x-sentinel"];
    const own = nodeService(within, { node, index, bind, dir }, facts);
    return [node.id, { "<<": shared["x-node"], ...own }];
  };
  const { redis, sentinel } = topology;
  const secrets = {
    ...nodeSecrets(ofNodes, secret, dir),
    ...companionSecrets(topology, dir),
    ...proxySecrets(ofNodes, dir),
  };
  const content = {
    ...shared,
    services: Object.fromEntries([
      ...within.redis.nodes.map((node, i) => serviceOf(node, i, redis.nodes[i]?.bind ?? [])),
      ...within.sentinel.nodes.map((node, i) => serviceOf(node, i, sentinel.nodes[i]?.bind ?? [])),
      ...companionServices(topology, ofNodes, dir),
      ["steward", stewardService(topology, dir)],
    ]),
    ...(isBridged(topology) && { networks: { "redis-network": network(topology) } }),
    volumes: {
      ...Object.fromEntries(allNodes(topology).map((node) => [volumeKey(node), volumeOf(topology, node)])),
      ...companionVolumes(topology),
      "steward-state": {
        name: volumeName(topology.name, "redis-steward"),
        labels: { [LABELS.cluster]: topology.name },
      },
    },
    ...(Object.keys(secrets).length > 0 && { secrets }),
  };
  const doc = new Document(content, YAML_1_1);
  nameAnchors(doc, Object.keys(shared));
  annotate(doc, topology);
  return doc.toString({ lineWidth: 0 });
}

/** Whose containers are the same however one logs in. */
export function withoutLogin(topology: Topology): Topology {
  return { ...topology, security: { ...topology.security, auth: "off", password: null, tls: null } };
}

function companionServices(topology: Topology, ofProxy: Topology, dir: string): [string, Mapping][] {
  const { monitoring } = topology;
  return contained(topology).flatMap((each): [string, Mapping][] => {
    if (!isWatcher(each)) return [[each.id, proxyService(ofProxy, each, dir)]];
    return monitoring === null ? [] : [[each.id, companionService(topology, monitoring, each, dir)]];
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
  grafanaPassword: string,
): string {
  const labels = { [LABELS.owner]: owner };
  const within = containerView(topology);
  const nodes = allNodes(within).map((node): [string, Mapping] => [
    node.id,
    {
      labels,
      environment: {
        ...(node.kind === "redis" && {
          WAIT_FILE: `${INSIDE_RUN}/wait`,
          HOLD_FILE: `${INSIDE_RUN}/hold`,
          FORCE_FILE: `${INSIDE_RUN}/force`,
          CLEAN_STOP_FILE: `${INSIDE_RUN}/clean-stop`,
          COPIES_ON: "yes",
        }),
        ...(node.kind === "sentinel" && { REST_FILE: `${INSIDE_RUN}/rest` }),
        PLACES_FILE: PLACES_INSIDE,
      },
      healthcheck: { test: healthByFile(topology, node) },
      volumes: [
        bindMount(`${dir}/run/${node.id}`, INSIDE_RUN),
        bindMount(`${dir}/tls/${node.id}`, INSIDE_TLS, true),
      ],
    },
  ]);
  const beside = contained(topology).map(({ id, kind }): [string, Mapping] => [
    id,
    {
      labels,
      ...(kind === "grafana" && { volumes: [bindMount(grafanaPassword, GRAFANA_SECRET, true)] }),
      ...(kind === "proxy" && {
        command: proxyByFile(),
        volumes: [bindMount(`${dir}/tls/${id}`, INSIDE_TLS, true)],
      }),
    },
  ]);
  const services = Object.fromEntries([...nodes, ...beside]);
  return new Document({ services }, { ...YAML_1_1, aliasDuplicateObjects: false }).toString({ lineWidth: 0 });
}

/** The YAML version that docker-compose 1.29 reads: there `yes` without quotes is true. */
const YAML_1_1 = { version: "1.1" } as const;

/** The short form alone can have SELinux let the container in; it cannot tell colons in a path from its own. */
function bindMount(file: string, target: string, readOnly = false): unknown {
  const source = escaped(file);
  if (source.includes(":")) return { type: "bind", source, target, ...(readOnly && { read_only: true }) };
  return `${source}:${target}:${readOnly ? "ro,z" : "z"}`;
}

function network(topology: Topology): Mapping {
  const { subnet } = topology.docker;
  return {
    name: networkName(topology.name),
    ipam: { config: [{ subnet, ip_range: dynamicRange(subnet) }] },
    labels: { [LABELS.cluster]: topology.name },
  };
}

/** The library numbers its anchors; people read names. */
function nameAnchors(doc: Document, keys: readonly string[]): void {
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

const STEWARD_NOTE =
  " Not needed, and not started but by `docker compose --profile steward up -d`: watches, records, and keeps settings as\n" +
  " they should be. It has no socket of Docker's, so a failover takes as long as without it.";

const NOTES: Record<string, string> = {
  "x-node":
    " What all containers have in common. node-start.sh asks the Sentinels who is master before it starts a Redis: a node\n" +
    " that was down while the others failed over comes back as a replica, whoever starts it.",
  "x-redis": " What it needs to know for that.",
  networks:
    " Each container has an address of its own, and listens there on the port that is published: what Sentinel tells is\n" +
    " the same inside and on this machine. Names would not do: Docker forgets the name of a container that is stopped.",
  volumes: " Data and working copies of the configuration, which Redis and Sentinel rewrite.",
};

function annotate(doc: Document, topology: Topology): void {
  doc.commentBefore =
    ` The Redis cluster ${topology.name} in containers: \`vedette up --runtime docker\`, or \`docker compose up -d\` alone.\n` +
    " Rendered from the topology file by `vedette render --runtime docker`, as is config/docker/: changes are made there.\n" +
    " docs/docker.md has the whole story.";
  if (!isMap(doc.contents)) return;
  for (const [index, { key }] of doc.contents.items.entries()) {
    if (!isScalar(key)) continue;
    key.spaceBefore = index > 0;
    const note = NOTES[String(key.value)];
    if (note !== undefined) key.commentBefore = note;
  }
  const services = doc.get("services", true);
  for (const { key } of isMap(services) ? services.items.slice(1) : []) {
    if (!isScalar(key)) continue;
    key.spaceBefore = true;
    if (key.value === "steward") key.commentBefore = STEWARD_NOTE;
  }
}
