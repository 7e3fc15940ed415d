import { statfs } from "node:fs/promises";
import os from "node:os";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { NodeProcess, Snapshot } from "../../../cluster/snapshot.ts";
import { describeError } from "../../../base/errors.ts";
import type { Topology } from "../../../config/topology.ts";
import type { Context } from "../../../engine/context.ts";
import {
  createJsonBundleFile,
  toCollectedBundleFiles,
  type CollectedBundleFiles,
  type MissingSupportBundleFile,
  type SupportBundleFile,
} from "./bundle-file.ts";
import { tryReadText } from "../../../base/file-reads.ts";
import { runsAsServerUser } from "../../../config/server-user.ts";

/**
 * Linux kernel settings and statistics that affect Redis. On other systems, the files are absent and their
 * values are null.
 */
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

const MEMINFO_FIELDS =
  /^(?:MemTotal|MemFree|MemAvailable|Buffers|Cached|SwapTotal|SwapFree|CommitLimit|Committed_AS|AnonHugePages|Dirty):/;
const PROCESS_STATUS_FIELDS =
  /^(?:State|VmSize|VmRSS|VmSwap|VmPeak|Threads|voluntary_ctxt_switches|nonvoluntary_ctxt_switches):/;

/**
 * Collects the local host's memory, load, disks, kernel settings and process limits for the support bundle.
 * Omits the hostname.
 */
export async function collectHostDiagnosticsFile(
  { topology, runtime }: Context,
  snapshot: Snapshot,
): Promise<CollectedBundleFiles> {
  const processes = [...snapshot.nodes, ...snapshot.sentinels, ...snapshot.auxServices];
  // A pod's PID does not belong to this host, where the same number may identify an unrelated process.
  const describeProcess = async ({ node, pid }: (typeof processes)[number]) =>
    pid === null || runtime.processMonitor === null || (await runtime.processMonitor.getUsage(node)) === null
      ? { node, pid }
      : { node, pid, ...readProcessStats(pid) };
  return createHostFile(topology, { processes: await Promise.all(processes.map(describeProcess)) });
}

/** Collects the same file in the agent of a plain host, for the processes on that host. */
export function collectOwnHostFile(
  topology: Topology,
  processes: readonly NodeProcess[],
): Promise<CollectedBundleFiles> {
  return createHostFile(topology, {
    system: describeSystem(),
    processes: processes.map(({ node, pid }) => ({ node, pid, ...(pid !== null && readProcessStats(pid)) })),
  });
}

async function createHostFile(topology: Topology, details: object): Promise<CollectedBundleFiles> {
  const description = "host memory, load, disks, kernel settings and process limits";
  const host = {
    time: { utc: new Date().toISOString(), zone: Intl.DateTimeFormat().resolvedOptions().timeZone },
    uptimeSeconds: Math.round(os.uptime()),
    load: os.loadavg(),
    cpus: { count: os.cpus().length, usable: os.availableParallelism(), model: os.cpus()[0]?.model ?? null },
    memory: {
      totalBytes: os.totalmem(),
      freeBytes: os.freemem(),
      lines: readMatchingLines("/proc/meminfo", MEMINFO_FIELDS),
    },
    kernel: Object.fromEntries(
      Object.entries(KERNEL_FILES).map(([name, file]) => [name, readTrimmedText(file)]),
    ),
    disks: await collectDiskUsage(topology),
    ownLimits: readTrimmedText("/proc/self/limits")?.split("\n") ?? null,
    ...details,
  };
  return toCollectedBundleFiles(createJsonBundleFile("host.json", description, host));
}

function readProcessStats(pid: number) {
  return {
    status: readMatchingLines(`/proc/${pid}/status`, PROCESS_STATUS_FIELDS),
    limits: readTrimmedText(`/proc/${pid}/limits`)?.split("\n") ?? null,
    oomScore: readTrimmedText(`/proc/${pid}/oom_score`),
    oomScoreAdj: readTrimmedText(`/proc/${pid}/oom_score_adj`),
  };
}

async function collectDiskUsage(topology: Topology): Promise<Record<string, unknown>> {
  const { stateDir, backup, redis } = topology;
  const directories: [string, string][] = [
    ["stateDir", stateDir],
    ["backup.dir", backup.dir],
    ...redis.nodes
      .filter(({ id }) => !runsAsServerUser(topology, id)) // facts.json has that disk
      .map(({ id, dataDir }): [string, string] => [id, dataDir]),
  ];
  return Object.fromEntries(
    await Promise.all(directories.map(async ([name, dir]) => [name, await readDiskUsage(dir)])),
  );
}

async function readDiskUsage(dir: string): Promise<unknown> {
  try {
    const { type: kind, bsize, blocks, bavail, files, ffree } = await statfs(dir);
    const sizes = { bytes: blocks * bsize, freeBytes: bavail * bsize, files, freeFiles: ffree };
    return { dir, fileSystem: `0x${kind.toString(16)}`, ...sizes };
  } catch {
    return { dir, fileSystem: null }; // The directory does not exist on this host, e.g. in a container volume.
  }
}

/**
 * Collects the versions of Vedette, Node.js, the operating system and the runtime's binaries for the support
 * bundle.
 */
export async function collectVersionsFile(
  { runtime }: Context,
  vedetteVersion: string,
): Promise<CollectedBundleFiles> {
  const localVersions = { vedette: vedetteVersion, node: process.versions.node, system: describeSystem() };
  const createFile = (environment: object) =>
    createJsonBundleFile("versions.json", "software versions", {
      ...localVersions,
      ...environment,
    });
  try {
    const environment = (await runtime.diagnostics?.getEnvironmentInfo()) ?? { binaries: [], docker: null };
    return toCollectedBundleFiles(createFile(environment));
  } catch (error) {
    const missing = [{ path: "versions.json: versions of the node runtime", reason: describeError(error) }];
    return { files: [createFile({})], missing };
  }
}

function describeSystem() {
  const distribution = readMatchingLines("/etc/os-release", /^(?:PRETTY_NAME|ID|VERSION_ID)=/);
  return { type: os.type(), release: os.release(), version: os.version(), arch: os.arch(), distribution };
}

/** Collects the owner and validity period of each local certificate for the support bundle. */
export function collectCertificatesFile({ runtime }: Context): CollectedBundleFiles {
  const toIsoString = (time: number) => new Date(time).toISOString();
  const certificates = runtime.certificates.read() ?? [];
  const formatted = certificates.map(({ owner, file, name, hosts, issuer, notBefore, notAfter }) => ({
    owner,
    file,
    name,
    hosts,
    issuer,
    notBefore: toIsoString(notBefore),
    notAfter: toIsoString(notAfter),
  }));
  const description = "owner and validity period of each certificate on this host";
  return toCollectedBundleFiles(createJsonBundleFile("certificates.json", description, formatted));
}

function readMatchingLines(file: string, pattern: RegExp): string[] | null {
  return (
    readTrimmedText(file)
      ?.split("\n")
      .filter((line) => pattern.test(line)) ?? null
  );
}

function readTrimmedText(file: string): string | null {
  return tryReadText(file)?.trim() ?? null;
}

const MAX_STATE_FILE_BYTES = 256 * 1024;
const MAX_LISTING_ENTRIES = 2_000;

/**
 * Matches the state files that are included in the bundle: state records, hints and journals. None of them
 * contains secrets or user data. It must never match `cluster-state/` or a launch file, which contain secrets.
 */
const STATE_FILE_PATTERN =
  /^(?:[\w-]+\.json|run\/[\w-]+\.(?:json|wait|hold|force)|plans\/[\w-]+\.json|records\/(?!lost-writes|key-names|amendments\+secrets)[\w+-]+\.json|docker\/(?:container-hashes\.json|run\/[\w-]+\/(?:\w+|peers\.env)))$/;

/** Collects Vedette's state records and a listing of the state directory for the support bundle. */
export function collectStateFiles(stateDir: string): CollectedBundleFiles {
  const missing: MissingSupportBundleFile[] = [];
  const names = listPathsRecursively(stateDir, "", missing);
  if (names.length === 0 && missing.length > 0) return { files: [], missing };
  const parts = names
    .filter((name) => STATE_FILE_PATTERN.test(name))
    .flatMap((name) => readStateFile(stateDir, name, missing));
  return { files: [createDirectoryListing(stateDir, names), ...parts], missing };
}

/**
 * Lists a directory recursively, as sorted paths relative to `stateDir`. Adds an unreadable directory to
 * `missing` and continues with the others.
 */
function listPathsRecursively(stateDir: string, dir: string, missing: MissingSupportBundleFile[]): string[] {
  try {
    const entries = readdirSync(join(stateDir, dir), { withFileTypes: true });
    return entries
      .toSorted((one, other) => (one.name < other.name ? -1 : 1))
      .flatMap((entry) => {
        const name = dir === "" ? entry.name : `${dir}/${entry.name}`;
        return [name, ...(entry.isDirectory() ? listPathsRecursively(stateDir, name, missing) : [])];
      });
  } catch (error) {
    missing.push({ path: dir === "" ? "state" : `state/${dir}`, reason: describeError(error) });
    return [];
  }
}

function readStateFile(
  stateDir: string,
  name: string,
  missing: MissingSupportBundleFile[],
): SupportBundleFile[] {
  try {
    const file = join(stateDir, name);
    if (!statSync(file).isFile()) return [];
    const content = readFileSync(file);
    const part = { name: `state/${name}`, description: "Vedette state record", content };
    if (content.length <= MAX_STATE_FILE_BYTES) return [part];
    missing.push({
      path: part.name,
      reason: `too large for a state record (${content.length} bytes, limit ${MAX_STATE_FILE_BYTES})`,
    });
  } catch (error) {
    missing.push({ path: `state/${name}`, reason: describeError(error) });
  }
  return [];
}

/**
 * Creates a listing of the state directory with permissions, owners and sizes. Missing files and wrong
 * ownership are common causes of failures.
 */
function createDirectoryListing(stateDir: string, names: readonly string[]): SupportBundleFile {
  const shown = names.slice(0, MAX_LISTING_ENTRIES);
  const content = shown.map((name) => `${formatFileStats(join(stateDir, name))}  ${name}\n`).join("");
  const part = {
    name: "state/files.txt",
    description: "state directory listing: permissions, owner, size in bytes, modification time, name",
    content,
  };
  return names.length > shown.length
    ? { ...part, omitted: `only the first ${MAX_LISTING_ENTRIES} of ${names.length} entries are included` }
    : part;
}

function formatFileStats(path: string): string {
  try {
    const { mode, uid, gid, size, mtime } = statSync(path);
    const permissions = (mode & 0o7777).toString(8).padStart(4, "0");
    return `${permissions} ${uid}:${gid} ${String(size).padStart(12)} ${mtime.toISOString()}`;
  } catch {
    return "(missing or unreadable)";
  }
}
