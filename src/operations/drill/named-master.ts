import { ask } from "../../cluster/ask.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { ConnectionPool } from "../../redis/pool.ts";
import { parseAddress } from "../../redis/sentinel-replies.ts";
import { majority, type NodeId, type SentinelNode } from "../../topology/model.ts";
import type { Context } from "../context.ts";
import { authority, sameAddress } from "../../topology/names.ts";

/** How often every Sentinel is asked, and how long it may take: ms. */
const ASK_EVERY_MS = 25;
const ANSWER_WITHIN_MS = 300;

/**
 * Where the Sentinels send clients, moment by moment: asked over and over, and corrected at once by what they
 * announce. It finds out as fast as a client can, without waiting for a hung node as a look at everything does.
 */
export class NamedMasterPoll {
  /** The latest opinion last. */
  private readonly opinions = new Map<NodeId, Address>();
  private readonly pool = new ConnectionPool();

  constructor(private readonly ctx: Context) {}

  /** Asks until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await Promise.all(this.ctx.topology.sentinel.nodes.map((sentinel) => this.ask(sentinel)));
      await this.ctx.clock.sleep(ASK_EVERY_MS, signal);
    }
    this.pool.close();
  }

  /** Takes note of what a Sentinel names now. */
  note(sentinel: NodeId, address: Address): void {
    if (sameAddress(this.opinions.get(sentinel) ?? null, address)) return;
    this.opinions.delete(sentinel);
    this.opinions.set(sentinel, address);
  }

  /** Every address that some Sentinel names, the one that was named last first. */
  candidates(): Address[] {
    const seen = new Map([...this.opinions.values()].map((each) => [authority(each), each]));
    return [...seen.values()].toReversed();
  }

  /** The address that a majority of all configured Sentinels names, or null. */
  majority(): Address | null {
    const named = [...this.opinions.values()];
    const votes = (address: Address) => named.filter((each) => sameAddress(each, address)).length;
    return this.candidates().find((address) => votes(address) >= majority(this.ctx.topology)) ?? null;
  }

  private async ask(sentinel: SentinelNode): Promise<void> {
    const { access, clock, topology } = this.ctx;
    const options = { access, clock, deadlineMs: ANSWER_WITHIN_MS, pool: this.pool };
    const heard = await ask(sentinel, [["SENTINEL", "GET-MASTER-ADDR-BY-NAME", topology.name]], options);
    // A Sentinel that is silent keeps its last opinion: that is what its clients know, too.
    const address = "error" in heard ? null : parseAddress(heard.replies[0]);
    if (address !== null) this.note(sentinel.id, address);
  }
}
