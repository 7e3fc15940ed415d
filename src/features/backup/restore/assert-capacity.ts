import type { Snapshot } from "../../../cluster/snapshot.ts";
import { createRefusalError } from "../../../base/errors.ts";
import { readFreeMemory } from "../../../engine/memory-headroom.ts";
import type { Context } from "../../../engine/context.ts";
import { findCapacityProblems, findConfigLimitProblems, type DataSetSize } from "./capacity-problems.ts";

/**
 * Throws if a data set does not fit the configured databases, `maxmemory`, the host's memory or the disks.
 *
 * @param override for a command that has `--ignore-capacity`. That flag applies only to memory and disk
 *   space, which are estimates.
 */
export async function assertDataSetFits(
  { topology, runtime, report }: Context,
  snapshot: Snapshot,
  size: DataSetSize,
  action: string,
  override?: { ignoreCapacity: boolean },
): Promise<void> {
  const { nodes } = topology.redis;
  const diskSpaces = await Promise.all(
    nodes.map(async ({ id }) => ({ id, space: await runtime.data.getDiskUsage(id).catch(() => null) })),
  );
  // The memory of the running nodes counts as free, because they stop before the data is loaded.
  const stopping = snapshot.nodes.flatMap(({ pid, memoryBytes }) =>
    pid === null || memoryBytes === null ? [] : [{ pid, bytes: memoryBytes }],
  );
  const host = {
    memory: readFreeMemory(runtime, stopping),
    diskSpace: new Map(diskSpaces.flatMap(({ id, space }) => (space === null ? [] : [[id, space] as const]))),
  };
  const problems = findCapacityProblems(nodes, host, size);
  if (problems.length === 0) return;
  const canOverride = override !== undefined && findConfigLimitProblems(nodes, size).length === 0;
  if (canOverride && override.ignoreCapacity) {
    report(`warning: ${problems.join("; ")} (ignored because of --ignore-capacity)`);
    return;
  }
  const hint = canOverride
    ? ". The requirement is an estimate; pass --ignore-capacity to restore anyway"
    : "";
  throw createRefusalError(
    `${action}: ${problems.join("; ")}`,
    `free up memory or disk space, or raise the limits in vedette.yaml (databases, maxmemory), then retry${hint}`,
  );
}
