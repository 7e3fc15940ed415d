import { UsageError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, vedette } from "../../base/remedy.ts";
import { tryParseJson } from "../../base/file-reads.ts";
import {
  describeEviction,
  listPendingMemoryChanges,
  selectLargestMaster,
  type MasterMemory,
} from "../../cluster/memory-change.ts";
import type { NodeId } from "../../config/topology.ts";
import { loadContextForRunningNodes, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import type { Invocation } from "../../terminal/command.ts";
import { toMasterMemory } from "../../cluster/redis-status.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";

// Only `up` applies a change that evicts keys. A command that restarts nodes would apply it to the replicas first, and
// none of them could then be promoted.

/** The name that `--accept` takes. */
export const EVICTION_RISK = "eviction";

/** What `up` does about a change that evicts keys. */
export type EvictionConsent = "accepted" | "ask" | "refuse";

/**
 * Derives the consent from the command line. `--yes` is no consent, because a script passes it whatever the file says.
 * The console passes it too, but with the impacts that its user has confirmed.
 *
 * @throws {UsageError} if `--accept` names another risk
 */
export function getEvictionConsent({ io, options }: Pick<Invocation, "io" | "options">): EvictionConsent {
  if (options.accept === EVICTION_RISK) return "accepted";
  if (options.accept !== undefined)
    throw new UsageError(`reading --accept ${options.accept}: this command has no such risk`, {
      next: `use --accept ${EVICTION_RISK}, or omit the option`,
    });
  if (options.confirmed !== undefined) return "ask";
  return options.yes !== true && (io.interactive || options.dryRun === true) ? "ask" : "refuse";
}

/** Creates the refusal for a result of `describeEviction`. */
export function createEvictionRefusal(activity: string, eviction: string): UsageError {
  const lines = [
    `${activity}: the memory settings could evict keys`,
    ...eviction.split("; "),
    "nothing was changed",
  ];
  return new UsageError(lines.join("\n  "), {
    next: advise`to keep the keys, change the memory settings in ${CONFIG_FILE} (size, profile, maxmemory or maxmemory-policy); to accept the loss, run ${vedette`up --accept ${EVICTION_RISK}`}`,
  });
}

/**
 * Throws if applying `vedette.yaml` would evict keys, or if that is unknown.
 * @param nodes the nodes that would apply it (default: all)
 */
export async function assertNoEviction(
  ctx: Context,
  activity: string,
  nodes?: readonly NodeId[],
): Promise<void> {
  const eviction = await getEvictionWarning(ctx, nodes);
  if (eviction !== null) throw createEvictionRefusal(activity, eviction);
}

/**
 * Describes the keys that applying `vedette.yaml` would evict, or returns null if all are kept. Queries the nodes
 * only if a memory setting has changed.
 *
 * @param nodes the nodes that would apply it (default: all)
 */
export async function getEvictionWarning(ctx: Context, nodes?: readonly NodeId[]): Promise<string | null> {
  const { runtime, topology } = ctx;
  const processes = RUNTIME_TRAITS[topology.runtime].hasHostAgents ? await runtime.nodes.inspect() : [];
  const excluded = processes.filter(({ isExcluded }) => isExcluded).map(({ node }) => node);
  const pending = topology.redis.nodes
    .filter(({ id }) => !excluded.includes(id) && (nodes?.includes(id) ?? true))
    .map(async (node) => listPendingMemoryChanges(node, await runtime.config.getPendingChanges(node.id)));
  const changes = (await Promise.all(pending)).flat();
  if (changes.length === 0) return null;
  const snapshot = await observeCluster(await loadContextForRunningNodes(ctx));
  const masters = snapshot.nodes.filter(({ role, state }) => role === "master" && state === "up");
  return describeEviction(changes, selectLargestMaster(masters));
}

/**
 * Reads the master's memory from the output of `vedette info --json`, for a workstation that cannot reach the nodes.
 * Returns null if the output is invalid, or shows no master that has loaded its data.
 */
export function parseMasterMemory(output: string): MasterMemory | null {
  type Sections = Record<string, Record<string, string>>;
  const json = tryParseJson(output) as { nodes?: { node: NodeId; info: Sections | null }[] } | null;
  const masters = (json?.nodes ?? []).flatMap(({ node, info }) => {
    const sections = Object.entries(info ?? {}).map(
      ([name, fields]) => [name, new Map(Object.entries(fields))] as const,
    );
    return toMasterMemory(node, new Map(sections)) ?? [];
  });
  return selectLargestMaster(masters);
}
