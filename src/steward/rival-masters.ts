import type { Snapshot, Address } from "../cluster/snapshot.ts";
import { takesWrites } from "../cluster/view.ts";
import type { NodeId, Topology } from "../topology/model.ts";
import { namedMaster } from "../cluster/assemble.ts";

/**
 * The nodes that hold themselves for master, beside the one that the Sentinels have named.
 *
 * A node that was master when it froze still is one in its own eyes. One that was just promoted is in its own eyes
 * before a majority has heard of it. What tells the two apart is the epoch up to which each was right.
 */
export interface RivalMasters {
  decided: Decision | null;
  /** The config epoch of the latest decision when the node was last master by rights, or was first seen to be one. */
  since: ReadonlyMap<NodeId, number>;
}

/** The state before the first look: nobody was seen yet, so everybody may be frozen as master. */
export function unseen(nodes: readonly NodeId[], recorded: Decision | null): RivalMasters {
  return {
    decided: recorded,
    since: new Map(recorded === null ? [] : nodes.map((node) => [node, recorded.epoch])),
  };
}

/** Takes note of a look. A node that does not answer stays what it was. */
export function seen(
  rivals: RivalMasters,
  { nodes, master, epoch }: Pick<Snapshot, "nodes" | "master" | "epoch">,
): RivalMasters {
  const { decided: latest } = rivals;
  const since = new Map(rivals.since);
  for (const each of nodes) {
    if (each.state === "unreachable") continue;
    if (each.node === latest?.master) {
      // It may take writes right after a look that shows it starting, and a look may be older than the decision. Or later: then it was
      // replaced while nobody looked, and follows.
      const isOlder = master?.node !== latest.master && (epoch ?? 0) <= latest.epoch;
      if (each.role === "replica" && !isOlder) since.delete(each.node);
      else since.set(each.node, latest.epoch);
    } else if (!takesWrites(each)) since.delete(each.node);
    else if (!since.has(each.node)) since.set(each.node, latest?.epoch ?? Infinity);
  }
  return { ...rivals, since };
}

/** Takes note of a decision. Sentinels that know less than is on record have lost their state: they are not followed. */
export function decided(rivals: RivalMasters, decision: Decision): RivalMasters {
  if (!isLater(decision, rivals.decided)) return rivals;
  return { decided: decision, since: new Map(rivals.since).set(decision.master, decision.epoch) };
}

/** It follows the master that was decided on, as it was told. */
export function obeyed(rivals: RivalMasters, node: NodeId): RivalMasters {
  const since = new Map(rivals.since);
  since.delete(node);
  return { ...rivals, since };
}

/** Those that a later decision has replaced, and that have not been seen to give way. */
export function replacedMasters({ decided: latest, since }: RivalMasters): NodeId[] {
  if (latest === null) return [];
  return [...since].flatMap(([node, epoch]) =>
    node !== latest.master && epoch < latest.epoch ? [node] : [],
  );
}

/** Which node of ours a majority of the Sentinels names, and the config epoch of that decision. */
export interface Decision {
  master: NodeId;
  epoch: number;
}

/** Every move of the master has an epoch of its own, higher than any before. */
function isLater(decision: Decision, than: Decision | null): boolean {
  return than === null || decision.epoch > than.epoch;
}

/** One Sentinel's opinion of the master. */
export interface NamedBySentinel {
  master: Address | null;
  epoch: number | null;
}

/** Null without a majority, and while a Sentinel knows of a later decision than that: the others are about to hear of it. */
export function decisionOf(topology: Topology, said: readonly NamedBySentinel[]): Decision | null {
  const named = namedMaster(topology, said);
  if (named?.node == null) return null;
  const agreeing = said.filter(({ master }) => master?.host === named.host && master.port === named.port);
  const epoch = highestEpoch(agreeing);
  return epoch < 0 || epoch < highestEpoch(said) ? null : { master: named.node, epoch };
}

function highestEpoch(said: readonly NamedBySentinel[]): number {
  return Math.max(-1, ...said.map(({ epoch }) => epoch ?? -1));
}
