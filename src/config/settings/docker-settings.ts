import * as z from "zod";
import { AUX_SERVICE_IMAGES, ENGINE_IMAGES } from "./default-images.ts";
import { enumKey, defineKey, optionalKey, plainKey, type ConfigKey } from "../config-keys.ts";
import { defineSection, type ResolvedValues } from "./config-sections.ts";
import { mustError, sizeSchema, stringSchema } from "../value-schemas.ts";
import { isValidClusterSubnet, normalizeSubnet } from "../docker-subnet.ts";
import { formatSize } from "../../base/units.ts";

/** The server implementations that an image can contain. The engine determines the names of the binaries. */
const ENGINES = ["redis", "valkey"] as const;
export type ServerEngine = (typeof ENGINES)[number];

/** Placeholder for the Redis image when its default is derived from `docker.engine`. */
const IMAGE_FROM_ENGINE = "";

function imageKey(fallback: string, service: string): ConfigKey<string> {
  const pattern = /^[a-z0-9][a-z0-9._/:-]*:[A-Za-z0-9_][\w.-]{0,127}(?:@sha256:[0-9a-f]{64})?$/;
  return plainKey(
    () => stringSchema(`the name of an image with its tag, such as ${ENGINE_IMAGES.redis}`, pattern),
    fallback,
    `Of ${service}`,
  );
}

function subnetSchema() {
  const message = {
    error: ({ input }: { input?: unknown }) => {
      const aligned = typeof input === "string" ? normalizeSubnet(input) : null;
      if (aligned !== null) return `must begin where the network begins: ${aligned}`;
      return "must be a private network from /16 to /24, such as 172.28.0.0/24";
    },
  };
  return z.string(message).refine(isValidClusterSubnet, message);
}

function cpuCountSchema() {
  const message = mustError("be a number of cores such as 0.5 or 2");
  return z.number(message).min(0.01, message).max(1024, message);
}

const KEYS = {
  /** `bridge` gives each node a fixed address in a dedicated network. `host` uses the host's network. */
  network: enumKey(["bridge", "host"], "bridge", "A network of their own, or the machine's (Linux only)"),
  subnet: plainKey(
    subnetSchema,
    "172.28.0.0/24",
    "Of the nodes' own network; 172.28.0.0/24. A wider one, such as /20, has room for more containers",
  ),
  engine: enumKey(ENGINES, "redis", "Whose server the image has"),
  images: defineSection(
    {
      redis: imageKey(IMAGE_FROM_ENGINE, "Redis nodes and Sentinels"),
      proxy: imageKey(AUX_SERVICE_IMAGES.proxy, "HAProxy"),
      exporter: imageKey(AUX_SERVICE_IMAGES.exporter, "the exporters"),
      prometheus: imageKey(AUX_SERVICE_IMAGES.prometheus, "Prometheus"),
      alertmanager: imageKey(AUX_SERVICE_IMAGES.alertmanager, "Alertmanager"),
      grafana: imageKey(AUX_SERVICE_IMAGES.grafana, "Grafana"),
    },
    "Images, each with a fixed tag",
  ),
  /** The memory limit of each Redis container, in bytes. If null, `getDefaultMemoryLimit` computes it. */
  memoryBytes: {
    name: "memory",
    ...defineKey(
      sizeSchema,
      "Limit of each Redis container; twice maxmemory and 128mb",
      (raw, path, values) => (raw === undefined ? null : values.resolveSize(path, raw, 0)),
      (bytes) => (bytes === null ? "by maxmemory" : formatSize(bytes)),
    ),
  },
  cpus: optionalKey(cpuCountSchema, "all", "Cores of each Redis container"),
};

/** The settings for running a cluster's nodes in Docker containers. */
export type DockerSettings = ResolvedValues<typeof KEYS>;

const dockerSection = defineSection(KEYS);

export const DOCKER_KEY: ConfigKey<DockerSettings> = {
  ...dockerSection,
  read(raw, path, values) {
    const parsed = dockerSection.read(raw, path, values);
    if (parsed.images.redis !== IMAGE_FROM_ENGINE) return parsed;
    const reason = `docker.engine ${parsed.engine}`;
    values.origins.set(`${path}.images.redis`, { from: "derived", reason });
    return { ...parsed, images: { ...parsed.images, redis: ENGINE_IMAGES[parsed.engine] } };
  },
};

/**
 * Returns the default memory limit of a Redis container in bytes, or null if `maxmemory` is unlimited.
 * Copy-on-write during a save or full resync can double memory use, and the backlog and buffers need
 * additional space.
 */
export function getDefaultMemoryLimit(maxMemoryBytes: number): number | null {
  return maxMemoryBytes === 0 ? null : 2 * maxMemoryBytes + 128 * 1024 * 1024;
}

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
