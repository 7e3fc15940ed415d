import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import { createRefusalError, describeError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, vedette } from "../../base/remedy.ts";
import { readFreeMemory } from "../../engine/memory-headroom.ts";
import type { Context } from "../../engine/context.ts";
import {
  findCapacityProblems,
  findConfigLimitProblems,
  type DataSetSize,
  type HostCapacity,
} from "./capacity-problems.ts";

/**
 * Throws if a data set does not fit the configured databases, `maxmemory`, the host's memory or the disks, or
 * if a disk cannot be measured.
 *
 * @param override for a command that has `--ignore-capacity`. That flag applies only to free memory, disk
 *   space and the overhead of replication, which are estimates.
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
    nodes.map(async ({ id }) => ({ id, space: await runtime.data.getDiskUsage(id).catch(describeError) })),
  );
  const host = {
    memory: await readMemoryAfterStop(runtime, snapshot),
    diskSpace: new Map(
      diskSpaces.flatMap(({ id, space }) => (typeof space === "string" ? [] : [[id, space] as const])),
    ),
  };
  const unmeasured = diskSpaces.flatMap(({ id, space }) =>
    typeof space === "string" ? [`the free disk space of ${id} is unknown (${space})`] : [],
  );
  const problems = [...findCapacityProblems(nodes, host, size), ...unmeasured];
  if (problems.length === 0) return;
  const canOverride = override !== undefined && findConfigLimitProblems(nodes, size).length === 0;
  if (canOverride && override.ignoreCapacity) {
    report(`warning: ${problems.join("; ")} (ignored because of --ignore-capacity)`);
    return;
  }
  const hint = canOverride
    ? ". The requirement is an estimate; pass --ignore-capacity to restore anyway"
    : "";
  const remedy =
    problems.length === unmeasured.length
      ? advise`make the data directories accessible (see ${vedette`status`})`
      : advise`free up memory or disk space, or raise the limits in ${CONFIG_FILE} (databases, maxmemory)`;
  throw createRefusalError(`${action}: ${problems.join("; ")}`, advise`${remedy}, then retry${hint}`);
}

/** The memory of the running nodes counts as free, because they stop before the data is loaded. */
async function readMemoryAfterStop(
  runtime: Context["runtime"],
  { nodes, hostByNode }: Snapshot,
): Promise<HostCapacity["memory"]> {
  const toExiting = ({ pid, memoryBytes }: RedisStatus) =>
    pid === null || memoryBytes === null ? [] : [{ pid, bytes: memoryBytes }];
  const inspectHost = runtime.diagnostics?.inspectHost;
  if (inspectHost === undefined) return readFreeMemory(runtime, nodes.flatMap(toExiting));
  const entries = nodes.map(async (status) => {
    const name = hostByNode?.get(status.node) ?? "";
    return [name, await inspectHost(name).getFreeMemory(toExiting(status))] as const;
  });
  return { byHost: new Map(await Promise.all(entries)) };
}
