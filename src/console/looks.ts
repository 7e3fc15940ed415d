import { ask, type NodeReply, type Question } from "../cluster/ask.ts";
import { findings } from "../cluster/findings.ts";
import type { Finding } from "../cluster/finding.ts";
import { unsettled } from "../cluster/settled.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { ASK_DEADLINE_MS, type Context } from "../operations/context.ts";
import { look } from "../operations/look.ts";
import { askWrites, type Writes } from "../operations/inspect/writes.ts";
import { allNodes, type ClusterNode, type NodeId } from "../topology/model.ts";

/** The cluster itself, of one moment. */
export interface Look {
  snapshot: Snapshot;
  findings: Finding[];
  writes: Writes;
  /** How long the master mostly takes to answer a write: ms; null where it did not. */
  answerMs: number | null;
}

/** A node that was up and owes an answer since so many ms. It may hang, or be busy for a moment: nobody knows yet. */
export interface Late {
  node: NodeId;
  ms: number;
}

export const noAnswer = ({ ms }: Late): string => `has not answered for ${(ms / 1_000).toFixed(1)} s`;

/** A node on a busy machine mostly answers sooner: ms. */
const LATE_MS = 350;
const READ_MS = 10;
/** How long a look holds while a glance shows nothing new: ms. Only figures are older then. */
const HOLDS_MS = 15_000;
/** Answers of the master that are remembered. */
const ANSWERS = 60;

/**
 * Looks at the cluster again and again. A whole look costs some 15 ms of a processor, a glance one: who watches a cluster in which nothing
 * happens is to cost nothing.
 */
export class Looks {
  private last: { at: number; mark: string; isCalm: boolean; look: Look } | null = null;
  private answers: number[] = [];
  private readonly owed = new Map<NodeId, { since: number; reply: Promise<NodeReply> }>();

  constructor(private readonly ctx: Context) {}

  /** The same object as last time where nothing has changed. */
  async next(): Promise<Look> {
    const { ctx, last } = this;
    const at = ctx.clock.monotonic();
    const mark = await this.glance();
    if (last?.isCalm === true && last.mark === mark && at - last.at < HOLDS_MS) {
      const { ok } = this.noted(await askWrites(ctx, last.look.snapshot));
      if (ok === true) return last.look;
    }
    return this.whole(mark);
  }

  /** With figures that are some seconds old, at most. */
  async recent(): Promise<Snapshot> {
    const { last } = this;
    const isRecent = last !== null && this.ctx.clock.monotonic() - last.at < HOLDS_MS;
    return (isRecent ? last.look : await this.whole()).snapshot;
  }

  /** With every figure as it is now. */
  async whole(mark = this.last?.mark ?? ""): Promise<Look> {
    const { ctx } = this;
    const at = ctx.clock.monotonic();
    const snapshot = await look(ctx);
    const writes = this.noted(await askWrites(ctx, snapshot));
    const found = {
      snapshot,
      findings: findings(ctx.topology, snapshot),
      writes,
      answerMs: this.mostly(writes),
    };
    const isCalm =
      writes.ok === true && snapshot.operation === null && unsettled(ctx.topology, snapshot).length === 0;
    this.last = { at, mark, isCalm, look: found };
    return found;
  }

  /** Asks each node that was up for a sign of life, and nothing else. */
  async pulse(): Promise<void> {
    const up = this.wasUp();
    const asked = allNodes(this.ctx.topology).filter(({ id }) => up.has(id));
    await Promise.all(asked.map((node) => this.hear(node, ["PING"])));
  }

  /** After a moment: who was up and has not answered in it. */
  async late(): Promise<Late[]> {
    const { clock } = this.ctx;
    await clock.sleep(LATE_MS);
    // Should we have been the busy ones, the answers are here and only have to be read.
    if (this.owed.size > 0) await clock.sleep(READ_MS);
    if (this.owed.size === 0) return [];
    const up = this.wasUp();
    const now = clock.monotonic();
    return [...this.owed]
      .map(([node, { since }]) => ({ node, ms: now - since }))
      .filter(({ node, ms }) => up.has(node) && ms >= LATE_MS);
  }

  private wasUp(): Set<NodeId> {
    const { nodes = [], sentinels = [] } = this.last?.look.snapshot ?? {};
    const up = [...nodes.filter(({ state }) => state === "up"), ...sentinels.filter((each) => each.up)];
    return new Set(up.map(({ node }) => node));
  }

  /**
   * Each node's answer to one small question, as a text: who is master, who follows whom and about how closely, whom the Sentinels
   * name; and what is done to the cluster, and by whom it is looked after.
   */
  private async glance(): Promise<string> {
    const { topology, runtime } = this.ctx;
    const named: Question = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", topology.name];
    const answers = allNodes(topology).map(async (node) => {
      const heard = await this.hear(node, node.kind === "redis" ? ["ROLE"] : named);
      return "error" in heard ? heard.error.kind : lasting(heard.replies[0]);
    });
    const beside = [runtime.store.operation(), runtime.steward()];
    return JSON.stringify([await Promise.all(answers), await Promise.all(beside)]);
  }

  /** A node that owes an answer is asked nothing more before it has given that, or its time is over. */
  private async hear(node: ClusterNode, question: Question): Promise<NodeReply> {
    const before = await this.owed.get(node.id)?.reply;
    if (before !== undefined && "error" in before) return before;
    const { access, clock, pool } = this.ctx;
    const options = { access, clock, deadlineMs: ASK_DEADLINE_MS, ...(pool && { pool }) };
    const reply = ask(node, [question], options);
    this.owed.set(node.id, { since: clock.monotonic(), reply });
    return reply.finally(() => this.owed.delete(node.id));
  }

  private noted(writes: Writes): Writes {
    if (writes.tookMs !== null) this.answers = [...this.answers.slice(1 - ANSWERS), writes.tookMs];
    return writes;
  }

  /** One answer alone tells more of this machine's other work. */
  private mostly({ tookMs }: Writes): number | null {
    const sorted = this.answers.toSorted((a, b) => a - b);
    return tookMs === null ? null : (sorted[Math.floor(sorted.length / 2)] ?? null);
  }
}

/** More than is on its way to a replica at any moment: bytes. */
const BEHIND = 100_000;

/** A reply without offsets, which never stand still (roleCommand). */
function lasting(reply: unknown): unknown {
  if (!Array.isArray(reply)) return reply;
  const [role, offset, replicas]: unknown[] = reply;
  if (role === "slave") return reply.slice(0, 4);
  if (role !== "master" || !Array.isArray(replicas)) return reply;
  const behind = (reached: unknown) =>
    Math.ceil(Math.log2(Math.max(1, (Number(offset) - Number(reached)) / BEHIND)));
  return [role, ...replicas.map(([host, port, reached]: unknown[]) => [host, port, behind(reached)])];
}
