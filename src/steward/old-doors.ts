import type { Snapshot } from "../cluster/snapshot.ts";
import type { OldWaySeen } from "../cluster/upkeep-seen.ts";
import type { Context } from "../operations/context.ts";
import { Doors } from "../operations/doors.ts";
import { clientsOfOldUsers } from "../operations/security/users-left.ts";
import { OLD_CLIENTS, translates } from "../runtimes/old-way.ts";

/** Clients that come under an old name are asked for so often: ms. */
const USERS_EVERY_MS = 30_000;
/** More are not told by name. */
const MOST_TOLD = 20;
/** The proxy leads them on like all others: so only a person can say that none is left. */
const AT_THE_PROXY = "possibly clients of the proxy";

/**
 * Leads clients on from addresses at which nodes listened before they were changed, and writes down who still comes in the old way. Who
 * has moved there by then is served by the node itself.
 */
export class OldDoors {
  private readonly doors: Doors;
  private users: string[] = [];
  private usersAt = -Infinity;
  private told = "";

  /** @param most clients at once; more are turned away */
  constructor(
    private readonly ctx: Context,
    most: number | null = null,
  ) {
    this.doors = new Doors(ctx, most);
  }

  async looked({ oldWay }: Snapshot): Promise<void> {
    await this.doors.keep(oldWay?.doors ?? []);
    if (oldWay) await this.tell(oldWay);
  }

  private async tell(way: OldWaySeen): Promise<void> {
    const { clock, runtime, topology } = this.ctx;
    if (clock.monotonic() - this.usersAt >= USERS_EVERY_MS) {
      this.usersAt = clock.monotonic();
      this.users = await clientsOfOldUsers(this.ctx);
    }
    const unseen = topology.proxy !== null && way.doors.some(translates) ? [AT_THE_PROXY] : [];
    const clients = [...new Set([...unseen, ...this.doors.clients(), ...this.users])]
      .toSorted()
      .slice(0, MOST_TOLD);
    const now = JSON.stringify([way.since, clients]);
    if (now === this.told) return;
    // Also when nobody comes any more: that is when the last one was seen.
    this.told = now;
    await runtime.store.write(OLD_CLIENTS, { clients, last: clock.now() }, { synced: false });
  }
}
