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
import { createContext } from "../../../src/engine/context.ts";
import { readSecrets } from "../../../src/runtimes/control-plane/secrets/cluster-secrets.ts";
import { getLockHolder } from "../../../src/state/file-locks.ts";
import { removeTree } from "../../../src/state/state-files.ts";
import type { CliResult } from "../../support/cli.ts";
import type { LiveCluster } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import type { ClusterUnderTest, Credentials, Server } from "../checker/cluster-under-test.ts";
import { WRITE_KEY_PATTERN } from "../checker/recording-clients.ts";
import type { HookSettings } from "./effect-names.ts";

const CLI_PATH = resolve("dist/vedette.js");
/** A command that runs for longer is killed, and fails its trial. */
const COMMAND_TIMEOUT_MS = 300_000;
const DATA_FILE = /\.(rdb|aof|incr)$/;

let hookCode: string | undefined;

/** A cluster of local processes. Its directory stands for the host, and a node's directory for that node's disk. */
export class LocalCluster implements ClusterUnderTest {
  readonly name: string;
  readonly dir: string;
  readonly dataNodes: readonly Server[];
  readonly sentinels: readonly Server[];
  readonly confirmingReplicas: number;
  /** Servers outside the cluster that a command may change, such as an adopted one. */
  readonly otherServers: Server[] = [];

  constructor(readonly live: LiveCluster) {
    const { name, redis, sentinel } = live.topology;
    [this.name, this.dir, this.dataNodes, this.sentinels] = [name, live.dir, redis.nodes, sentinel.nodes];
    this.confirmingReplicas = redis.nodes.length - 1;
  }

  getCredentials(user: "application" | "operator"): Credentials {
    const { topology, ctx, runtime } = this.live;
    return topology.security.auth === "off"
      ? ctx.access
      : createContext(topology, runtime, readSecrets(topology), () => {}).getAccess(user);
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
    const sentinels = this.sentinels.map(({ port }) => ({ id: "a Sentinel", port }));
    const servers = [...this.dataNodes, ...sentinels, ...this.otherServers];
    const serverByPort = Object.fromEntries(servers.map(({ id, port }) => [port, id]));
    const settings: HookSettings = { dir: this.dir, serverByPort, point };
    const command = this.spawn(process.execPath, ["--require", hookFile, CLI_PATH, ...args], settings);
    const result = collectResult(command);
    const channel = (command.stdio[3] as Duplex).on("error", () => {});
    for await (const name of createInterface(channel)) {
      await onPoint(name, command);
      if (name === point && !command.killed) channel.write("\n");
    }
    return result;
  }

  async listKeysOnDisk(): Promise<string[]> {
    const pattern = new RegExp(WRITE_KEY_PATTERN, "g");
    return listFiles(this.live.topology.stateDir)
      .filter((file) => DATA_FILE.test(file))
      .flatMap((file) => ignoreMissing(() => readFileSync(file, "latin1").match(pattern)) ?? []);
  }

  async listLeftovers(): Promise<string[]> {
    const { paths } = this.live.runtime;
    const locks = (["operation", "repair"] as const).filter(
      (name) => getLockHolder(paths.lockDir(name)) !== null,
    );
    return [
      ...locks.map((name) => `the ${name} lock is held`),
      ...listFiles(paths.run)
        .filter((file) => file.endsWith(".force"))
        .map((file) => `${file} remains`),
    ];
  }

  killSupervisor(): Promise<void> {
    return killProcesses(this.dir, "supervisor.js");
  }

  /** Kills every process of the cluster at the same instant. Unlike a power cut, this keeps writes that are not synced. */
  crashHost(): Promise<void> {
    return killProcesses(this.dir);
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

  /** Lists the AOF files to which a running node appends. */
  listOpenAofFiles(): string[] {
    return listProcesses(this.live.topology.stateDir, "-server ")
      .flatMap((pid) => listFiles(`/proc/${pid}/fd`))
      .map((link) => ignoreMissing(() => readlinkSync(link)) ?? "")
      .filter((file) => file.endsWith(".incr.aof"));
  }

  /** Kills a node, and replaces its data directory with an empty one. */
  async loseDisk(node: string): Promise<void> {
    const { dataDir } = this.live.topology.redis.nodes.find(({ id }) => id === node)!;
    const lostDir = join(this.dir, "lost-disk");
    // Freeze the node first. If it were dead, the supervisor could restart it from the old directory.
    const pids = freezeProcesses(this.live.runtime.paths.redis(node));
    ignoreMissing(() => renameSync(dataDir, lostDir));
    mkdirSync(dataDir, { recursive: true, mode: 0o700 });
    signalAll(pids, "SIGKILL");
    await removeTree(lostDir);
  }

  /** Kills all processes, copies the cluster's files and logs into `artifactDir`, and deletes the cluster. */
  async destroy(artifactDir: string): Promise<void> {
    this.live.disconnect();
    await this.crashHost();
    const filter = (path: string) => !/\.sock$|-(server|cli|check-\w+)$/.test(path);
    cpSync(this.dir, join(artifactDir, "cluster"), { recursive: true, preserveTimestamps: true, filter });
    await removeTree(this.dir);
  }

  private spawn(program: string, args: readonly string[], hook?: HookSettings): ChildProcess {
    // Each of thousands of processes would parse the extra certificates.
    const { VITEST: _, NODE_EXTRA_CA_CERTS: __, ...env } = process.env;
    return spawn(program, args, {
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

/** Freezes the processes before it kills them, so that none can react to the death of another. */
async function killProcesses(dir: string, text = ""): Promise<void> {
  const killRemaining = async () => {
    const pids = freezeProcesses(dir, text);
    signalAll(pids, "SIGKILL");
    return pids.length === 0;
  };
  await waitFor("the killed processes to exit", killRemaining, { timeoutMs: 30_000, intervalMs: 20 });
}
