import { advise, setting } from "../../base/remedy.ts";
import { getDefaultMemoryLimit } from "../settings/container-settings.ts";
import { listAllNodes, usesBridgeNetwork, getMaxMemory, type Topology } from "../topology.ts";
import { formatSize } from "../../base/units.ts";
import {
  getNodeSettingKey,
  listConfiguredDirectives,
  type ValidationRuleContext,
} from "./validation-rule.ts";
import { MODULES_KEY } from "../bundled-modules.ts";

/** Validation rules for clusters that run in Docker containers. */

/**
 * Reports an error if the container memory limit is too close to `maxmemory`. Redis must reach its own limit
 * first, because the kernel kills it at the container's limit.
 */
export function checkContainerMemoryLimit(topology: Topology, { problems }: ValidationRuleContext): void {
  const { memoryBytes } = topology.resources;
  if (memoryBytes === null || problems.hasError("resources.memory")) return;
  const constrained = topology.redis.nodes.find((node) => {
    const maxMemory = getMaxMemory(node);
    return maxMemory === 0 || memoryBytes < maxMemory * MIN_MEMORY_LIMIT_RATIO;
  });
  if (constrained === undefined) return;
  const maxMemory = getMaxMemory(constrained);
  const description = maxMemory === 0 ? "no maxmemory" : `maxmemory ${formatSize(maxMemory)}`;
  const recommended = getDefaultMemoryLimit(maxMemory);
  problems.error("resources.memory", `is too low for ${constrained.id}, which has ${description}`, {
    found: formatSize(memoryBytes),
    hint:
      recommended === null
        ? advise`set ${setting("redis.config.maxmemory")}`
        : `use ${formatSize(recommended)} to allow for copy-on-write during saves`,
  });
}

/**
 * The minimum ratio of the container memory limit to `maxmemory`. Buffers, the backlog and copy-on-write
 * pages need memory in addition to the data.
 */
const MIN_MEMORY_LIMIT_RATIO = 1.25;

/**
 * Reports an error if the cluster name does not start with a letter or digit, which Docker requires of the
 * container, volume and network names derived from it.
 */
export function checkDockerClusterName({ name }: Topology, { problems }: ValidationRuleContext): void {
  if (/^[a-zA-Z0-9]/.test(name)) return;
  problems.error("name", "must start with a letter or digit with runtime: docker", {
    found: name,
    hint: "container names are derived from it",
  });
}

/**
 * Reports an error if a data directory is configured with `runtime: docker`, which stores data in volumes.
 */
export function checkNoDataDirInDocker(topology: Topology, { problems }: ValidationRuleContext): void {
  const keys = ["redis.dataDir", ...topology.redis.nodes.map((node) => getNodeSettingKey(node, "dataDir"))];
  for (const key of keys.filter((each) => problems.positions.keys.has(each))) {
    problems.error(key, "is not supported with runtime: docker, which stores data in Docker volumes", {
      hint: advise`remove it, or set ${setting("runtime", "local")}`,
    });
  }
}

/**
 * Reports an error if the file enables protected mode on a bridge network without authentication. Redis would
 * then accept connections only from its own container.
 */
export function checkDockerProtectedMode(topology: Topology, { oncePerKey }: ValidationRuleContext): void {
  if (!usesBridgeNetwork(topology) || topology.security.auth !== "off") return;
  for (const { directives } of listAllNodes(topology)) {
    const { args, origin } = directives.findLast(({ name }) => name === "protected-mode") ?? {};
    if (args?.[0] !== "yes" || origin?.from !== "file") continue;
    oncePerKey.error(
      origin.key,
      "blocks connections between the containers, because authentication is disabled",
      {
        found: "yes",
        hint: advise`remove it, or set ${setting("security", "on")}`,
      },
    );
  }
}

/** Directives whose value is a file path. */
const FILE_DIRECTIVES = new Set([
  "loadmodule",
  "aclfile",
  "unixsocket",
  "notification-script",
  "client-reconfig-script",
]);

/**
 * Gives advice if a directive names a file with `runtime: docker`, because the path refers to the container
 * and not to the host.
 */
export function checkContainerFilePaths(topology: Topology, { oncePerKey }: ValidationRuleContext): void {
  for (const { name, args, key } of listConfiguredDirectives(topology)) {
    if (key === MODULES_KEY || !FILE_DIRECTIVES.has(name === "sentinel" ? (args[0] ?? "") : name)) continue;
    oncePerKey.info(key, "refers to a path inside the container, not on this host", {
      hint: advise`set ${setting("images.redis")} to an image that contains the file`,
    });
  }
}
