import { listAllNodes, type ClusterNode, type Topology } from "../topology.ts";
import type { ConfigProblemCollector } from "../config-problems.ts";

/**
 * A validation rule that checks settings against each other. It reports an `error` if the configuration would
 * lose data, block the cluster or fail to start, and an `info` if it is valid but may be unintended.
 */
export type ValidationRule = (topology: Topology, report: ValidationRuleContext) => void;

/** The helpers with which a validation rule reports problems. */
export interface ValidationRuleContext {
  problems: ConfigProblemCollector;
  /**
   * Reports only a rule's first error and advice for each key, because one key often applies the same setting to many
   * nodes.
   */
  oncePerKey: Pick<ConfigProblemCollector, "error" | "info">;
  /**
   * Maps a setting to the key in the file that it came from, such as `redis.nodes.redis-slave-1.port` →
   * `redis.port`.
   */
  getSourceKey: (key: string) => string;
}

/** Returns the dotted key of a per-node setting, such as `redis.nodes.redis-slave-1.port`. */
export function getNodeSettingKey(node: ClusterNode, setting: string): string {
  return `${node.kind}.nodes.${node.id}.${setting}`;
}

/** Returns the directives of all nodes that come from the configuration file, each with its dotted key. */
export function listConfiguredDirectives(
  topology: Topology,
): { name: string; args: string[]; key: string }[] {
  return listAllNodes(topology)
    .flatMap(({ directives }) => directives)
    .flatMap(({ name, args, origin }) => (origin.from === "file" ? [{ name, args, key: origin.key }] : []));
}

/**
 * Returns the key in the configuration file that sets this directive for a node, or null if the file does not
 * set it.
 */
export function findConfigKeyForDirective({ directives }: ClusterNode, name: string): string | null {
  const origin = directives.find((directive) => directive.name === name)?.origin;
  return origin?.from === "file" ? origin.key : null;
}
