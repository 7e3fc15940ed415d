import type { RedisStatus, Snapshot } from "../cluster/snapshot.ts";
import { describeError } from "../errors.ts";
import { queryNode, appendHistory, type Context } from "../operations/context.ts";
import type { ConnectionPool } from "../redis/pool.ts";
import { DENY_SCRIPTING_RULE } from "../runtimes/for-now.ts";
import { SCRIPTS_DISABLED_RECORD } from "../runtimes/notes.ts";
import type { NodeId } from "../topology/model.ts";
import { addApplicationAclRule } from "./configure.ts";
import type { OverloadRecorder } from "./overload-recorder.ts";

/** So many within this time, and the application loses its scripts: one by mistake, and once more when its client tries again, are fewer. */
const SCRIPT_KILL_THRESHOLD = 3;
const KILL_WINDOW_MS = 10 * 60_000;
/** With a short `lua-time-limit` a script can begin and be ended between two looks: nodes that always answered are asked, too. */
const COUNT_INTERVAL_MS = 10_000;

/** The known state of a node's server. */
interface NodeScriptState {
  runId: string | null;
  /** Scripts of it that somebody has ended. */
  killCount: number;
  /** When they are counted again: monotonic ms. At once when it has not answered in between. */
  dueAt: number;
  /** The application may run none there. */
  scriptsDenied: boolean;
}

/**
 * Takes scripts from an application whose scripts do not end, again and again: Sentinels and the steward end each, but while all nodes are
 * in one nobody can be promoted. A person gives them back, who knows which script it was.
 *
 * Without `supervise.restrictApplication: on` it only records the overload.
 */
export class RunawayScriptGuard {
  private readonly nodeStates = new Map<NodeId, NodeScriptState>();
  /** The nodes that have said that they are in a script, and have not answered since. */
  private readonly inScript = new Set<NodeId>();
  /** When somebody ended one: monotonic ms. */
  private killTimes: number[] = [];
  private work: Promise<void> = Promise.resolve();

  constructor(
    private readonly ctx: Context,
    private readonly pool: ConnectionPool,
    private readonly overloads: OverloadRecorder,
  ) {}

  /** Told of nodes that are about to be killed, since they compute without an end: not all of them a script. */
  async onNodesKilled(nodes: readonly NodeId[]): Promise<void> {
    await this.recordKills(nodes.filter((node) => this.inScript.has(node)).length);
  }

  private async recordKills(count: number): Promise<void> {
    const now = this.ctx.clock.monotonic();
    this.killTimes = [
      ...this.killTimes.filter((at) => now - at < KILL_WINDOW_MS),
      ...Array<number>(count).fill(now),
    ];
    if (count === 0 || this.killTimes.length < SCRIPT_KILL_THRESHOLD) return;
    if (!this.ctx.topology.supervise.restrictApplication) await this.overloads.record("endless-scripts");
    else if (!(await this.areScriptsDenied())) await this.denyScripts();
  }

  async onSnapshot({ nodes }: Pick<Snapshot, "nodes">): Promise<void> {
    if (this.ctx.topology.security.auth !== "acl") return;
    for (const { node, state, isInScript } of nodes) {
      if (state === "up") this.inScript.delete(node);
      else Object.assign(this.nodeStates.get(node) ?? {}, { dueAt: 0 });
      if (isInScript === true) this.inScript.add(node);
    }
    // One after the other: each counts what has come since the last.
    this.work = this.work.then(() => this.reconcile(nodes.filter(({ state }) => state === "up")));
    await this.work;
  }

  private async reconcile(responsive: readonly RedisStatus[]): Promise<void> {
    try {
      // A node that is silent again is told when it answers, or finds it in its configuration when it is started (`asOfNow`).
      await Promise.allSettled(responsive.map((status) => this.pollKillCount(status)));
      const scriptsDenied = await this.areScriptsDenied();
      await Promise.allSettled(responsive.map(({ node }) => this.applyToNode(node, scriptsDenied)));
    } catch (error) {
      this.ctx.report(`could not see to scripts that do not end: ${describeError(error)}`);
    }
  }

  private async pollKillCount({ node, runId }: RedisStatus): Promise<void> {
    const state = this.nodeStates.get(node);
    const isSameProcess = state !== undefined && state.runId === runId;
    const now = this.ctx.clock.monotonic();
    if (isSameProcess && now < state.dueAt) return;
    // Over the connection of the looks: a node that is full would refuse another.
    const killCount = parseScriptKillCount(
      String(await queryNode({ ...this.ctx, lines: this.pool }, node, "INFO", "commandstats")),
    );
    if (isSameProcess && killCount > state.killCount) await this.recordKills(killCount - state.killCount);
    this.nodeStates.set(node, {
      runId,
      killCount,
      dueAt: now + COUNT_INTERVAL_MS,
      scriptsDenied: isSameProcess && state.scriptsDenied,
    });
  }

  private async areScriptsDenied(): Promise<boolean> {
    return (await this.ctx.runtime.store.read(SCRIPTS_DISABLED_RECORD)) !== null;
  }

  private async denyScripts(): Promise<void> {
    const { clock, runtime, topology, report } = this.ctx;
    const killCount = this.killTimes.length;
    this.killTimes = [];
    await runtime.store.write(SCRIPTS_DISABLED_RECORD, { since: clock.now(), ended: killCount });
    const cause = `${topology.security.application.name} may run no scripts any more: ${killCount} that did not end had to be ended within minutes`;
    await appendHistory(this.ctx, { kind: "config", cause, by: "steward" });
    report(cause);
  }

  private async applyToNode(id: NodeId, scriptsDenied: boolean): Promise<void> {
    const state = this.nodeStates.get(id);
    if (state === undefined) return;
    if (scriptsDenied && !state.scriptsDenied) await addApplicationAclRule(this.ctx, id, DENY_SCRIPTING_RULE);
    state.scriptsDenied = scriptsDenied;
  }
}

/** How many a process has ended on request: of `INFO commandstats`, which tells it of subcommands since Redis 7. */
function parseScriptKillCount(stats: string): number {
  const [, calls = 0, failed = 0] =
    /^cmdstat_script\|kill:calls=(\d+),.*?failed_calls=(\d+)/m.exec(stats) ?? [];
  return Number(calls) - Number(failed);
}
