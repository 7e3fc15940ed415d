import type { RedisSeen, Snapshot } from "../cluster/snapshot.ts";
import { explain } from "../errors.ts";
import { askNode, tellHistory, type Context } from "../operations/context.ts";
import type { ConnectionPool } from "../redis/pool.ts";
import { NO_SCRIPTS } from "../runtimes/for-now.ts";
import { SCRIPTS_REFUSED } from "../runtimes/notes.ts";
import type { NodeId } from "../topology/model.ts";
import { ruleApplication } from "./configure.ts";
import type { OverloadRecorder } from "./overload-recorder.ts";

/** So many within this time, and the application loses its scripts: one by mistake, and once more when its client tries again, are fewer. */
const MOST = 3;
const WITHIN_MS = 10 * 60_000;
/** With a short `lua-time-limit` a script can begin and be ended between two looks: nodes that always answered are asked, too. */
const COUNT_EVERY_MS = 10_000;

/** The known state of a node's server. */
interface Known {
  runId: string | null;
  /** Scripts of it that somebody has ended. */
  ended: number;
  /** When they are counted again: monotonic ms. At once when it has not answered in between. */
  dueAt: number;
  /** The application may run none there. */
  refuses: boolean;
}

/**
 * Takes scripts from an application whose scripts do not end, again and again: Sentinels and the steward end each, but while all nodes are
 * in one nobody can be promoted. A person gives them back, who knows which script it was.
 *
 * Without `supervise.restrictApplication: on` it only records the overload.
 */
export class EndlessScripts {
  private readonly known = new Map<NodeId, Known>();
  /** The nodes that have said that they are in a script, and have not answered since. */
  private readonly inScript = new Set<NodeId>();
  /** When somebody ended one: monotonic ms. */
  private ends: number[] = [];
  private work: Promise<void> = Promise.resolve();

  constructor(
    private readonly ctx: Context,
    private readonly pool: ConnectionPool,
    private readonly overloads: OverloadRecorder,
  ) {}

  /** Told of nodes that are about to be killed, since they compute without an end: not all of them a script. */
  async killed(nodes: readonly NodeId[]): Promise<void> {
    await this.ended(nodes.filter((node) => this.inScript.has(node)).length);
  }

  private async ended(count: number): Promise<void> {
    const now = this.ctx.clock.monotonic();
    this.ends = [...this.ends.filter((at) => now - at < WITHIN_MS), ...Array<number>(count).fill(now)];
    if (count === 0 || this.ends.length < MOST) return;
    if (!this.ctx.topology.supervise.restrictApplication) await this.overloads.record("endless-scripts");
    else if (!(await this.areRefused())) await this.withdraw();
  }

  async looked({ nodes }: Pick<Snapshot, "nodes">): Promise<void> {
    if (this.ctx.topology.security.auth !== "acl") return;
    for (const { node, state, isInScript } of nodes) {
      if (state === "up") this.inScript.delete(node);
      else Object.assign(this.known.get(node) ?? {}, { dueAt: 0 });
      if (isInScript === true) this.inScript.add(node);
    }
    // One after the other: each counts what has come since the last.
    this.work = this.work.then(() => this.act(nodes.filter(({ state }) => state === "up")));
    await this.work;
  }

  private async act(answering: readonly RedisSeen[]): Promise<void> {
    try {
      // A node that is silent again is told when it answers, or finds it in its configuration when it is started (`asOfNow`).
      await Promise.allSettled(answering.map((seen) => this.count(seen)));
      const refuses = await this.areRefused();
      await Promise.allSettled(answering.map(({ node }) => this.tell(node, refuses)));
    } catch (error) {
      this.ctx.report(`could not see to scripts that do not end: ${explain(error)}`);
    }
  }

  private async count({ node, runId }: RedisSeen): Promise<void> {
    const known = this.known.get(node);
    const isSame = known !== undefined && known.runId === runId;
    const now = this.ctx.clock.monotonic();
    if (isSame && now < known.dueAt) return;
    // Over the connection of the looks: a node that is full would refuse another.
    const ended = scriptsEnded(
      String(await askNode({ ...this.ctx, lines: this.pool }, node, "INFO", "commandstats")),
    );
    if (isSame && ended > known.ended) await this.ended(ended - known.ended);
    this.known.set(node, { runId, ended, dueAt: now + COUNT_EVERY_MS, refuses: isSame && known.refuses });
  }

  private async areRefused(): Promise<boolean> {
    return (await this.ctx.runtime.store.read(SCRIPTS_REFUSED)) !== null;
  }

  private async withdraw(): Promise<void> {
    const { clock, runtime, topology, report } = this.ctx;
    const ended = this.ends.length;
    this.ends = [];
    await runtime.store.write(SCRIPTS_REFUSED, { since: clock.now(), ended });
    const cause = `${topology.security.application.name} may run no scripts any more: ${ended} that did not end had to be ended within minutes`;
    await tellHistory(this.ctx, { kind: "config", cause, by: "steward" });
    report(cause);
  }

  private async tell(id: NodeId, refuses: boolean): Promise<void> {
    const known = this.known.get(id);
    if (known === undefined) return;
    if (refuses && !known.refuses) await ruleApplication(this.ctx, id, NO_SCRIPTS);
    known.refuses = refuses;
  }
}

/** How many a process has ended on request: of `INFO commandstats`, which tells it of subcommands since Redis 7. */
function scriptsEnded(stats: string): number {
  const [, calls = 0, failed = 0] =
    /^cmdstat_script\|kill:calls=(\d+),.*?failed_calls=(\d+)/m.exec(stats) ?? [];
  return Number(calls) - Number(failed);
}
