import * as z from "zod";
import { defineEnumKey, definePlainValueKey } from "../config-keys.ts";
import { defineSection } from "./config-sections.ts";
import { isValidClusterSubnet, normalizeSubnet } from "../docker-subnet.ts";

function subnetSchema() {
  const message = {
    error: ({ input }: { input?: unknown }) => {
      const aligned = typeof input === "string" ? normalizeSubnet(input) : null;
      if (aligned !== null) return `must be a network address with no host bits set: use ${aligned}`;
      return "must be a private IPv4 subnet from /16 to /24, such as 172.28.0.0/24";
    },
  };
  return z.string(message).refine(isValidClusterSubnet, message);
}

const KEYS = {
  /** `bridge` gives each node a fixed address in a dedicated network. `host` uses the host's network. */
  network: defineEnumKey(
    ["bridge", "host"],
    "bridge",
    "A dedicated Docker network (bridge), or the host's network (host, Linux only)",
  ),
  subnet: definePlainValueKey(
    subnetSchema,
    "172.28.0.0/24",
    "The subnet of the bridge network (a larger one, such as /20, allows more containers); default: 172.28.0.0/24",
  ),
};

export const DOCKER_SECTION = defineSection(KEYS, "Settings for runtime: docker");

/**
 * The cluster whose Docker objects have no name prefix. Other clusters need one because names are global to
 * the Docker engine.
 */
const DEFAULT_CLUSTER_NAME = "mymaster";

/** Prefixes the name of a Docker object with the cluster name, except for the default cluster. */
function prefixWithCluster(cluster: string, name: string): string {
  return cluster === DEFAULT_CLUSTER_NAME ? name : `${cluster}-${name}`;
}

/** Returns the Docker container name of a node or auxiliary service. */
export function getContainerName(cluster: string, node: string): string {
  return prefixWithCluster(cluster, node);
}

/** Returns the name of the Docker volume that holds a node's data and state records. */
export function getVolumeName(cluster: string, node: string): string {
  return prefixWithCluster(cluster, `${node}-data`);
}

/** Returns the name of a cluster's Docker network. */
export function getDockerNetworkName(cluster: string): string {
  return prefixWithCluster(cluster, "redis-network");
}
