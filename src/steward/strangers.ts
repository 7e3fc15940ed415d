import type { Snapshot } from "../cluster/snapshot.ts";
import { describeError } from "../errors.ts";
import { QUERY_TIMEOUT_MS, requireNode, type Context } from "../operations/context.ts";
import type { ConnectionPool } from "../redis/pool.ts";
import { getConnectTarget, type NodeId } from "../topology/model.ts";
import type { AuthMode } from "../topology/security.ts";

/** ms. */
const ROUND_INTERVAL_MS = 500;
/** Of those that are ended: a server looks each up among all. */
const KILL_BATCH_SIZE = 500;

/**
 * Ends connections that say nothing of who they are before they have all places of a node or Sentinel, and those of an application that
 * takes the last ones. Anybody can open them, and a full node refuses a replica, a Sentinel and whoever wants to mend it: so this goes over the steward's kept connections.
 *
 * The application's connections are closed only with `supervise.restrictApplication: on`.
 */
export class ConnectionSlotGuard {
  /** Nodes that are being asked: an answer may take longer than from one look to the next. */
  private readonly inProgress = new Set<NodeId>();
  /** One list at a time: those of all nodes, each of some megabytes, were more than the steward's heap. */
  private queue: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly ctx: Context,
    private readonly pool: ConnectionPool,
  ) {}

  async onSnapshot({ nodes, sentinels, oldWay: legacyAccess }: Snapshot): Promise<void> {
    // With legacy access, or on a node that requires no password, an unauthenticated connection may be the application's.
    if (this.ctx.topology.security.auth === "off" || legacyAccess) return;
    const crowded = [...nodes, ...sentinels].filter(
      (each) => !each.open && areConnectionSlotsScarce(each) && !this.inProgress.has(each.node),
    );
    await Promise.all(crowded.map((each) => this.freeSlots(each.node, each)));
  }

  private async freeSlots(id: NodeId, slots: ConnectionSlots): Promise<void> {
    const { clock, report } = this.ctx;
    this.inProgress.add(id);
    try {
      let totalKilled = 0;
      let current = slots;
      // Clients that fill a node come again at once: until then a replica or the proxy's next check may have found a place.
      for (;;) {
        const before = this.queue;
        const round = before.then(() => this.killExcessClients(id, current));
        this.queue = round.catch(() => {});
        const { clients, gone: killed } = await round;
        totalKilled += killed;
        current = { ...slots, clients };
        if (killed === 0 || !areSlotsNearlyFull(current)) break;
        await clock.sleep(ROUND_INTERVAL_MS);
      }
      if (totalKilled > 0) report(`${id}: ended ${totalKilled} connections that took the places of others`);
    } catch (error) {
      report(`${id}: could not make room for clients: ${describeError(error)}`);
    } finally {
      this.inProgress.delete(id);
    }
  }

  private async killExcessClients(
    id: NodeId,
    slots: ConnectionSlots,
  ): Promise<{ clients: number; gone: number }> {
    const { topology, access } = this.ctx;
    const { auth, application } = topology.security;
    const options = {
      ...getConnectTarget(requireNode(topology, id)),
      ...access,
      timeoutMs: QUERY_TIMEOUT_MS,
    };
    const { connection } = await this.pool.get(options);
    const list = String(await connection.call("CLIENT", "LIST"));
    const ids = selectClientsToKill(
      list,
      auth,
      topology.supervise.restrictApplication ? application.name : null,
      slots,
    );
    for (let offset = 0; offset < ids.length; offset += KILL_BATCH_SIZE)
      await connection.callPipelined(
        ids.slice(offset, offset + KILL_BATCH_SIZE).map((each) => ["CLIENT", "KILL", "ID", each] as const),
      );
    return { clients: list.trim().split("\n").length, gone: ids.length };
  }
}

/** How many clients a node has, and takes. */
export interface ConnectionSlots {
  clients: number | null;
  maxClients: number | null;
}

/** From here on it is worth to ask who they are: below, a list of thousands holds a node for longer than strangers do. */
const INSPECT_THRESHOLD = 0.5;
/** From here on whoever of ours comes next may be turned away. */
const NEARLY_FULL_THRESHOLD = 0.9;

/** From here on clients of the application have to make room, and so much of all places is theirs. */
const FULL_THRESHOLD = 0.97;
const TARGET_USAGE = 0.95;

/** A line of thousands; no field before these can hold a space. */
const CLIENT_LINE = /^id=(\d+) .*? age=(\d+) idle=(\d+) flags=(\S+) .*? cmd=(\S+) (?:.*? )?user=(\S*)/gm;

/** How long somebody may be there without saying who he is: whole seconds. With TLS on a busy machine it may take some. */
const AUTH_GRACE_SECONDS = { scarce: 10, nearlyFull: 2 };

export function areConnectionSlotsScarce({ clients, maxClients }: ConnectionSlots): boolean {
  return clients !== null && maxClients !== null && clients > INSPECT_THRESHOLD * maxClients;
}

function areSlotsNearlyFull({ clients, maxClients }: ConnectionSlots): boolean {
  return clients !== null && maxClients !== null && clients > NEARLY_FULL_THRESHOLD * maxClients;
}

/**
 * Of a `CLIENT LIST` the ids of those that are to go, to let in whoever runs the cluster.
 *
 * First who takes a place and has not said who he is. Redis does not tell that of a client (catClientInfoString). With users it is one
 * that is still `default`, which is off. With one password for all everybody is `default`, and only who has never sent a command is
 * known for a stranger.
 *
 * Then, where there is no place left, clients of the application: one that opens them without end would keep Sentinels and replicas
 * from coming back. Those that have been idle for longest, who notice it least.
 *
 * @param application the application's user name, or null if its connections must stay open
 */
export function selectClientsToKill(
  list: string,
  auth: AuthMode,
  application: string | null,
  slots: ConnectionSlots,
): string[] {
  if (auth === "off") return [];
  const graceSeconds = areSlotsNearlyFull(slots) ? AUTH_GRACE_SECONDS.nearlyFull : AUTH_GRACE_SECONDS.scarce;
  const unauthenticated: string[] = [];
  const applicationClients: { id: string; idle: number }[] = [];
  let count = 0;
  for (const [, id = "", age, idle, flags = "", cmd, user] of list.matchAll(CLIENT_LINE)) {
    count += 1;
    if (/[MS]/.test(flags)) continue; // a master or a replica
    const isUnauthenticated = auth === "acl" ? user === "default" : cmd === "NULL";
    if (isUnauthenticated && Number(age) >= graceSeconds) unauthenticated.push(id);
    else if (auth === "acl" && user === application) applicationClients.push({ id, idle: Number(idle) });
  }
  const remaining = count - unauthenticated.length;
  const maxClients = slots.maxClients ?? Infinity;
  if (remaining <= FULL_THRESHOLD * maxClients) return unauthenticated;
  const byIdleTime = applicationClients.toSorted((one, other) => other.idle - one.idle);
  return [
    ...unauthenticated,
    ...byIdleTime.slice(0, Math.ceil(remaining - TARGET_USAGE * maxClients)).map(({ id }) => id),
  ];
}
