import { once } from "node:events";
import { readFileSync, statSync } from "node:fs";
import { text as readAll } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { expect } from "vitest";
import { pollLastValue, pollUntil } from "../../src/base/clock.ts";
import { listConvergenceIssues } from "../../src/cluster/convergence.ts";
import type { NodeId } from "../../src/config/topology.ts";
import {
  SWITCHOVER_RECORD,
  type SwitchoverRecord,
} from "../../src/features/failover/switchover/switchover-record.ts";
import { getPersistenceInfo, parseInfo } from "../../src/redis/info.ts";
import { spawnVedette } from "./cli.ts";
import { LiveCluster } from "./live-cluster.ts";
import { createSeededRandom, shuffle } from "./seeded-random.ts";
import { StickyLoad } from "./sticky-load.ts";

/** A process that receives SIGKILL. `node` is `CommandProgress.node`. */
export type KillVictim = "command" | "supervisor" | "node";

/** What a kill point can observe about the running command. */
export interface CommandProgress {
  /** A data node that is chosen at random in each round. */
  node: NodeId;
  /** Returns what one data node, or else every data node, has logged since the command started. */
  readLog: (node?: NodeId) => string;
  /** Returns the record of the command's switchover, or null if that has not started. */
  readSwitchover: () => Promise<SwitchoverRecord | null>;
}

/** Specifies when the test sends SIGKILL while a command is running, and to which processes. */
export interface KillPoint {
  name: string;
  isReached: (progress: CommandProgress) => boolean | Promise<boolean>;
  /**
   * The kill follows after a random delay of up to this many ms. `command` is the duration of the last
   * uninterrupted command.
   */
  maxDelayMs: number | "command";
  /** The sets of processes that may be killed together. */
  victims: KillVictim[][];
}

export interface KillSoakOptions {
  seed: number;
  command: string[];
  killPoints: KillPoint[];
  /** The number of keys (160 bytes each) to write first, so that saving and loading take some time. */
  initialKeys: number;
  log: (line: string) => void;
}

interface PlannedKill {
  point: KillPoint;
  victims: KillVictim[];
}

const CLUSTER_YAML =
  "redis: { port: BASE, replicas: 2, config: { maxmemory: 0 } }\nsupervisor: { restarts: 1000, window: 60s }";
const CLIENT_COUNT = 4;
/** Allows for a busy host, a Sentinel retry and the restart backoff. */
const RECOVERY_TIMEOUT_MS = 120_000;
const COMMAND_TIMEOUT_MS = 300_000;
/** Longer than the write pause and than Sentinel needs to demote a stale master, so both can happen unsupervised. */
const MAX_SUPERVISOR_DOWNTIME_MS = 6_000;
/** A kill misses if the command exits first. This many misses in a row mean that the kill point is never reached. */
const MAX_MISSED_KILLS = 10;
/** The settings that an operation or a node's start changes temporarily. */
const TEMPORARY_SETTINGS = [
  "appendonly",
  "save",
  "replica-priority",
  "min-replicas-to-write",
  "min-replicas-max-lag",
  "repl-ping-replica-period",
];
const KEYS_PER_FILL = 5_000;
/** The values are hashes, so that compression does not shrink the RDB file. */
const FILL_SCRIPT = `for i = ARGV[1], ARGV[2] do
  local value = ''
  for part = 1, 4 do value = value .. redis.sha1hex(i .. ':' .. part) end
  redis.call('SET', 'initial:' .. i, value)
end`;

/**
 * Repeats a command under write load, with or without a kill, and checks the cluster after each round. The only
 * help that the cluster gets is a restart of a killed supervisor, which a service manager would provide.
 */
export class KillSoak {
  /** The number of acknowledged writes that were found on every data node. */
  verifiedWrites = 0;
  private round = 0;
  private commandDurationMs = 0;
  private plannedKills: PlannedKill[] = [];
  private initialSettings: Record<string, string> = {};
  private previousLoad: StickyLoad | null = null;
  private readonly random: () => number;

  private constructor(
    readonly cluster: LiveCluster,
    private readonly options: KillSoakOptions,
  ) {
    this.random = createSeededRandom(options.seed);
  }

  /** Starts a cluster on the server that is first on `PATH`, and passes it to `use`. Adds the logs to any error. */
  static async run(options: KillSoakOptions, use: (soak: KillSoak) => Promise<void>): Promise<void> {
    const cluster = await LiveCluster.createAndStart(CLUSTER_YAML, { supervisor: true });
    const soak = new KillSoak(cluster, options);
    try {
      await soak.prepare();
      await use(soak);
    } catch (error) {
      const message = `round ${soak.round} failed; replay with SOAK_SEED=${options.seed}`;
      throw new Error(`${message}\n${cluster.collectLogs()}`, { cause: error });
    } finally {
      await cluster.destroy();
    }
  }

  /** Runs the command to its end, and returns its stdout. */
  async runUninterrupted(): Promise<string> {
    return (await this.runRound(null)).out;
  }

  /**
   * Runs the command and kills some processes. Uses every combination of kill point and victims once, in random
   * order, before it repeats any. Call `runUninterrupted` first, which measures the command's duration.
   */
  async runWithKill(): Promise<void> {
    if (this.plannedKills.length === 0) {
      const all = this.options.killPoints.flatMap((point) =>
        point.victims.map((victims) => ({ point, victims })),
      );
      this.plannedKills = shuffle(all, this.random);
    }
    const kill = this.plannedKills.pop() ?? null;
    for (let misses = 0; misses < MAX_MISSED_KILLS; misses++)
      if ((await this.runRound(kill)).hasKilled) return;
    throw new Error(`the kill ${kill?.point.name} missed ${MAX_MISSED_KILLS} times in a row`);
  }

  private async prepare(): Promise<void> {
    const { cluster, options } = this;
    const master = await cluster.getMaster();
    for (let first = 1; first <= options.initialKeys; first += KEYS_PER_FILL) {
      const last = Math.min(first + KEYS_PER_FILL - 1, options.initialKeys);
      await cluster.call(master, "EVAL", FILL_SCRIPT, "0", String(first), String(last));
    }
    const [node] = (await cluster.waitForConvergence()).nodes;
    this.initialSettings = await this.readSettings();
    options.log(`${node?.product} ${node?.version}, SOAK_SEED=${options.seed}`);
  }

  private async runRound(kill: PlannedKill | null): Promise<{ out: string; hasKilled: boolean }> {
    const { cluster, options } = this;
    this.round++;
    const access = cluster.ctx.getAccess("application");
    const load = new StickyLoad(cluster.topology, `${this.round}:`, access).start(CLIENT_COUNT);
    try {
      await load.waitForWrites(100);
      const startedAt = performance.now();
      const result = await this.runCommand(kill);
      await this.waitForRecovery();
      await load.waitForWrites(100);
      await load.stop();
      const [gapMs, totalMs] = [load.getLongestGapMs(startedAt), performance.now() - startedAt].map(
        Math.round,
      );
      options.log(`${this.round}. recovered after ${totalMs} ms; longest write gap ${gapMs} ms`);
      await this.expectWritesOnAllNodes(load);
      await this.expectNoCrashReport();
      return result;
    } finally {
      await load.stop();
    }
  }

  /** Runs the command. It must succeed, unless it or a node is killed. */
  private async runCommand(kill: PlannedKill | null): Promise<{ out: string; hasKilled: boolean }> {
    const { cluster, options } = this;
    const progress = this.watchProgress();
    const startedAt = performance.now();
    const child = spawnVedette(cluster.dir, ...options.command);
    const exit = new AbortController();
    const timeout = setTimeout(() => child.kill("SIGKILL"), COMMAND_TIMEOUT_MS);
    child.once("exit", () => {
      exit.abort();
      clearTimeout(timeout);
    });
    const [out, err, killed] = await Promise.all([
      child.stdout === null ? "" : readAll(child.stdout),
      child.stderr === null ? "" : readAll(child.stderr),
      kill === null
        ? ([] as KillVictim[])
        : this.killAtPoint(kill, progress, () => child.kill("SIGKILL"), exit.signal),
      once(child, "exit"),
    ]);
    const report = `vedette ${options.command.join(" ")} ended with ${child.exitCode ?? child.signalCode}`;
    if (!killed.includes("command") && child.exitCode !== 0) {
      if (!killed.includes("node") || child.exitCode !== 1) throw new Error(`${report}:\n${out}${err}`);
      options.log(`${this.round}. ${report}: ${err.trim().split("\n").slice(-2).join(" ")}`);
    }
    if (kill === null) this.commandDurationMs = performance.now() - startedAt;
    const hasKilled = killed.length === kill?.victims.length;
    if (kill !== null && !hasKilled) options.log(`${this.round}. the kill ${kill.point.name} came too late`);
    return { out, hasKilled };
  }

  private watchProgress(): CommandProgress {
    const { paths, store } = this.cluster.runtime;
    const nodes = this.cluster.listDataNodeIds();
    const offsets = new Map(nodes.map((node) => [node, statSync(paths.log(node)).size]));
    const readNewLines = (node: NodeId) =>
      readFileSync(paths.log(node)).subarray(offsets.get(node)).toString();
    const startedAt = Date.now();
    return {
      node: shuffle(nodes, this.random)[0] ?? "",
      readLog: (node) => (node === undefined ? nodes.map(readNewLines).join("") : readNewLines(node)),
      async readSwitchover() {
        const record = await store.read(SWITCHOVER_RECORD);
        return record !== null && record.startedAt >= startedAt ? record : null;
      },
    };
  }

  /** Returns the victims that it has killed: none if the command exits first, which aborts `exited`. */
  private async killAtPoint(
    { point, victims }: PlannedKill,
    progress: CommandProgress,
    killCommand: () => boolean,
    exited: AbortSignal,
  ): Promise<KillVictim[]> {
    const { control, supervisor } = this.cluster.runtime;
    const maxDelayMs = point.maxDelayMs === "command" ? this.commandDurationMs : point.maxDelayMs;
    const delayMs = Math.floor(this.random() * maxDelayMs);
    const downtimeMs = this.random() * MAX_SUPERVISOR_DOWNTIME_MS;
    const pollOptions = { timeoutMs: COMMAND_TIMEOUT_MS, intervalMs: 1, signal: exited };
    const isReached = await pollUntil(async () => point.isReached(progress), pollOptions);
    if (delayMs > 0) await this.cluster.ctx.clock.sleep(delayMs, exited);
    if (isReached === null || exited.aborted) return [];
    const killers: Record<KillVictim, () => Promise<boolean>> = {
      command: async () => killCommand(),
      supervisor: () => supervisor.kill().then(() => true),
      node: () =>
        control.injectFault(progress.node, "kill").then(
          () => true,
          () => false, // its old process has just exited
        ),
    };
    const lastLogLine = progress.readLog(progress.node).trimEnd().split("\n").at(-1);
    const results = await Promise.all(victims.map((victim) => killers[victim]()));
    const killed = victims.filter((_, index) => results[index]);
    const nodeState = killed.includes("node") ? ` (${progress.node}: ${lastLogLine})` : "";
    this.options.log(
      `${this.round}. killed [${killed.join(", ")}] ${point.name}, +${delayMs} ms${nodeState}`,
    );
    if (killed.includes("supervisor")) {
      await delay(downtimeMs);
      await supervisor.start();
    }
    return killed;
  }

  /** Waits until the cluster is healthy, no operation is unfinished, and every node has its settings and its AOF. */
  private async waitForRecovery(): Promise<void> {
    const { cluster } = this;
    const listIssues = async () => {
      const issues = listConvergenceIssues(cluster.topology, await cluster.observe());
      if (issues.length > 0) return issues;
      if ((await cluster.runtime.store.read(SWITCHOVER_RECORD))?.state === "running")
        issues.push("the switchover is neither completed nor rolled back");
      for (const [name, value] of Object.entries(await this.readSettings()))
        if (value !== this.initialSettings[name])
          issues.push(`${name} is "${value}" instead of "${this.initialSettings[name]}"`);
      for (const node of cluster.listDataNodeIds()) {
        const info = getPersistenceInfo(parseInfo(String(await cluster.call(node, "INFO", "persistence"))));
        if (
          !info.aofEnabled ||
          !info.lastAofRewriteOk ||
          info.aofRewriteInProgress ||
          info.aofRewriteScheduled
        )
          issues.push(`the AOF of ${node} is disabled or incomplete`);
      }
      return issues;
    };
    const issues = await pollLastValue(
      () => listIssues().catch((error: unknown) => [String(error)]), // Sentinel disconnects the nodes that it reconfigures
      (last) => last.length === 0,
      { timeoutMs: RECOVERY_TIMEOUT_MS, intervalMs: 200 },
    );
    expect(issues, "problems that the cluster did not repair").toEqual([]);
  }

  private async readSettings(): Promise<Record<string, string>> {
    const settings: Record<string, string> = {};
    for (const node of this.cluster.listDataNodeIds()) {
      const reply = (await this.cluster.call(node, "CONFIG", "GET", "*")) as string[];
      for (const name of TEMPORARY_SETTINGS)
        settings[`${name} of ${node}`] =
          reply[reply.findIndex((each, i) => i % 2 === 0 && each === name) + 1] ?? "";
    }
    return settings;
  }

  /**
   * Checks the writes of this round and the previous one on every data node, because a partial resync from the
   * wrong offset would damage only a replica. Then deletes the older writes, so that rounds do not get slower.
   */
  private async expectWritesOnAllNodes(load: StickyLoad): Promise<void> {
    const { cluster, previousLoad } = this;
    await cluster.writeReplicated("round", String(this.round));
    const keyCounts = new Set<number>();
    for (const node of cluster.topology.redis.nodes) {
      for (const each of previousLoad === null ? [load] : [previousLoad, load]) {
        const { missing, repeated } = await each.auditNode(node);
        expect(missing, `acknowledged writes that are missing on ${node.id}`).toEqual([]);
        expect(repeated, `writes that ${node.id} applied twice`).toEqual([]);
      }
      keyCounts.add(Number(await cluster.call(node.id, "DBSIZE")));
    }
    expect([...keyCounts], "the distinct key counts of the data nodes").toHaveLength(1);
    const oldKeys = previousLoad?.acknowledged ?? [];
    const minKeyCount = this.options.initialKeys + oldKeys.length + load.acknowledged.length;
    expect(Math.min(...keyCounts)).toBeGreaterThanOrEqual(minKeyCount);
    const master = await cluster.getMaster();
    for (let i = 0; i < oldKeys.length; i += KEYS_PER_FILL)
      await cluster.call(master, "DEL", ...oldKeys.slice(i, i + KEYS_PER_FILL));
    this.verifiedWrites += load.acknowledged.length;
    this.previousLoad = load;
  }

  /** Searches the logs, because the supervisor would hide a crash by restarting the server. */
  private async expectNoCrashReport(): Promise<void> {
    const { cluster } = this;
    for (const node of [...cluster.listSentinelIds(), ...cluster.listDataNodeIds()]) {
      const logs = (await cluster.runtime.logs.listFiles(node)).map((file) => readFileSync(file, "utf8"));
      expect(
        /BUG REPORT START[^]{0,4000}/.exec(logs.join(""))?.[0],
        `a crash report of ${node}`,
      ).toBeUndefined();
    }
  }
}
