import type { Snapshot } from "../../cluster/snapshot.ts";
import { untouched } from "../../errors.ts";
import { freeMemory } from "../inspect/memory-headroom.ts";
import type { Context } from "../context.ts";
import { capacityProblems, limitProblems, type DataSize } from "../plans/capacity-problems.ts";

/**
 * Refuses what would not fit: into the databases, `maxmemory`, this machine's memory, or the disks.
 *
 * @param override for a command with `--ignore-capacity`. That flag applies only to memory and disk space, which are estimates.
 */
export async function assertFits(
  { topology, runtime, report }: Context,
  snapshot: Snapshot,
  size: DataSize,
  doing: string,
  override?: { ignoreCapacity: boolean },
): Promise<void> {
  const { nodes } = topology.redis;
  const rooms = await Promise.all(
    nodes.map(async ({ id }) => ({ id, room: await runtime.data.room(id).catch(() => null) })),
  );
  // Every node that runs now ends before the data is loaded.
  const leaving = snapshot.nodes.flatMap(({ pid, memoryBytes }) =>
    pid === null || memoryBytes === null ? [] : [{ pid, bytes: memoryBytes }],
  );
  const machine = {
    memory: freeMemory(runtime, leaving),
    rooms: new Map(rooms.flatMap(({ id, room }) => (room === null ? [] : [[id, room] as const]))),
  };
  const problems = capacityProblems(nodes, machine, size);
  if (problems.length === 0) return;
  const canOverride = override !== undefined && limitProblems(nodes, size).length === 0;
  if (canOverride && override.ignoreCapacity) {
    report(`warning: ${problems.join("; ")} (ignored because of --ignore-capacity)`);
    return;
  }
  const hint = canOverride ? ". The need is an estimate: --ignore-capacity restores anyway" : "";
  throw untouched(
    `${doing}: ${problems.join("; ")}`,
    `make room, or change what vedette.yaml allows (databases, maxmemory); then type it again${hint}`,
  );
}
