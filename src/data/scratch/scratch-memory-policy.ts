import prettyBytes from "pretty-bytes";
import { describeFreeMemory, type FreeMemory } from "../../base/free-memory.ts";
import { advise, APPLY_CONFIG, CONFIG_FILE, setting, shell, type Advice } from "../../base/remedy.ts";
import type { RuntimeKind } from "../../config/topology.ts";

const MIB = 2 ** 20;
/** The memory that must stay free besides the data of a temporary server: a share of that data, and at least a minimum. */
const RESERVE = { share: 0.1, minBytes: 64 * MIB };

/** Why a temporary server must not start or continue, and what would make room for it. */
export interface MemoryShortage {
  reason: string;
  next: Advice;
}

/**
 * Decides whether a temporary server may start.
 * @param dataBytes the memory that its data is expected to use
 */
export function checkRoomToStart(
  runtime: RuntimeKind,
  free: FreeMemory,
  dataBytes: number,
): MemoryShortage | null {
  const neededBytes = dataBytes + getReserveBytes(dataBytes);
  if (free.bytes >= neededBytes) return null;
  return {
    reason: `not enough memory: about ${prettyBytes(neededBytes)} is needed, but ${describeFreeMemory(free)}`,
    // The usage of the other processes varies until the next attempt.
    next: adviseOnMemory(runtime, free, neededBytes + getReserveBytes(dataBytes) - free.bytes),
  };
}

/**
 * Decides whether a temporary server may continue. Its data can be larger than expected, and a node on the same host
 * needs more memory whenever it saves.
 *
 * @param freeAtStart the free memory before the server started, in bytes
 */
export function checkRoomToContinue(
  runtime: RuntimeKind,
  free: FreeMemory,
  { dataBytes, freeAtStart }: { dataBytes: number; freeAtStart: number },
): MemoryShortage | null {
  if (free.bytes >= getReserveBytes(Math.max(dataBytes, freeAtStart - free.bytes)) / 2) return null;
  return {
    reason: `not enough memory: the temporary server was stopped, because only ${describeFreeMemory(free)}`,
    // The full size is unknown, so double the room.
    next: adviseOnMemory(runtime, free, freeAtStart),
  };
}

function getReserveBytes(dataBytes: number): number {
  return Math.max(RESERVE.minBytes, dataBytes * RESERVE.share);
}

const IS_IN_SUPERVISOR_POD: Record<RuntimeKind, boolean> = {
  local: false,
  docker: false,
  hosts: false,
  kubernetes: true,
};

function adviseOnMemory(
  runtime: RuntimeKind,
  { cgroup, limitBytes = 0 }: FreeMemory,
  missingBytes: number,
): Advice {
  const limitMib = Math.ceil((limitBytes + missingBytes) / MIB);
  if (IS_IN_SUPERVISOR_POD[runtime])
    return cgroup === null
      ? advise`add ${prettyBytes(missingBytes)} to ${setting("kubernetes.values.supervisor.resources.requests.memory")} in ${CONFIG_FILE} and run ${APPLY_CONFIG}, so that the pod gets a host with that memory`
      : advise`set ${setting("kubernetes.values.supervisor.resources.limits.memory", `${limitMib}Mi`)} in ${CONFIG_FILE} and run ${APPLY_CONFIG}`;
  if (cgroup === null)
    return `free up ${prettyBytes(missingBytes)} of memory on this host, or run the command on a host that has more`;
  // The user manager owns the units below `user@UID.service`.
  const unit = /^(?!.*\/user@.*\/).*\/([\w@.-]+\.(?:service|slice|scope))$/.exec(cgroup)?.[1];
  return unit === undefined
    ? `raise the memory limit of cgroup ${cgroup} to ${limitMib} MiB`
    : advise`run ${shell`systemctl set-property ${unit} ${`MemoryMax=${limitMib}M`} ${`MemoryHigh=${limitMib}M`}`} as root`;
}
