import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import {
  appendFileSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import type { Duplex } from "node:stream";
import { text as readAll } from "node:stream/consumers";
import { buildSync } from "esbuild";
import { isOnLocalHost, type Topology } from "../../../src/config/topology.ts";
import { getLockHolder } from "../../../src/state/file-locks.ts";
import { removeTree } from "../../../src/state/state-files.ts";
import { getStatePaths } from "../../../src/state/state-paths.ts";
import type { CliResult } from "../../support/cli.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import type { Credentials, Server } from "../../workload/cluster-access.ts";
import type { ClusterUnderTest } from "../checker/cluster-under-test.ts";
import { searchLocalFiles } from "../checker/disk-search.ts";
import type { HookSettings } from "./effect-names.ts";

const CLI_PATH = resolve("dist/vedette.js");
/** A command that runs for longer is killed, and fails its trial. */
const COMMAND_TIMEOUT_MS = 600_000;
/** The files of all nodes are searched together, as one disk. */
export const LOCAL_DISK = "local";

let hookCode: string | undefined;

/** A cluster whose processes and files are all on this machine. A node's directory stands for that node's disk. */
export abstract class ProcessCluster implements ClusterUnderTest {
  readonly confirmingReplicas = 2;
  readonly disks = [LOCAL_DISK];
  /** Servers outside the cluster that a command may change, such as an adopted one. */
  readonly otherServers: Server[] = [];
  /** The words before each command, which can limit its resources and those of the processes that it starts. */
  commandPrefix: string[] = [];

  /**
   * @param dir the directory in which commands run
   * @param topologies each host's configuration, starting with the host on which commands run
   * @param rootDir the directory with the files of all hosts
   */
  protected constructor(
    readonly dir: string,
    protected topologies: Topology[],
    private readonly rootDir = dir,
  ) {}

  /** Runs the first `vedette up`. */
  abstract start(): Promise<void>;

  abstract getCredentials(user: "application" | "operator"): Credentials;

  abstract killSupervisor(): Promise<void>;

  /** Kills every process on the command's host. Unlike a power cut, this keeps writes that are not synced. */
  abstract crashHost(): Promise<void>;

  /** Starts the processes that the crashed host starts by itself. */
  abstract bootHost(): Promise<void>;

  /** Closes the test's connections, and stops everything that restarts processes from outside the cluster's directory. */
  protected abstract detach(): Promise<void>;

  get topology(): Topology {
    return this.topologies[0]!;
  }

  get name(): string {
    return this.topology.name;
  }

  get hasArchive(): boolean {
    return this.topology.backup.pointInTime;
  }

  get dataNodes(): readonly Server[] {
    return this.topology.redis.nodes;
  }

  get sentinels(): readonly Server[] {
    return this.topology.sentinel.nodes;
  }

  run(args: readonly string[]): Promise<CliResult> {
    return collectResult(this.spawn(process.execPath, [CLI_PATH, ...args]));
  }

  runShell(line: string): Promise<CliResult> {
    return collectResult(this.spawn("sh", ["-c", line]));
  }

  /**
   * Runs a command, and reports each of its crash points to `onPoint`. At `point`, the command does nothing until the
   * returned promise has resolved.
   */
  async runWithHook(
    args: readonly string[],
    point: string | null,
    onPoint: (name: string, command: ChildProcess) => Promise<void>,
  ): Promise<CliResult> {
    const entryPoints = [join(import.meta.dirname, "effect-hook.ts")];
    hookCode ??= buildSync({ entryPoints, bundle: true, platform: "node", write: false }).outputFiles[0]!
      .text;
    const hookFile = join(this.dir, "effect-hook.cjs");
    writeFileSync(hookFile, hookCode);
    // A command may choose another Sentinel in each run.
    const sentinels = this.sentinels.map(({ host, port }) => ({ id: "a Sentinel", host, port }));
    const servers = [...this.dataNodes, ...sentinels, ...this.otherServers];
    const serverByAddress = Object.fromEntries(servers.map(({ id, host, port }) => [`${host}:${port}`, id]));
    const settings: HookSettings = { dir: this.dir, serverByAddress, point };
    const command = this.spawn(process.execPath, ["--require", hookFile, CLI_PATH, ...args], settings);
    const result = collectResult(command);
    const channel = (command.stdio[3] as Duplex).on("error", () => {});
    for await (const name of createInterface(channel)) {
      await onPoint(name, command);
      if (name === point && !command.killed) channel.write("\n");
    }
    return result;
  }

  async searchDisk(): Promise<string[]> {
    const searches = this.topologies.map((topology) =>
      searchLocalFiles({ stateDir: topology.stateDir, serverRoot: getStatePaths(topology).serverRoot }),
    );
    return (await Promise.all(searches)).flat();
  }

  async listLeftovers(): Promise<string[]> {
    const isActiveHold = (file: string) =>
      file.endsWith(".hold") &&
      Number.parseInt(ignoreMissing(() => readFileSync(file, "utf8")) ?? "") * 1000 > Date.now();
    return this.topologies.map(getStatePaths).flatMap((paths) => [
      ...(["operation", "repair"] as const)
        .filter((name) => getLockHolder(paths.lockDir(name)) !== null)
        .map((name) => `the ${name} lock is held`),
      ...listFiles(join(paths.serverRoot, "run"))
        .filter((file) => file.endsWith(".force") || isActiveHold(file))
        .map((file) => `${file} remains`),
    ]);
  }

  /** Appends null bytes to each AOF that a node had open, as a file system can after a power cut. */
  padAofFiles(files: readonly string[]): void {
    for (const file of files) {
      const stats = statSync(file, { throwIfNoEntry: false });
      if (stats === undefined) continue;
      appendFileSync(file, Buffer.alloc(12));
      utimesSync(file, stats.atimeMs / 1000, stats.mtimeMs / 1000);
    }
  }

  /** Lists the AOF files to which a node on the command's host appends. */
  listOpenAofFiles(): string[] {
    return listProcesses(this.topology.stateDir, "-server ")
      .flatMap((pid) => listFiles(`/proc/${pid}/fd`))
      .map((link) => ignoreMissing(() => readlinkSync(link)) ?? "")
      .filter((file) => file.endsWith(".incr.aof"));
  }

  /** Kills a node's server once. */
  killNode(node: Server): void {
    signalAll(listProcesses(this.locateNode(node).nodeDir, "-server "), "SIGKILL");
  }

  /** Suspends a node's server, and returns the function that resumes it. */
  stallNode(node: Server): () => Promise<void> {
    const pids = freezeProcesses(this.locateNode(node).nodeDir, "-server ");
    return async () => signalAll(pids, "SIGCONT");
  }

  /** Kills a node, and replaces its data directory with an empty one. */
  async loseDisk(node: Server): Promise<void> {
    const { nodeDir, dataDir } = this.locateNode(node);
    const lostDir = join(this.dir, "lost-disk");
    // Freeze the node first. If it were dead, the supervisor could restart it from the old directory.
    const pids = freezeProcesses(nodeDir);
    ignoreMissing(() => renameSync(dataDir, lostDir));
    mkdirSync(dataDir, { recursive: true, mode: 0o700 });
    signalAll(pids, "SIGKILL");
    await removeTree(lostDir);
  }

  /** Kills all processes, copies the cluster's files and logs into `artifactDir`, and deletes the cluster. */
  async destroy(artifactDir: string): Promise<void> {
    await this.detach();
    await killProcesses(this.rootDir);
    const filter = (path: string) => !/\.sock$|-(server|cli|check-\w+)$/.test(path);
    cpSync(this.rootDir, join(artifactDir, "cluster"), { recursive: true, preserveTimestamps: true, filter });
    await removeTree(this.rootDir);
  }

  private locateNode({ id }: Server): { nodeDir: string; dataDir: string } {
    for (const topology of this.topologies)
      for (const node of topology.redis.nodes)
        if (node.id === id && isOnLocalHost(topology, node))
          return { nodeDir: getStatePaths(topology).redis(id), dataDir: node.dataDir };
    throw new Error(`no host runs ${id}`);
  }

  private spawn(program: string, args: readonly string[], hook?: HookSettings): ChildProcess {
    // Each of thousands of processes would parse the extra certificates.
    const { VITEST: _, NODE_EXTRA_CA_CERTS: __, ...env } = process.env;
    const [file, ...words] = [...this.commandPrefix, program, ...args];
    return spawn(file!, words, {
      cwd: this.dir,
      env: { ...env, ...(hook && { EFFECT_HOOK: JSON.stringify(hook) }) },
      stdio: ["ignore", "pipe", "pipe", hook ? "pipe" : "ignore"],
      detached: true, // Linux shares the CPU between sessions, and every server has its own
      timeout: COMMAND_TIMEOUT_MS,
      killSignal: "SIGKILL",
    });
  }
}

async function collectResult(child: ChildProcess): Promise<CliResult> {
  const [out, err] = await Promise.all([readAll(child.stdout!), readAll(child.stderr!), once(child, "exit")]);
  return { code: child.exitCode, out, err };
}

/** Returns null if `read` fails, because a running cluster deletes files and ends processes at any time. */
function ignoreMissing<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}

function listFiles(dir: string): string[] {
  return (ignoreMissing(() => readdirSync(dir, { withFileTypes: true })) ?? []).flatMap((entry) =>
    entry.isDirectory() ? listFiles(join(dir, entry.name)) : [join(dir, entry.name)],
  );
}

/** Lists the processes that work in `dir` or below it, and whose command line contains `text`. */
function listProcesses(dir: string, text = ""): number[] {
  const isMatch = (pid: number) =>
    `${readlinkSync(`/proc/${pid}/cwd`)}/`.startsWith(`${dir}/`) &&
    readFileSync(`/proc/${pid}/cmdline`, "utf8").includes(text);
  return readdirSync("/proc")
    .map(Number)
    .filter((pid) => pid > 0 && ignoreMissing(() => isMatch(pid)));
}

function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) ignoreMissing(() => process.kill(pid, signal));
}

/** Freezes the processes of `listProcesses`, including those that they start in the meantime, and returns them. */
function freezeProcesses(dir: string, text = ""): number[] {
  const frozen: number[] = [];
  for (;;) {
    const running = listProcesses(dir, text).filter((pid) => !frozen.includes(pid));
    if (running.length === 0) return frozen;
    signalAll(running, "SIGSTOP");
    frozen.push(...running);
  }
}

/** Kills the processes of `listProcesses`. Freezes them first, so that none can react to the death of another. */
export async function killProcesses(dir: string, text = ""): Promise<void> {
  const killRemaining = async () => {
    const pids = freezeProcesses(dir, text);
    signalAll(pids, "SIGKILL");
    return pids.length === 0;
  };
  await waitFor("the killed processes to exit", killRemaining, { timeoutMs: 30_000, intervalMs: 20 });
}
