import { listAllNodes, type ClusterNode, type Topology } from "../model.ts";
import type { ProblemCollector } from "../problems.ts";

/**
 * A rule between keys of a topology. `error` is for what would lose data, lock the cluster up or not start;
 * `info` for what is allowed but may not be meant.
 */
export type ValidationRule = (topology: Topology, report: RuleContext) => void;

/** Problems, and the key of the file that a setting came from. */
export interface RuleContext {
  problems: ProblemCollector;
  /** Takes a rule's first problem of each key alone: one key gives many nodes the same setting. */
  oncePerKey: Pick<ProblemCollector, "error" | "info">;
  /** `redis.nodes.redis-slave-1.port` → `redis.port` when that is what the file says. */
  getSourceKey: (key: string) => string;
}

/** `redis.nodes.redis-slave-1.port` */
export function getNodeSettingKey(node: ClusterNode, setting: string): string {
  return `${node.kind}.nodes.${node.id}.${setting}`;
}

/** The directives of all nodes that the file gives, each with its key there. */
export function listConfiguredDirectives(
  topology: Topology,
): { name: string; args: string[]; key: string }[] {
  return listAllNodes(topology)
    .flatMap(({ directives }) => directives)
    .flatMap(({ name, args, origin }) => (origin.from === "file" ? [{ name, args, key: origin.key }] : []));
}

/** The key of the file that gives a node this directive; null where none does. */
export function findDirectiveKey({ directives }: ClusterNode, name: string): string | null {
  const origin = directives.find((directive) => directive.name === name)?.origin;
  return origin?.from === "file" ? origin.key : null;
}
