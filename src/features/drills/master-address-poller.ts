import { queryNodeBatch } from "../../cluster/batch-query.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { ConnectionPool } from "../../redis/connection-pool.ts";
import { parseMasterAddress } from "../../redis/sentinel-replies.ts";
import { getSentinelMajority, type NodeId, type SentinelNode } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { formatHostPort, isSameAddress } from "../../config/names-and-addresses.ts";

/** The interval and timeout for querying the Sentinels, in ms. */
const POLL_INTERVAL_MS = 25;
const QUERY_TIMEOUT_MS = 300;

/**
 * Tracks the master address that each Sentinel reports, by polling and from their announcements.
 *
 * It detects a change as fast as a client can. Unlike a full cluster observation, it does not wait for a hung
 * node.
 */
export class MasterAddressPoller {
  /** The address that each Sentinel reports, with the most recent change last. */
  private readonly reportedMasters = new Map<NodeId, Address>();
  private readonly pool = new ConnectionPool();

  constructor(private readonly ctx: Context) {}

  /** Polls the Sentinels until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await Promise.all(this.ctx.topology.sentinel.nodes.map((sentinel) => this.poll(sentinel)));
      await this.ctx.clock.sleep(POLL_INTERVAL_MS, signal);
    }
    this.pool.close();
  }

  /** Records the master address that a Sentinel currently reports. */
  record(sentinel: NodeId, address: Address): void {
    if (isSameAddress(this.reportedMasters.get(sentinel) ?? null, address)) return;
    this.reportedMasters.delete(sentinel);
    this.reportedMasters.set(sentinel, address);
  }

  /** Returns the distinct addresses that the Sentinels report, most recent first. */
  listCandidates(): Address[] {
    const unique = new Map(
      [...this.reportedMasters.values()].map((reportedAddress) => [
        formatHostPort(reportedAddress),
        reportedAddress,
      ]),
    );
    return [...unique.values()].toReversed();
  }

  /** Returns the address that a majority of all configured Sentinels reports, or null. */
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
    // Keep the last address of an unreachable Sentinel, because its clients do the same.
    const address = "error" in result ? null : parseMasterAddress(result.replies[0]);
    if (address !== null) this.record(sentinel.id, address);
  }
}
