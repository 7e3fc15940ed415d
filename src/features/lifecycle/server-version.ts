import { join } from "node:path";
import { writeFileAtomically } from "../../base/atomic-write.ts";
import { VedetteError } from "../../base/errors.ts";
import { withConfigKey } from "../../config/edit-config.ts";
import { formatDisplayPath, parseTopology } from "../../config/load-topology.ts";
import type { Topology } from "../../config/topology.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { readTextIfExists } from "../../engine/write-files.ts";

/** Matches a version as written in an image tag: `8`, `8.0.1`, `8.0-alpine`. */
export const VERSION_TAG_PATTERN = /^\d+(?:\.\d+){0,2}(?:-[\w.-]+)?$/;

/**
 * Returns the container image for an upgrade target. A bare version replaces the tag of the configured image,
 * and any other value is used as the image name.
 */
export function resolveUpgradeImage({ images }: Topology, target: string): string {
  return VERSION_TAG_PATTERN.test(target) ? `${images.redis.replace(/:[^/:]+$/, "")}:${target}` : target;
}

/** An edit of `vedette.yaml` that is not saved yet. */
export interface ConfigEdit {
  topology: Topology;
  text: string;
  write: () => void;
}

/**
 * Returns the topology with a different server binary directory or image. The configuration file is changed
 * only when `write` is called.
 */
export function prepareServerVersionChange(topology: Topology, value: string | null): ConfigEdit {
  const { file: configuredFile, baseDir, runtime } = topology;
  const file = configuredFile ?? join(baseDir, "vedette.yaml");
  const key = RUNTIME_TRAITS[runtime].usesImages ? (["images", "redis"] as const) : (["binaries"] as const);
  const text = withConfigKey(readTextIfExists(file) ?? "", key, value);
  const write = () => {
    try {
      writeFileAtomically(file, text); // preserves the file's mode and owner
    } catch (cause) {
      throw new VedetteError(`writing ${file}`, { cause });
    }
  };
  return {
    topology: parseTopology(text, file, formatDisplayPath(file, process.cwd()), runtime).topology,
    text,
    write,
  };
}
