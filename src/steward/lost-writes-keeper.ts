import type { Snapshot } from "../cluster/snapshot.ts";
import { explain } from "../errors.ts";
import { SWITCHOVER } from "../operations/actions/switchover/switchover-record.ts";
import type { Context } from "../operations/context.ts";
import { aofDir } from "../operations/lost-writes/collect.ts";
import { noteParting } from "../operations/lost-writes/parting.ts";
import { hasCopied } from "../operations/lost-writes/remains.ts";
import { takeFromMemory } from "../operations/lost-writes/take-from-memory.ts";
import { withLook, type Trail } from "../operations/lost-writes/trail.ts";
import { changePartings, readPartings, type Parting } from "../runtimes/lost-writes.ts";
import { NO_DATA } from "../runtimes/node-data.ts";
import type { Positions } from "../runtimes/records.ts";
import type { NodeId, RedisNode } from "../topology/model.ts";
import { Chore, Trouble } from "./chore.ts";
import { classifyMove } from "./classify-move.ts";

/**
 * Sees to it that writes which a failover drops can be kept: notes where the history of each new master leaves the old one's, and
 * has the files of an old one that lives set aside before it follows (the start script does that for one that ended). Nothing of it
 * is waited for.
 */
export class LostWritesKeeper {
  private trail: Trail | null;
  /** Of a master that was replaced, until it is noted where its successor left it. */
  private left: Trail | null = null;
  /** Old masters whose files could not be set aside while they did not answer, and the epoch since which they are. */
  private readonly unheld = new Map<NodeId, number>();
  /** Whether each node wrote an append-only file when it was last seen as master. */
  private readonly appends = new Map<NodeId, boolean>();
  /** An old master has not been seen to follow yet. */
  private awaitsReturn = true;
  private readonly trouble = new Trouble((why) =>
    this.ctx.report(`keeping the writes that a failover dropped: ${why}`),
  );
  private readonly noting = new Chore((why) => this.trouble.tell(why));
  private readonly watching = new Chore((why) => {
    this.awaitsReturn = true;
    this.trouble.tell(why);
  });

  constructor(
    private readonly ctx: Context,
    recorded: Positions | null,
  ) {
    const last = recorded?.nodes[recorded.master ?? ""];
    this.trail =
      last === undefined || recorded?.master == null
        ? null
        : {
            master: recorded.master,
            replId: last.replId,
            marks: [{ at: last.at, offset: last.offset, appended: last.appended ?? null, changed: null }],
          };
  }

  looked(snapshot: Snapshot): void {
    for (const { node, role, persistence } of snapshot.nodes)
      if (role === "master" && persistence !== null) this.appends.set(node, persistence.aofEnabled);
    if (this.awaitsReturn) void this.watching.run(async () => this.noteCopied(snapshot));
    const before = this.trail;
    this.trail = withLook(before, snapshot);
    if (this.trail?.master !== before?.master) this.left = before;
    const { left } = this;
    if (left === null) return;
    void this.noting.run(async () => {
      const isAll = await noteParting(this.ctx, snapshot, left, async (move) => {
        // A damaged switchover record proves nothing, so the backlog is read.
        const record = await this.ctx.runtime.store.read(SWITCHOVER).catch(() => null);
        return classifyMove(record, move, this.ctx.clock.now());
      });
      if (isAll && this.left === left) this.left = null;
      this.awaitsReturn = true;
    });
  }

  /** With the first look at an old master that follows: after the next failover nobody could tell. */
  private async noteCopied({ nodes }: Snapshot): Promise<void> {
    const { store } = this.ctx.runtime;
    const judged = (partings: Parting[]) =>
      partings.map((each, at) => {
        const isLast = !partings.slice(at + 1).some(({ from, to }) => from === each.from || to === each.from);
        const seen = isLast ? nodes.find(({ node }) => node === each.from) : undefined;
        return { ...each, copied: hasCopied(each, seen) };
      });
    this.awaitsReturn = false; // first: a parting that is noted meanwhile sets it again
    const partings = await readPartings(store);
    const next = judged(partings);
    if (next.some(({ copied }, at) => copied !== partings[at]?.copied)) await changePartings(store, judged);
    this.awaitsReturn ||= next.some(({ copied }) => copied === null);
  }

  /**
   * A master that lives still, and is about to be told whom to follow. What is given back must be done first, while it takes no
   * writes: one without an append-only file has its last writes in memory alone, and forgets them when it follows.
   */
  replaced(id: NodeId, epoch: number): (() => Promise<void>) | null {
    const node = this.ctx.topology.redis.nodes.find((each) => each.id === id);
    if (node === undefined) return null;
    if (this.appends.get(id) ?? node.appendOnly) {
      if (this.ctx.runtime.data !== NO_DATA) this.hold(node, epoch).catch(() => this.unheld.set(id, epoch));
      return null;
    }
    return async () =>
      takeFromMemory(this.ctx, node).catch((error: unknown) => this.trouble.tell(explain(error)));
  }

  /** It follows now. The engine gives nobody a hand on the files of a container that is paused: there is a moment left. */
  obeyed(id: NodeId): void {
    const node = this.ctx.topology.redis.nodes.find((each) => each.id === id);
    const epoch = this.unheld.get(id);
    if (node === undefined || epoch === undefined) return;
    this.unheld.delete(id);
    this.hold(node, epoch).catch((error: unknown) => this.trouble.tell(explain(error)));
  }

  private async hold(node: RedisNode, epoch: number): Promise<void> {
    const { runtime } = this.ctx;
    const process = (await runtime.inspect()).find((each) => each.node === node.id);
    if (process?.pid != null) await runtime.data.holdAll(node.id, "lost-writes", aofDir(node), `${epoch}.`);
  }
}
