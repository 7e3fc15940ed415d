import prettyBytes from "pretty-bytes";

/** The memory that processes can still allocate before the kernel's OOM killer intervenes. */
export interface FreeMemory {
  bytes: number;
  /** The cgroup (service or container) with the tightest limit. Null if the host's memory is the limit. */
  cgroup: string | null;
  /** The limit of that cgroup, in bytes. */
  limitBytes?: number;
}

/** A process that is about to exit, and the memory that it will release. */
export interface ExitingProcess {
  pid: number;
  bytes: number;
}

interface MemoryLimit extends FreeMemory {
  appliesTo: (pid: number) => boolean;
}

/**
 * Returns the minimum of the host's free memory and the headroom of each cgroup that contains this process.
 * `free` and the kernel's `MemAvailable` report only the host's memory and ignore service and container
 * limits.
 *
 * @param read reads a file by its path relative to `/`, and returns null if it does not exist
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
  const all = limits.map(({ bytes, appliesTo, ...limit }) => ({
    bytes: exiting.reduce((sum, each) => sum + (appliesTo(each.pid) ? each.bytes : 0), bytes),
    ...limit,
  }));
  return all.reduce((least, each) => (each.bytes < least.bytes ? each : least));
}

/** Describes the free memory, and the cgroup that limits it, for use in a message. */
export function describeFreeMemory({ bytes, cgroup }: FreeMemory): string {
  return `${prettyBytes(bytes)} are free${cgroup === null ? "" : ` under the memory limit of cgroup ${cgroup}`}`;
}

/** The file locations and names of cgroup v2 and v1. */
const CGROUP_VERSIONS = [
  {
    root: "sys/fs/cgroup",
    line: /^0::(\/.*)$/m,
    limits: ["memory.max", "memory.high"],
    used: "memory.current",
    // The kernel can reclaim the page cache, so count it as free, as `MemAvailable` does.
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
              limitBytes,
              appliesTo,
            },
          ];
        });
  });
}

/**
 * Lists a cgroup and its ancestors, whose limits all apply. For `/a/b` that is `/a/b`, `/a` and the root,
 * `""`.
 */
function listCgroupAncestry(group: string): string[] {
  const parts = group.split("/").filter((part) => part !== "");
  return [...parts.keys(), parts.length].toReversed().map((count) =>
    parts
      .slice(0, count)
      .map((part) => `/${part}`)
      .join(""),
  );
}

/** Parses a byte count from a cgroup file. Returns null for anything else, including `max`. */
function parseCgroupBytes(text: string | null): number | null {
  return text !== null && /^\d+\s*$/.test(text) ? Number(text) : null;
}
