import * as z from "zod";
import { AUX_SERVICE_IMAGES, ENGINE_IMAGES } from "./default-images.ts";
import { defineConfigKey, defineOptionalKey, definePlainValueKey, type ConfigKey } from "../config-keys.ts";
import { defineSection, type ResolvedConfigValues } from "./config-sections.ts";
import type { ServerEngine } from "./server-engine.ts";
import type { ConfigValueResolver } from "../value-resolver.ts";
import { zodRequirementError, sizeSchema, stringSchema } from "../value-schemas.ts";
import { formatSize } from "../../base/units.ts";

/** Placeholder for the Redis image when its default is derived from `engine`. */
export const IMAGE_FROM_ENGINE = "";

function imageKey(fallback: string, service: string, defaultText = fallback): ConfigKey<string> {
  const pattern = /^[a-z0-9][a-z0-9._/:-]*:[A-Za-z0-9_][\w.-]{0,127}(?:@sha256:[0-9a-f]{64})?$/;
  return definePlainValueKey(
    () => stringSchema(`an image name with a tag, such as ${ENGINE_IMAGES.redis}`, pattern),
    fallback,
    `The image for ${service}; default: ${defaultText}`,
  );
}

const IMAGE_KEYS = {
  redis: imageKey(
    IMAGE_FROM_ENGINE,
    "Redis nodes and Sentinels",
    `${ENGINE_IMAGES.redis}, or ${ENGINE_IMAGES.valkey} for Valkey`,
  ),
  proxy: imageKey(AUX_SERVICE_IMAGES.proxy, "HAProxy"),
  exporter: imageKey(AUX_SERVICE_IMAGES.exporter, "the exporters"),
  prometheus: imageKey(AUX_SERVICE_IMAGES.prometheus, "Prometheus"),
  alertmanager: imageKey(AUX_SERVICE_IMAGES.alertmanager, "Alertmanager"),
  grafana: imageKey(AUX_SERVICE_IMAGES.grafana, "Grafana"),
};

/** The container images for Docker and Kubernetes. */
export type ImageSettings = ResolvedConfigValues<typeof IMAGE_KEYS>;

export const IMAGES_SECTION = defineSection(
  IMAGE_KEYS,
  "Container images for Docker and Kubernetes, each with a fixed tag",
);

/** Returns the images with the engine's default Redis image, unless the file sets `images.redis`. */
export function withDefaultRedisImage(
  images: ImageSettings,
  engine: ServerEngine,
  values: ConfigValueResolver,
): ImageSettings {
  if (images.redis !== IMAGE_FROM_ENGINE) return images;
  values.origins.set("images.redis", { from: "derived", reason: `engine ${engine}` });
  return { ...images, redis: ENGINE_IMAGES[engine] };
}

function cpuCountSchema() {
  const message = zodRequirementError("be a number of CPU cores, such as 0.5 or 2");
  return z.number(message).min(0.01, message).max(1024, message);
}

const RESOURCE_KEYS = {
  /** The memory limit of each Redis container, in bytes. If null, `getDefaultMemoryLimit` computes it. */
  memoryBytes: {
    name: "memory",
    ...defineConfigKey(
      sizeSchema,
      "The memory limit of each Redis container; default: twice maxmemory plus 128mb",
      (raw, path, values) => (raw === undefined ? null : values.resolveSize(path, raw, 0)),
      (bytes) => (bytes === null ? "derived from maxmemory" : formatSize(bytes)),
    ),
  },
  cpus: defineOptionalKey(cpuCountSchema, "all", "The CPU limit of each Redis container, in cores"),
};

/** The resource limits of each Redis container on Docker and Kubernetes. */
export type ResourceSettings = ResolvedConfigValues<typeof RESOURCE_KEYS>;

export const RESOURCES_SECTION = defineSection(
  RESOURCE_KEYS,
  "Resource limits of each Redis container on Docker and Kubernetes",
);

/**
 * Returns the default memory limit of a Redis container in bytes, or null if `maxmemory` is unlimited.
 * Copy-on-write during a save or full resync can double memory use, and the backlog and buffers need
 * additional space.
 */
export function getDefaultMemoryLimit(maxMemoryBytes: number): number | null {
  return maxMemoryBytes === 0 ? null : 2 * maxMemoryBytes + 128 * 1024 * 1024;
}
