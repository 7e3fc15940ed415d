import { finding, type Finding } from "../finding.ts";
import { foreignCure, foreignNodes, foreignSentence, mayKnowPasswords } from "../foreign.ts";
import type { Address, RedisSeen, SentinelSeen } from "../snapshot.ts";
import { sameNode, listed, type View } from "../view.ts";
import { wayOut } from "../../topology/apply-way.ts";
import { strangerSentinels, copiers, foreignReplicas } from "../stale.ts";
import type { Topology } from "../../topology/model.ts";
import { isGuest } from "../guest.ts";

/** Does anybody else have an address of ours? The node itself is then down, or will be at its next start. */
export function judgeForeign(view: View): Finding[] {
  const found = foreignNodes(view.snapshot);
  const [first, another] = found;
  if (first === undefined) return [];
  const taken = view.masterUp && found.some((each) => takenForReplica(view, each));
  const fate = taken
    ? "; the Sentinels take it for a replica, and will have it give its data up for the master's"
    : ", which is not this cluster's: no command touches it";
  const told = mayKnowPasswords(view.topology, found);
  const cure = taken ? "stop it, or move it to another port, at once" : foreignCure(first.foreign);
  return [
    finding("NOT_OURS", "error", another === undefined ? first.node : null, {
      message: `${foreignSentence(found)}${fate}${told ? "; Sentinels and replicas tell it their passwords" : ""}`,
      action: told
        ? "have it stopped, at once; then vedette up, and vedette rotate password; with security.tls: on nobody would tell it any"
        : cure,
    }),
  ];
}

/** Sentinel knows nodes by their address, and sends REPLICAOF to whoever answers there (sentinelRefreshInstanceInfo). */
function takenForReplica({ topology, reachable }: View, other: RedisSeen | SentinelSeen): boolean {
  return reachable.some(({ replicas }) => replicas.some((each) => sameNode(topology, each, other)));
}

/**
 * Another node than the one that is meant answers at an address of the topology, or lets nobody in who comes as that says:
 * nothing else can be judged.
 */
export function judgeElsewhere({ snapshot: { elsewhere } }: View): Finding | null {
  if (elsewhere == null) return null;
  return finding("ELSEWHERE", "error", null, { message: elsewhere, action: wayOut(elsewhere) });
}

/** The file was edited, and the cluster serves as before. */
export function judgeUnapplied({ snapshot: { unapplied } }: View): Finding | null {
  if (unapplied == null) return null;
  return finding("NOT_APPLIED", "info", null, { message: unapplied, action: wayOut(unapplied) });
}

/** Sentinels of somebody else that watch this cluster's master: one of a machine that was given up, most often. */
export function judgeForeignSentinels({ topology, reachable, snapshot: { guest } }: View): Finding[] {
  const all = reachable.flatMap((sentinel) => strangerSentinels(topology, sentinel));
  const isAdopted = (one: Address) => guest?.sentinels?.some((each) => sameNode(topology, one, each));
  const each = distinct(topology, all).filter((one) => !isAdopted(one));
  return each.map(({ host, port }) =>
    finding("FOREIGN_SENTINEL", "warning", null, {
      message: `the Sentinel ${host}:${port} watches the master and is not yours: it votes, and may fail over by its own settings`,
      action: `stop it, or type redis-cli -h ${host} -p ${port} SENTINEL REMOVE ${topology.name}; then vedette reset`,
    }),
  );
}

type Entry = SentinelSeen["replicas"][number];

/** Servers that copy the master and are no nodes of ours: Sentinel knows no difference, and may promote one. */
export function judgeForeignReplicas(view: View): Finding[] {
  const { topology, reachable, snapshot } = view;
  const all = reachable
    .flatMap((sentinel) => foreignReplicas(topology, sentinel))
    .filter((one) => !isGuest(snapshot, one));
  const each = distinct(topology, all);
  const servers = each.map((one) => {
    const others = each.filter((other) => other !== one);
    return foreignReplica(topology, one, bestPriority(view, others));
  });
  return [...servers, judgeCopiers(reachable)].filter((one) => one !== null);
}

function judgeCopiers(sentinels: readonly SentinelSeen[]): Finding | null {
  const hosts = new Set(sentinels.flatMap(copiers));
  if (hosts.size === 0) return null;
  return finding("FOREIGN_REPLICA", "info", null, {
    message: `a program at ${listed([...hosts])} copies the master, or did: it has no port, and is never promoted`,
    action: "none is needed; vedette reset has the Sentinels forget it once it has gone",
  });
}

function foreignReplica(topology: Topology, { host, port, priority }: Entry, best: number): Finding {
  const address = `${host}:${port}`;
  const harmless = priority === 0;
  const fate = harmless
    ? "it is never promoted"
    : priority < best
      ? "the next failover would promote it first"
      : "a failover may promote it";
  return finding("FOREIGN_REPLICA", harmless ? "info" : "warning", null, {
    message: `${address} copies the master and is not yours: ${fate}`,
    action: `vedette up, if it was a node of this cluster; else ${harmless ? "stop it if nobody needs it" : forbid(topology, { host, port })}`,
  });
}

/** How it is kept from being promoted. */
export function forbid({ security }: Topology, { host, port }: Address): string {
  // To forbid it one would have to log in there.
  if (security.auth !== "off")
    return "stop it, and vedette rotate password unless you know who gave it one; a node of this cluster belongs into vedette.yaml";
  return `stop it, or type redis-cli -h ${host} -p ${port} CONFIG SET replica-priority 0; a node of this cluster belongs into vedette.yaml`;
}

/** How a master that is not ours is replaced without its help; the writes that it took last may be lost. */
export function overrule({ topology, reachable }: View): string {
  const sentinel = reachable[0]?.node ?? topology.sentinel.nodes[0].id;
  return `vedette connect ${sentinel} -- SENTINEL FAILOVER ${topology.name}`;
}

/** The lowest above 0 wins (sentinelSelectSlave). */
function bestPriority({ snapshot }: View, others: readonly Entry[]): number {
  const own = snapshot.nodes.filter(({ role }) => role === "replica");
  const priorities = [...own, ...others].map(({ priority }) => priority ?? 0);
  return Math.min(...priorities.filter((priority) => priority > 0));
}

/** Each server once, however many Sentinels know it. */
function distinct<T extends Address>(topology: Topology, all: readonly T[]): T[] {
  return all.filter((one, i) => i === all.findIndex((other) => sameNode(topology, one, other)));
}
