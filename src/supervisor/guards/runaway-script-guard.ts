import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import { queryNode, type ObservingContext } from "../../engine/context.ts";
import type { ConnectionPool } from "../../redis/connection-pool.ts";
import type { NodeId } from "../../config/topology.ts";
import type { ApplicationOverloadRecorder } from "./overload-recorder.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";

/**
 * Number of script kills within `KILL_WINDOW_MS` that counts as an overload. One
 * faulty script plus one client retry stays below it.
 */
const SCRIPT_KILL_THRESHOLD = 3;
const KILL_WINDOW_MS = 10 * 60_000;
/**
 * Interval for polling the kill count of responsive nodes, in ms. With a short `lua-time-limit`, a script can
 * start and be killed between two observations.
 */
const COUNT_INTERVAL_MS = 10_000;

/** The script-related state of a node's current server process. */
interface NodeScriptState {
  runId: string | null;
  /** Number of scripts killed on this process. */
  killCount: number;
  /** When to poll the kill count next (monotonic ms). Reset to 0 when the node is unresponsive. */
  dueAt: number;
}

/**
 * Records an overload after repeated runaway scripts.
 *
 * The Sentinels and the supervisor kill each such script, but no replica can be promoted while every node is
 * busy in one.
 */
export class RunawayScriptGuard implements SupervisorTask {
  readonly name = "runaway-scripts";
  readonly timeoutMs = 30_000;
  private readonly nodeStates = new Map<NodeId, NodeScriptState>();
  /** Nodes that reported being busy in a script and have not replied normally since. */
  private readonly inScript = new Set<NodeId>();
  /** Times of recent script kills (monotonic ms). */
  private killTimes: number[] = [];

  constructor(
    private readonly ctx: ObservingContext,
    private readonly pool: ConnectionPool,
    private readonly overloads: ApplicationOverloadRecorder,
  ) {}

  /** Called before hung nodes are killed. Counts a script kill for each one that was busy in a script. */
  async onNodesKilled(nodes: readonly NodeId[]): Promise<void> {
    await this.recordKills(nodes.filter((node) => this.inScript.has(node)).length);
  }

  private async recordKills(count: number): Promise<void> {
    const now = this.ctx.clock.monotonic();
    this.killTimes = [
      ...this.killTimes.filter((at) => now - at < KILL_WINDOW_MS),
      ...Array<number>(count).fill(now),
    ];
    if (count > 0 && this.killTimes.length >= SCRIPT_KILL_THRESHOLD)
      await this.overloads.record("endless-scripts");
  }

  observe({ nodes }: Pick<Snapshot, "nodes">): void {
    if (this.ctx.topology.security.auth !== "acl") return;
    for (const { node, state, isInScript } of nodes) {
      if (state === "up") this.inScript.delete(node);
      else Object.assign(this.nodeStates.get(node) ?? {}, { dueAt: 0 });
      if (isInScript === true) this.inScript.add(node);
    }
  }

  /** A skipped run misses no kills, because the nodes' kill counts are cumulative. */
  async run({ nodes }: Pick<Snapshot, "nodes">): Promise<void> {
    if (this.ctx.topology.security.auth !== "acl") return;
    const responsive = nodes.filter(({ state }) => state === "up");
    await Promise.allSettled(responsive.map((status) => this.pollKillCount(status)));
  }

  private async pollKillCount({ node, runId }: RedisStatus): Promise<void> {
    const state = this.nodeStates.get(node);
    const isSameProcess = state !== undefined && state.runId === runId;
    const now = this.ctx.clock.monotonic();
    if (isSameProcess && now < state.dueAt) return;
    // Reuse the observation connection, because a node at `maxclients` would refuse a new one.
    const killCount = parseScriptKillCount(
      String(await queryNode({ ...this.ctx, connections: this.pool }, node, "INFO", "commandstats")),
    );
    if (isSameProcess && killCount > state.killCount) await this.recordKills(killCount - state.killCount);
    this.nodeStates.set(node, {
      runId,
      killCount,
      dueAt: now + COUNT_INTERVAL_MS,
    });
  }
}

/**
 * Returns the number of successful SCRIPT KILL calls from `INFO commandstats`, which lists subcommands since
 * Redis 7.
 */
function parseScriptKillCount(stats: string): number {
  const [, calls = 0, failed = 0] =
    /^cmdstat_script\|kill:calls=(\d+),.*?failed_calls=(\d+)/m.exec(stats) ?? [];
  return Number(calls) - Number(failed);
}
