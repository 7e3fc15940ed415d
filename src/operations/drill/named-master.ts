import { queryNodeBatch } from "../../cluster/ask.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { ConnectionPool } from "../../redis/pool.ts";
import { parseMasterAddress } from "../../redis/sentinel-replies.ts";
import { getSentinelMajority, type NodeId, type SentinelNode } from "../../topology/model.ts";
import type { Context } from "../context.ts";
import { formatHostPort, isSameAddress } from "../../topology/names.ts";

/** How often every Sentinel is asked, and how long it may take: ms. */
const POLL_INTERVAL_MS = 25;
const QUERY_TIMEOUT_MS = 300;

/**
 * Where the Sentinels send clients, moment by moment: asked over and over, and corrected at once by what they
 * announce. It finds out as fast as a client can, without waiting for a hung node as a look at everything does.
 */
export class MasterAddressPoller {
  /** The latest opinion last. */
  private readonly reportedMasters = new Map<NodeId, Address>();
  private readonly pool = new ConnectionPool();

  constructor(private readonly ctx: Context) {}

  /** Asks until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await Promise.all(this.ctx.topology.sentinel.nodes.map((sentinel) => this.poll(sentinel)));
      await this.ctx.clock.sleep(POLL_INTERVAL_MS, signal);
    }
    this.pool.close();
  }

  /** Takes note of what a Sentinel names now. */
  record(sentinel: NodeId, address: Address): void {
    if (isSameAddress(this.reportedMasters.get(sentinel) ?? null, address)) return;
    this.reportedMasters.delete(sentinel);
    this.reportedMasters.set(sentinel, address);
  }

  /** Every address that some Sentinel names, the one that was named last first. */
  listCandidates(): Address[] {
    const unique = new Map(
      [...this.reportedMasters.values()].map((reportedAddress) => [
        formatHostPort(reportedAddress),
        reportedAddress,
      ]),
    );
    return [...unique.values()].toReversed();
  }

  /** The address that a majority of all configured Sentinels names, or null. */
  getMajorityAddress(): Address | null {
    const reported = [...this.reportedMasters.values()];
    const countVotes = (address: Address) =>
      reported.filter((reportedAddress) => isSameAddress(reportedAddress, address)).length;
    return (
      this.listCandidates().find(
        (address) => countVotes(address) >= getSentinelMajority(this.ctx.topology),
      ) ?? null
    );
  }

  private async poll(sentinel: SentinelNode): Promise<void> {
    const { access, clock, topology } = this.ctx;
    const options = { access, clock, timeoutMs: QUERY_TIMEOUT_MS, pool: this.pool };
    const result = await queryNodeBatch(
      sentinel,
      [["SENTINEL", "GET-MASTER-ADDR-BY-NAME", topology.name]],
      options,
    );
    // A Sentinel that is silent keeps its last opinion: that is what its clients know, too.
    const address = "error" in result ? null : parseMasterAddress(result.replies[0]);
    if (address !== null) this.record(sentinel.id, address);
  }
}
