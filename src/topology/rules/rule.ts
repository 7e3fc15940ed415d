import { allNodes, type ClusterNode, type Topology } from "../model.ts";
import type { Problems } from "../problems.ts";

/**
 * A rule between keys of a topology. `error` is for what would lose data, lock the cluster up or not start;
 * `info` for what is allowed but may not be meant.
 */
export type Rule = (topology: Topology, report: Report) => void;

/** Problems, and the key of the file that a setting came from. */
export interface Report {
  problems: Problems;
  /** Takes a rule's first problem of each key alone: one key gives many nodes the same setting. */
  once: Pick<Problems, "error" | "info">;
  /** `redis.nodes.redis-slave-1.port` → `redis.port` when that is what the file says. */
  source: (key: string) => string;
}

/** `redis.nodes.redis-slave-1.port` */
export function keyOf(node: ClusterNode, setting: string): string {
  return `${node.kind}.nodes.${node.id}.${setting}`;
}

/** The directives of all nodes that the file gives, each with its key there. */
export function writtenDirectives(topology: Topology): { name: string; args: string[]; key: string }[] {
  return allNodes(topology)
    .flatMap(({ directives }) => directives)
    .flatMap(({ name, args, origin }) => (origin.from === "file" ? [{ name, args, key: origin.key }] : []));
}

/** The key of the file that gives a node this directive; null where none does. */
export function keyOfDirective({ directives }: ClusterNode, name: string): string | null {
  const origin = directives.find((each) => each.name === name)?.origin;
  return origin?.from === "file" ? origin.key : null;
}
