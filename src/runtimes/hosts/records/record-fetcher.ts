import type { Clock } from "../../../base/clock.ts";
import type { HostGroup } from "../host-group.ts";

/** How long reads reuse a finished fetch, in ms. All reads of one observation then share one. */
const REUSE_MS = 250;

/** Asks this host's agent to update its copies of the peers' records. No method rejects: reads then use older copies. */
export class RecordFetcher {
  private first: Promise<void> | null = null;
  /** `finishedAt` is monotonic, and Infinity while the fetch runs. */
  private last: { done: Promise<void>; finishedAt: number } | null = null;

  constructor(
    private readonly group: HostGroup,
    private readonly clock: Clock,
  ) {}

  /** Fetches every write that a reachable peer has already finished. */
  fetchNow(): Promise<void> {
    const { group, clock } = this;
    const hostNames = group.peers.map(({ name }) => name);
    const fetching = group.observe((api) => api.records.fetchChanges(hostNames), [group.local]);
    const fetch = {
      done: fetching.then(() => void (fetch.finishedAt = clock.monotonic())),
      finishedAt: Infinity,
    };
    this.last = fetch;
    this.first ??= fetch.done;
    return fetch.done;
  }

  /** Like `fetchNow`, but shares a running or recent fetch. */
  fetchUnlessRecent(): Promise<void> {
    const { last } = this;
    return last !== null && this.clock.monotonic() - last.finishedAt < REUSE_MS ? last.done : this.fetchNow();
  }

  /** Waits only until this process has fetched once. */
  fetchOnce(): Promise<void> {
    return this.first ?? this.fetchNow();
  }

  /** Asks the peers to fetch. Otherwise the result of a command would be only on this host while no supervisor runs. */
  async notifyPeers(): Promise<void> {
    const hostNames = this.group.members.map(({ name }) => name);
    await this.group.observe((api) => api.records.fetchChanges(hostNames), this.group.peers);
  }
}
