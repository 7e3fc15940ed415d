import prettyBytes from "pretty-bytes";

/** How much more memory processes can take before the kernel ends one of them. */
export interface FreeMemory {
  bytes: number;
  /** The control group (a service, a container) whose limit comes first; null where it is the machine's memory. */
  cgroup: string | null;
}

/** Memory that will be free by then, of processes that end before. */
export interface ExitingProcess {
  pid: number;
  bytes: number;
}

interface MemoryLimit extends FreeMemory {
  appliesTo: (pid: number) => boolean;
}

/**
 * The least of what the machine has and of what each control group leaves that we are in: `free` and the kernel's
 * MemAvailable tell the machine's, whatever a service or container may take.
 *
 * @param read a file below `/`, null where there is none
 */
export function computeFreeMemory(
  read: (path: string) => string | null,
  hostFreeBytes: number,
  exiting: readonly ExitingProcess[],
): FreeMemory {
  const limits: MemoryLimit[] = [
    { bytes: hostFreeBytes, cgroup: null, appliesTo: () => true },
    ...readCgroupLimits(read),
  ];
  const all = limits.map(({ bytes, cgroup, appliesTo }) => ({
    bytes: exiting.reduce((sum, each) => sum + (appliesTo(each.pid) ? each.bytes : 0), bytes),
    cgroup,
  }));
  return all.reduce((least, each) => (each.bytes < least.bytes ? each : least));
}

export function describeFreeMemory({ bytes, cgroup }: FreeMemory): string {
  return `${prettyBytes(bytes)} are free${cgroup === null ? "" : ` below the limit of control group ${cgroup}`}`;
}

/** Where the two versions of control groups have their files, and what they call them. */
const CGROUP_VERSIONS = [
  {
    root: "sys/fs/cgroup",
    line: /^0::(\/.*)$/m,
    limits: ["memory.max", "memory.high"],
    used: "memory.current",
    // The kernel gives back what it keeps of files, as it does for MemAvailable.
    reclaimable: /^(?:active_file|inactive_file|slab_reclaimable) (\d+)$/gm,
  },
  {
    root: "sys/fs/cgroup/memory",
    line: /^\d+:(?:[\w,]+,)?memory(?:,[\w,]+)?:(\/.*)$/m,
    limits: ["memory.limit_in_bytes"],
    used: "memory.usage_in_bytes",
    reclaimable: /^total_(?:active|inactive)_file (\d+)$/gm,
  },
] as const;

function readCgroupLimits(read: (path: string) => string | null): MemoryLimit[] {
  return CGROUP_VERSIONS.flatMap(({ root, line, limits, used, reclaimable }) => {
    const getCgroup = (pid: number | "self") => line.exec(read(`proc/${pid}/cgroup`) ?? "")?.[1] ?? null;
    const ownCgroup = getCgroup("self");
    return ownCgroup === null
      ? []
      : listCgroupAncestry(ownCgroup).flatMap((group): MemoryLimit[] => {
          const readCgroupFile = (name: string) => read(`${root}${group}/${name}`);
          const limitBytes = Math.min(
            ...limits.map((name) => parseCgroupBytes(readCgroupFile(name)) ?? Infinity),
          );
          const usedBytes = parseCgroupBytes(readCgroupFile(used));
          if (limitBytes === Infinity || usedBytes === null) return [];
          const stat = readCgroupFile("memory.stat") ?? "";
          const reclaimableBytes = [...stat.matchAll(reclaimable)].reduce(
            (sum, [, bytes]) => sum + Number(bytes),
            0,
          );
          const appliesTo = (pid: number) => `${getCgroup(pid) ?? ""}/`.startsWith(`${group}/`);
          return [
            {
              bytes: Math.max(0, limitBytes - usedBytes + reclaimableBytes),
              cgroup: group || "/",
              appliesTo,
            },
          ];
        });
  });
}

/** `/a/b` → `/a/b`, `/a` and the root, which is `""`; a limit of any of them counts. */
function listCgroupAncestry(group: string): string[] {
  const parts = group.split("/").filter((part) => part !== "");
  return [...parts.keys(), parts.length].toReversed().map((count) =>
    parts
      .slice(0, count)
      .map((part) => `/${part}`)
      .join(""),
  );
}

/** Null also for `max`. */
function parseCgroupBytes(text: string | null): number | null {
  return text !== null && /^\d+\s*$/.test(text) ? Number(text) : null;
}
