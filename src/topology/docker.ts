import * as z from "zod";
import { COMPANION_IMAGES, ENGINE_IMAGES } from "./images.ts";
import { choice, key, optional, plain, type Key } from "./keys.ts";
import { section, type ValuesOf } from "./sections.ts";
import { must, size, text } from "./shapes.ts";
import { isSubnet, wholeSubnet } from "./subnet.ts";
import { formatSize } from "./units.ts";

/** Whose server the image has: the programs are called after it. */
const ENGINES = ["redis", "valkey"] as const;
export type Engine = (typeof ENGINES)[number];

/** In place of an image that follows from the engine. */
const BY_ENGINE = "";

function image(fallback: string, of: string): Key<string> {
  const name = /^[a-z0-9][a-z0-9._/:-]*:[A-Za-z0-9_][\w.-]{0,127}(?:@sha256:[0-9a-f]{64})?$/;
  return plain(
    () => text(`the name of an image with its tag, such as ${ENGINE_IMAGES.redis}`, name),
    fallback,
    `Of ${of}`,
  );
}

function subnet() {
  const message = {
    error: ({ input }: { input?: unknown }) => {
      const whole = typeof input === "string" ? wholeSubnet(input) : null;
      if (whole !== null) return `must begin where the network begins: ${whole}`;
      return "must be a private network from /16 to /24, such as 172.28.0.0/24";
    },
  };
  return z.string(message).refine(isSubnet, message);
}

function cores() {
  const message = must("be a number of cores such as 0.5 or 2");
  return z.number(message).min(0.01, message).max(1024, message);
}

const KEYS = {
  /** `bridge`: a network of their own with a fixed address each. `host`: the machine's own. */
  network: choice(["bridge", "host"], "bridge", "A network of their own, or the machine's (Linux only)"),
  subnet: plain(
    subnet,
    "172.28.0.0/24",
    "Of the nodes' own network; 172.28.0.0/24. A wider one, such as /20, has room for more containers",
  ),
  engine: choice(ENGINES, "redis", "Whose server the image has"),
  images: section(
    {
      redis: image(BY_ENGINE, "Redis nodes and Sentinels"),
      proxy: image(COMPANION_IMAGES.proxy, "HAProxy"),
      exporter: image(COMPANION_IMAGES.exporter, "the exporters"),
      prometheus: image(COMPANION_IMAGES.prometheus, "Prometheus"),
      alertmanager: image(COMPANION_IMAGES.alertmanager, "Alertmanager"),
      grafana: image(COMPANION_IMAGES.grafana, "Grafana"),
    },
    "Images, each with a fixed tag",
  ),
  /** Null: as much as `memoryFor` says. */
  memoryBytes: {
    name: "memory",
    ...key(
      size,
      "Limit of each Redis container; twice maxmemory and 128mb",
      (written, path, values) => (written === undefined ? null : values.size(path, written, 0)),
      (bytes) => (bytes === null ? "by maxmemory" : formatSize(bytes)),
    ),
  },
  cpus: optional(cores, "all", "Cores of each Redis container"),
};

/** How the nodes of a cluster run in containers. */
export type DockerSettings = ValuesOf<typeof KEYS>;

const settings = section(KEYS);

export const DOCKER: Key<DockerSettings> = {
  ...settings,
  read(written, path, values) {
    const read = settings.read(written, path, values);
    if (read.images.redis !== BY_ENGINE) return read;
    const why = `docker.engine ${read.engine}`;
    values.origins.set(`${path}.images.redis`, { from: "derived", why });
    return { ...read, images: { ...read.images, redis: ENGINE_IMAGES[read.engine] } };
  },
};

/**
 * A Redis that saves or copies itself to a replica may need as much again for pages that change meanwhile, and the
 * backlog and buffers stand beside the data.
 */
export function memoryFor(maxMemoryBytes: number): number | null {
  return maxMemoryBytes === 0 ? null : 2 * maxMemoryBytes + 128 * 1024 * 1024;
}

/** The cluster that has the seed's names in Docker, which are one space for the whole engine. */
const SEED_CLUSTER = "mymaster";

/** A name in Docker: the seed's own for its cluster, else with the cluster's in front. */
function named(cluster: string, what: string): string {
  return cluster === SEED_CLUSTER ? what : `${cluster}-${what}`;
}

export function containerName(cluster: string, node: string): string {
  return named(cluster, node);
}

/** Where a node keeps data and records. */
export function volumeName(cluster: string, node: string): string {
  return named(cluster, `${node}-data`);
}

export function networkName(cluster: string): string {
  return named(cluster, "redis-network");
}
