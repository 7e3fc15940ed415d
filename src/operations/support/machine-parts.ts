import { statfs } from "node:fs/promises";
import os from "node:os";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { explain } from "../../errors.ts";
import type { Topology } from "../../topology/model.ts";
import type { Context } from "../context.ts";
import { jsonPart, only, type Gathered } from "./part.ts";
import { textOrNull } from "../../runtimes/kernel-file.ts";

/** Files of Linux that tell what Redis lives with. Absent elsewhere: then their value is null. */
const KERNEL_FILES = {
  overcommitMemory: "/proc/sys/vm/overcommit_memory",
  swappiness: "/proc/sys/vm/swappiness",
  transparentHugePages: "/sys/kernel/mm/transparent_hugepage/enabled",
  somaxconn: "/proc/sys/net/core/somaxconn",
  tcpMaxSynBacklog: "/proc/sys/net/ipv4/tcp_max_syn_backlog",
  fileMax: "/proc/sys/fs/file-max",
  cpuPressure: "/proc/pressure/cpu",
  memoryPressure: "/proc/pressure/memory",
  ioPressure: "/proc/pressure/io",
  cgroupMemoryMax: "/sys/fs/cgroup/memory.max",
  cgroupMemoryCurrent: "/sys/fs/cgroup/memory.current",
  cgroupCpuMax: "/sys/fs/cgroup/cpu.max",
} as const;

const OF_MEMORY =
  /^(?:MemTotal|MemFree|MemAvailable|Buffers|Cached|SwapTotal|SwapFree|CommitLimit|Committed_AS|AnonHugePages|Dirty):/;
const OF_A_PROCESS =
  /^(?:State|VmSize|VmRSS|VmSwap|VmPeak|Threads|voluntary_ctxt_switches|nonvoluntary_ctxt_switches):/;

/** The machine on which we are. Its name is not among it. */
export async function hostPart({ topology, runtime }: Context, snapshot: Snapshot): Promise<Gathered> {
  const processes = [...snapshot.nodes, ...snapshot.sentinels, ...snapshot.companions];
  // The pid of a pod is none of this machine, where it may be somebody else's.
  const described = async ({ node, pid }: (typeof processes)[number]) =>
    pid === null || (await runtime.usage(node)) === null
      ? { node, pid }
      : { node, pid, ...processFigures(pid) };
  const what = "this machine: memory, load, disks, kernel settings, limits of processes";
  const host = {
    time: { utc: new Date().toISOString(), zone: Intl.DateTimeFormat().resolvedOptions().timeZone },
    uptimeSeconds: Math.round(os.uptime()),
    load: os.loadavg(),
    cpus: { count: os.cpus().length, usable: os.availableParallelism(), model: os.cpus()[0]?.model ?? null },
    memory: { totalBytes: os.totalmem(), freeBytes: os.freemem(), lines: linesOf("/proc/meminfo", OF_MEMORY) },
    kernel: Object.fromEntries(Object.entries(KERNEL_FILES).map(([name, file]) => [name, textOf(file)])),
    disks: await disks(topology),
    ownLimits: textOf("/proc/self/limits")?.split("\n") ?? null,
    processes: await Promise.all(processes.map(described)),
  };
  return only(jsonPart("host.json", what, host));
}

function processFigures(pid: number) {
  return {
    status: linesOf(`/proc/${pid}/status`, OF_A_PROCESS),
    limits: textOf(`/proc/${pid}/limits`)?.split("\n") ?? null,
    oomScore: textOf(`/proc/${pid}/oom_score`),
    oomScoreAdj: textOf(`/proc/${pid}/oom_score_adj`),
  };
}

async function disks({ stateDir, backupDir, redis }: Topology): Promise<Record<string, unknown>> {
  const places: [string, string][] = [
    ["stateDir", stateDir],
    ["backupDir", backupDir],
    ...redis.nodes.map(({ id, dataDir }): [string, string] => [id, dataDir]),
  ];
  return Object.fromEntries(await Promise.all(places.map(async ([name, dir]) => [name, await diskAt(dir)])));
}

async function diskAt(dir: string): Promise<unknown> {
  try {
    const { type: kind, bsize, blocks, bavail, files, ffree } = await statfs(dir);
    const sizes = { bytes: blocks * bsize, freeBytes: bavail * bsize, files, freeFiles: ffree };
    return { dir, fileSystem: `0x${kind.toString(16)}`, ...sizes };
  } catch {
    return { dir, fileSystem: null }; // not there, as in a volume of a container
  }
}

export async function versionsPart({ runtime }: Context, vedette: string): Promise<Gathered> {
  const distribution = linesOf("/etc/os-release", /^(?:PRETTY_NAME|ID|VERSION_ID)=/);
  const system = { type: os.type(), release: os.release(), version: os.version(), arch: os.arch(), distribution };
  const own = { vedette, node: process.versions.node, system };
  const part = (place: object) =>
    jsonPart("versions.json", "versions of all that runs here", { ...own, ...place });
  try {
    return only(part(await runtime.place()));
  } catch (error) {
    const missing = [{ part: "versions.json: of what nodes run with", why: explain(error) }];
    return { parts: [part({})], missing };
  }
}

export function certificatesPart({ runtime }: Context): Gathered {
  const iso = (time: number) => new Date(time).toISOString();
  const all = runtime.certificates() ?? [];
  const shown = all.map(({ from, until, ...rest }) => ({ ...rest, from: iso(from), until: iso(until) }));
  const what = "certificates of this machine: whose, and until when they are valid";
  return only(jsonPart("certificates.json", what, shown));
}

function linesOf(file: string, wanted: RegExp): string[] | null {
  return (
    textOf(file)
      ?.split("\n")
      .filter((line) => wanted.test(line)) ?? null
  );
}

function textOf(file: string): string | null {
  return textOrNull(file)?.trim() ?? null;
}
