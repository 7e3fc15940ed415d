import { memoryFor } from "../docker.ts";
import { allNodes, isBridged, maxMemoryOf, type Topology } from "../model.ts";
import { formatSize } from "../units.ts";
import { keyOf, writtenDirectives, type Report } from "./rule.ts";

/** Containers: what they need and cannot see. */

/** Redis' own limit must come first: at the container's the kernel kills it. */
export function maxMemoryIsBelowTheLimit(topology: Topology, { problems }: Report): void {
  const { memoryBytes } = topology.docker;
  if (topology.runtime !== "docker" || memoryBytes === null || problems.isBroken("docker.memory")) return;
  const tight = topology.redis.nodes.find((node) => {
    const most = maxMemoryOf(node);
    return most === 0 || memoryBytes < most * LEAST_ROOM;
  });
  if (tight === undefined) return;
  const most = maxMemoryOf(tight);
  const what = most === 0 ? "no maxmemory" : `maxmemory ${formatSize(most)}`;
  const enough = memoryFor(most);
  problems.error("docker.memory", `leaves too little room for ${tight.id}, which has ${what}`, {
    found: formatSize(memoryBytes),
    hint: enough === null ? "set redis.config.maxmemory" : `${formatSize(enough)} is safe while it saves`,
  });
}

/** Buffers, the backlog and a fork's copies come on top of the data. */
const LEAST_ROOM = 1.25;

/** Containers, volumes and the network are called after the cluster, and Docker wants a letter or digit first. */
export function nameSuitsDocker({ runtime, name }: Topology, { problems }: Report): void {
  if (runtime !== "docker" || /^[a-zA-Z0-9]/.test(name)) return;
  problems.error("name", "must begin with a letter or digit where nodes run in containers", {
    found: name,
    hint: "containers are called after it",
  });
}

export function dataStaysInVolumes(topology: Topology, { problems }: Report): void {
  if (topology.runtime !== "docker") return;
  const keys = ["redis.dataDir", ...topology.redis.nodes.map((node) => keyOf(node, "dataDir"))];
  for (const key of keys.filter((each) => problems.places.keys.has(each))) {
    problems.error(key, "has no meaning in containers: their data is in Docker's volumes", {
      hint: "leave it out, or choose runtime: local",
    });
  }
}

/** Redis then answers its own machine alone, which in a network of containers is the container. */
export function nodesLetEachOtherIn(topology: Topology, { once }: Report): void {
  if (!isBridged(topology) || topology.security.auth !== "off") return;
  for (const { directives } of allNodes(topology)) {
    const { args, origin } = directives.findLast(({ name }) => name === "protected-mode") ?? {};
    if (args?.[0] !== "yes" || origin?.from !== "file") continue;
    once.error(origin.key, "keeps the nodes from each other, in containers and without a password", {
      found: "yes",
      hint: "leave it out, or set security: on",
    });
  }
}

/** Directives whose value is a file of the machine. */
const FILES = new Set([
  "loadmodule",
  "aclfile",
  "unixsocket",
  "notification-script",
  "client-reconfig-script",
]);

export function filesAreInside(topology: Topology, { once }: Report): void {
  if (topology.runtime !== "docker") return;
  for (const { name, args, key } of writtenDirectives(topology)) {
    if (!FILES.has(name === "sentinel" ? (args[0] ?? "") : name)) continue;
    once.info(key, "names a file that the container must have, not this machine", {
      hint: "give an image that has it in docker.images.redis",
    });
  }
}
