import type { Snapshot } from "../cluster/snapshot.ts";
import type { LegacyAccessStatus } from "../cluster/upkeep-seen.ts";
import type { Context } from "../operations/context.ts";
import { PortForwarders } from "../operations/doors.ts";
import { listLegacyUserClients } from "../operations/security/users-left.ts";
import { LEGACY_CLIENTS_RECORD, needsTlsTranslation } from "../runtimes/old-way.ts";

/** Clients that come under an old name are asked for so often: ms. */
const LEGACY_USERS_INTERVAL_MS = 30_000;
/** More are not told by name. */
const MAX_LISTED_CLIENTS = 20;
/** The proxy leads them on like all others: so only a person can say that none is left. */
const PROXY_CLIENTS_LABEL = "possibly clients of the proxy";

/**
 * Leads clients on from addresses at which nodes listened before they were changed, and writes down who still comes in the old way. Who
 * has moved there by then is served by the node itself.
 */
export class LegacyAccessTracker {
  private readonly forwarders: PortForwarders;
  private legacyUserClients: string[] = [];
  private usersListedAt = -Infinity;
  private lastRecorded = "";

  /** @param most clients at once; more are turned away */
  constructor(
    private readonly ctx: Context,
    maxClients: number | null = null,
  ) {
    this.forwarders = new PortForwarders(ctx, maxClients);
  }

  async onSnapshot({ oldWay: legacyAccess }: Snapshot): Promise<void> {
    await this.forwarders.reconcile(legacyAccess?.doors ?? []);
    if (legacyAccess) await this.recordClients(legacyAccess);
  }

  private async recordClients(legacyAccess: LegacyAccessStatus): Promise<void> {
    const { clock, runtime, topology } = this.ctx;
    if (clock.monotonic() - this.usersListedAt >= LEGACY_USERS_INTERVAL_MS) {
      this.usersListedAt = clock.monotonic();
      this.legacyUserClients = await listLegacyUserClients(this.ctx);
    }
    const proxyClients =
      topology.proxy !== null && legacyAccess.doors.some(needsTlsTranslation) ? [PROXY_CLIENTS_LABEL] : [];
    const clients = [
      ...new Set([...proxyClients, ...this.forwarders.collectClients(), ...this.legacyUserClients]),
    ]
      .toSorted()
      .slice(0, MAX_LISTED_CLIENTS);
    const current = JSON.stringify([legacyAccess.since, clients]);
    if (current === this.lastRecorded) return;
    // Also when nobody comes any more: that is when the last one was seen.
    this.lastRecorded = current;
    await runtime.store.write(LEGACY_CLIENTS_RECORD, { clients, last: clock.now() }, { synced: false });
  }
}
