import { statfs } from "node:fs/promises";
import os from "node:os";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { explain } from "../../errors.ts";
import type { Topology } from "../../topology/model.ts";
import type { Context } from "../context.ts";
import { jsonPart, only, type Gathered, type Missing, type Part } from "./part.ts";
import { textOrNull } from "../../runtimes/file-reads.ts";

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
    memory: {
      totalBytes: os.totalmem(),
      freeBytes: os.freemem(),
      lines: linesOf("/proc/meminfo", OF_MEMORY),
    },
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
  const system = {
    type: os.type(),
    release: os.release(),
    version: os.version(),
    arch: os.arch(),
    distribution,
  };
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

const MOST_BYTES = 256 * 1024;
const MOST_ENTRIES = 2_000;

/** Notes for people, hints and journals; none of them holds a secret or data. */
const NOTES =
  /^(?:[\w-]+\.json|run\/[\w-]+\.(?:json|wait|hold|force)|plans\/[\w-]+\.json|docker\/(?:made\.json|run\/[\w-]+\/\w+))$/;

/** The notes that Vedette itself has written down, and the files in its directory. */
export function stateParts(stateDir: string): Gathered {
  const missing: Missing[] = [];
  const names = namesBelow(stateDir, "", missing);
  if (names.length === 0 && missing.length > 0) return { parts: [], missing };
  const parts = names.filter((name) => NOTES.test(name)).flatMap((name) => note(stateDir, name, missing));
  return { parts: [listing(stateDir, names), ...parts], missing };
}

/** Relative, in order. A directory that cannot be entered hides no other. */
function namesBelow(stateDir: string, dir: string, missing: Missing[]): string[] {
  try {
    const entries = readdirSync(join(stateDir, dir), { withFileTypes: true });
    return entries
      .toSorted((one, other) => (one.name < other.name ? -1 : 1))
      .flatMap((entry) => {
        const name = dir === "" ? entry.name : `${dir}/${entry.name}`;
        return [name, ...(entry.isDirectory() ? namesBelow(stateDir, name, missing) : [])];
      });
  } catch (error) {
    missing.push({ part: dir === "" ? "state" : `state/${dir}`, why: explain(error) });
    return [];
  }
}

function note(stateDir: string, name: string, missing: Missing[]): Part[] {
  try {
    const file = join(stateDir, name);
    if (!statSync(file).isFile()) return [];
    const content = readFileSync(file);
    const part = { name: `state/${name}`, what: "as Vedette has written it down", content };
    if (content.length <= MOST_BYTES) return [part];
    missing.push({ part: part.name, why: `it is larger (${content.length} bytes) than a note ever is` });
  } catch (error) {
    missing.push({ part: `state/${name}`, why: explain(error) });
  }
  return [];
}

/** Names, sizes and rights: what is missing or belongs to somebody else is the cause of many a failure. */
function listing(stateDir: string, names: readonly string[]): Part {
  const shown = names.slice(0, MOST_ENTRIES);
  const content = shown.map((name) => `${entry(join(stateDir, name))}  ${name}\n`).join("");
  const part = {
    name: "state/files.txt",
    what: "the state directory: rights, owner, bytes, changed, name",
    content,
  };
  return names.length > shown.length
    ? { ...part, cut: `the first ${MOST_ENTRIES} of ${names.length} entries` }
    : part;
}

function entry(path: string): string {
  try {
    const { mode, uid, gid, size, mtime } = statSync(path);
    const rights = (mode & 0o7777).toString(8).padStart(4, "0");
    return `${rights} ${uid}:${gid} ${String(size).padStart(12)} ${mtime.toISOString()}`;
  } catch {
    return "(gone or unreadable)";
  }
}
