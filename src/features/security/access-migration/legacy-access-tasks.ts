import { listUnavailableNodes } from "../../../cluster/cluster-view.ts";
import type { OldPortsAndUsersKeptOpen } from "../../../cluster/maintenance-status.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { type Context, withLease } from "../../../engine/context.ts";
import type { SupervisorTask } from "../../../engine/supervisor-task.ts";
import {
  LEGACY_ACCESS_CLIENTS_RECORD,
  needsTlsTranslation,
  LEGACY_ACCESS_RECORD,
} from "../../../state/legacy-access-record.ts";
import { listLegacyUserClients } from "../old-password-clients.ts";
import { disableLegacyAccess } from "./legacy-access-steps.ts";
import { PortForwarders } from "./port-forwarders.ts";

/** Interval for listing the clients that authenticate as a legacy user, in ms. */
const LEGACY_USERS_INTERVAL_MS = 30_000;
/** Maximum number of clients that are recorded by name. */
const MAX_LISTED_CLIENTS = 20;
/**
 * Placeholder for legacy clients behind the proxy. They look like all other proxy clients, so only an
 * operator can confirm that none remain.
 */
const PROXY_CLIENTS_LABEL = "possibly clients of the proxy";

/**
 * Forwards clients from the nodes' previous addresses and records which clients still use legacy access.
 * Clients that have migrated connect to the nodes directly.
 */
export class LegacyAccessTracker {
  /** Separate tasks, so that listing the clients of a slow node does not delay the forwarding. */
  readonly tasks: SupervisorTask[] = [
    {
      name: "legacy-port-forwarding",
      timeoutMs: 30_000,
      run: ({ legacyAccess }) => this.forwarders.reconcile(legacyAccess?.endpoints ?? []),
      close: () => this.forwarders.close(),
    },
    {
      name: "legacy-access-clients",
      timeoutMs: 30_000,
      run: async ({ legacyAccess }) => {
        if (legacyAccess) await this.recordClients(legacyAccess);
      },
    },
  ];
  private readonly forwarders: PortForwarders;
  private legacyUserClients: string[] = [];
  private usersListedAt = -Infinity;
  private lastRecorded = "";

  /** @param maxClients maximum number of concurrent forwarded clients; further connections are closed */
  constructor(
    private readonly ctx: Context,
    maxClients: number | null = null,
  ) {
    this.forwarders = new PortForwarders(ctx, maxClients);
  }

  private async recordClients(legacyAccess: OldPortsAndUsersKeptOpen): Promise<void> {
    const { clock, runtime, topology } = this.ctx;
    if (clock.monotonic() - this.usersListedAt >= LEGACY_USERS_INTERVAL_MS) {
      this.usersListedAt = clock.monotonic();
      this.legacyUserClients = await listLegacyUserClients(this.ctx);
    }
    const proxyClients =
      topology.proxy !== null && legacyAccess.endpoints.some(needsTlsTranslation)
        ? [PROXY_CLIENTS_LABEL]
        : [];
    const clients = [
      ...new Set([...proxyClients, ...this.forwarders.collectClients(), ...this.legacyUserClients]),
    ]
      .toSorted()
      .slice(0, MAX_LISTED_CLIENTS);
    const current = JSON.stringify([legacyAccess.since, clients]);
    if (current === this.lastRecorded) return;
    // Write an empty list too, because its time shows when the last client was seen.
    this.lastRecorded = current;
    await runtime.store.write(
      LEGACY_ACCESS_CLIENTS_RECORD,
      { clients, lastUsedAt: clock.now() },
      { synced: false },
    );
  }
}

/**
 * Minimum time between attempts, in ms. Each attempt holds the repair lease, which a fast failover also
 * needs.
 */
const RETRY_INTERVAL_MS = 10_000;

/** Finishes disabling legacy access after `vedette up --commit` was interrupted. */
export class LegacyAccessCloser implements SupervisorTask {
  readonly name = "legacy-access-closer";
  readonly timeoutMs = 60_000;
  private lastAttempt = -Infinity;

  constructor(private readonly ctx: Context) {}

  /** Disables legacy access if the snapshot shows an unfinished attempt, except during an operation or a pause. */
  async run(snapshot: Snapshot, signal: AbortSignal): Promise<void> {
    const { ctx } = this;
    if (!snapshot.legacyAccess?.isClosing || snapshot.operation !== null || snapshot.pause !== null) return;
    if (ctx.clock.monotonic() - this.lastAttempt < RETRY_INTERVAL_MS) return;
    this.lastAttempt = ctx.clock.monotonic();
    const finish = async () => {
      // A command may have finished it, or started another migration, since the snapshot.
      if ((await ctx.runtime.store.read(LEGACY_ACCESS_RECORD))?.isClosing)
        await disableLegacyAccess(ctx, listUnavailableNodes(snapshot));
    };
    await withLease(ctx, "disable legacy access", "repair", finish, signal);
  }
}
