import type { Snapshot } from "../cluster/snapshot.ts";
import { explain } from "../errors.ts";
import { ASK_DEADLINE_MS, requireNode, type Context } from "../operations/context.ts";
import type { ConnectionPool } from "../redis/pool.ts";
import { dial, type NodeId } from "../topology/model.ts";
import type { Auth } from "../topology/security.ts";

/** ms. */
const AGAIN_MS = 500;
/** Of those that are ended: a server looks each up among all. */
const AT_ONCE = 500;

/**
 * Ends connections that say nothing of who they are before they have all places of a node or Sentinel, and those of an application that
 * takes the last ones. Anybody can open them, and a full node refuses a replica, a Sentinel and whoever wants to mend it: so this goes over the steward's kept connections.
 *
 * The application's connections are closed only with `supervise.restrictApplication: on`.
 */
export class StrangersKeeper {
  /** Nodes that are being asked: an answer may take longer than from one look to the next. */
  private readonly asked = new Set<NodeId>();
  /** One list at a time: those of all nodes, each of some megabytes, were more than the steward's heap. */
  private turn: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly ctx: Context,
    private readonly pool: ConnectionPool,
  ) {}

  async looked({ nodes, sentinels, oldWay }: Snapshot): Promise<void> {
    // With legacy access, or on a node that requires no password, an unauthenticated connection may be the application's.
    if (this.ctx.topology.security.auth === "off" || oldWay) return;
    const scarce = [...nodes, ...sentinels].filter(
      (each) => !each.open && areScarce(each) && !this.asked.has(each.node),
    );
    await Promise.all(scarce.map((each) => this.makeRoom(each.node, each)));
  }

  private async makeRoom(id: NodeId, places: Places): Promise<void> {
    const { clock, report } = this.ctx;
    this.asked.add(id);
    try {
      let ended = 0;
      let seen = places;
      // Clients that fill a node come again at once: until then a replica or the proxy's next check may have found a place.
      for (;;) {
        const before = this.turn;
        const round = before.then(() => this.endSome(id, seen));
        this.turn = round.catch(() => {});
        const { clients, gone } = await round;
        ended += gone;
        seen = { ...places, clients };
        if (gone === 0 || !areNearlyGone(seen)) break;
        await clock.sleep(AGAIN_MS);
      }
      if (ended > 0) report(`${id}: ended ${ended} connections that took the places of others`);
    } catch (error) {
      report(`${id}: could not make room for clients: ${explain(error)}`);
    } finally {
      this.asked.delete(id);
    }
  }

  private async endSome(id: NodeId, places: Places): Promise<{ clients: number; gone: number }> {
    const { topology, access } = this.ctx;
    const { auth, application } = topology.security;
    const to = { ...dial(requireNode(topology, id)), ...access, deadlineMs: ASK_DEADLINE_MS };
    const { connection } = await this.pool.get(to);
    const list = String(await connection.call("CLIENT", "LIST"));
    const gone = toEnd(list, auth, topology.supervise.restrictApplication ? application.name : null, places);
    for (let at = 0; at < gone.length; at += AT_ONCE)
      await connection.callAll(
        gone.slice(at, at + AT_ONCE).map((each) => ["CLIENT", "KILL", "ID", each] as const),
      );
    return { clients: list.trim().split("\n").length, gone: gone.length };
  }
}

/** How many clients a node has, and takes. */
export interface Places {
  clients: number | null;
  maxClients: number | null;
}

/** From here on it is worth to ask who they are: below, a list of thousands holds a node for longer than strangers do. */
const SCARCE = 0.5;
/** From here on whoever of ours comes next may be turned away. */
const NEARLY_GONE = 0.9;

/** From here on clients of the application have to make room, and so much of all places is theirs. */
const GONE = 0.97;
const KEPT = 0.95;

/** A line of thousands; no field before these can hold a space. */
const CLIENT = /^id=(\d+) .*? age=(\d+) idle=(\d+) flags=(\S+) .*? cmd=(\S+) (?:.*? )?user=(\S*)/gm;

/** How long somebody may be there without saying who he is: whole seconds. With TLS on a busy machine it may take some. */
const PATIENCE = { scarce: 10, nearlyGone: 2 };

export function areScarce({ clients, maxClients }: Places): boolean {
  return clients !== null && maxClients !== null && clients > SCARCE * maxClients;
}

function areNearlyGone({ clients, maxClients }: Places): boolean {
  return clients !== null && maxClients !== null && clients > NEARLY_GONE * maxClients;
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
export function toEnd(list: string, auth: Auth, application: string | null, places: Places): string[] {
  if (auth === "off") return [];
  const patience = areNearlyGone(places) ? PATIENCE.nearlyGone : PATIENCE.scarce;
  const strangers: string[] = [];
  const applications: { id: string; idle: number }[] = [];
  let count = 0;
  for (const [, id = "", age, idle, flags = "", cmd, user] of list.matchAll(CLIENT)) {
    count += 1;
    if (/[MS]/.test(flags)) continue; // a master or a replica
    const isStranger = auth === "acl" ? user === "default" : cmd === "NULL";
    if (isStranger && Number(age) >= patience) strangers.push(id);
    else if (auth === "acl" && user === application) applications.push({ id, idle: Number(idle) });
  }
  const left = count - strangers.length;
  const most = places.maxClients ?? Infinity;
  if (left <= GONE * most) return strangers;
  const longest = applications.toSorted((one, other) => other.idle - one.idle);
  return [...strangers, ...longest.slice(0, Math.ceil(left - KEPT * most)).map(({ id }) => id)];
}
