import type { RedisSeen, Snapshot } from "../cluster/snapshot.ts";
import { explain } from "../errors.ts";
import type { Context } from "../operations/context.ts";
import { findRemains } from "../operations/lost-writes/remains.ts";
import { readPartings } from "../runtimes/lost-writes.ts";
import type { NodeId } from "../topology/model.ts";
import type { OwnRuntime } from "./open-runtime.ts";
import { runVedette } from "./steward-child.ts";
import { Trouble } from "../steward/chore.ts";

/** For so long it is waited for that somebody notes where the histories part, and after a failure: ms. */
const PATIENCE_MS = 30_000;
/**
 * After a node has changed its role its files may still be on their way aside, nobody may know yet where its last writes begin, and on a
 * busy machine a command may have seen no node that it could ask: ms.
 */
const SETTLES_MS = 20_000;

/**
 * Has what nodes have set aside of their last writes as master read once they follow: in a process of its own, for there may be
 * gigabytes, and the steward must be there for the next failover.
 */
export class StewardLostWrites {
  private busy = false;
  /** The process and role of each node, since when it has them, and whether there is nothing left to be read of it. */
  private readonly known = new Map<NodeId, { key: string; since: number; isDone: boolean }>();
  private waitingSince: number | null = null;
  private restsUntil = 0;
  private readonly trouble = new Trouble((why) =>
    this.log(`could not keep the writes that a failover dropped: ${why}`),
  );

  constructor(
    private readonly ctx: Context,
    private readonly runtime: OwnRuntime,
    private readonly log: (line: string) => void,
    private readonly run: typeof runVedette = runVedette,
  ) {}

  looked(snapshot: Snapshot): void {
    if (this.busy || snapshot.observedAt < this.restsUntil) return;
    const open = snapshot.nodes.flatMap((seen) => this.openOf(seen, snapshot.observedAt));
    if (open.length === 0) return;
    this.busy = true;
    this.collect(snapshot)
      .then((isAll) => {
        for (const each of open) each.isDone = isAll && snapshot.observedAt - each.since >= SETTLES_MS;
      })
      .catch((error: unknown) => {
        this.restsUntil = snapshot.observedAt + PATIENCE_MS;
        this.trouble.tell(explain(error));
      })
      .finally(() => (this.busy = false));
  }

  private openOf({ node, role, link, runId }: RedisSeen, now: number): { since: number; isDone: boolean }[] {
    if (role !== "master" && (role !== "replica" || link !== "up")) return [];
    const key = `${role} ${runId}`;
    const before = this.known.get(node);
    const known = before?.key === key ? before : { key, since: now, isDone: false };
    this.known.set(node, known);
    return known.isDone ? [] : [known];
  }

  /** Whether it is written down where the history of this master begins, or will not be any more. */
  private async isNoted({ master, epoch, observedAt }: Snapshot): Promise<boolean> {
    const last = (await readPartings(this.runtime.store)).at(-1);
    if (last === undefined ? epoch === 0 : last.to === master?.node) {
      this.waitingSince = null;
      return true;
    }
    this.waitingSince ??= observedAt;
    return observedAt - this.waitingSince > PATIENCE_MS;
  }

  /** Whether there was nothing to be read. */
  private async collect(snapshot: Snapshot): Promise<boolean> {
    if (!(await this.isNoted(snapshot))) return false;
    if ((await findRemains(this.ctx, snapshot)).length === 0) return true;
    const log = `${this.runtime.paths.logs}/lost-writes.log`;
    const failed = await this.run(this.ctx.topology, log, "lost-writes");
    if (failed !== null) throw new Error(failed);
    this.trouble.over();
    return false;
  }
}
