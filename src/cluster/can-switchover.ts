import type { NodeId, Topology } from "../topology/model.ts";
import { bestCandidate, unfit } from "./candidates.ts";
import {
  candidate,
  namedMasterUp,
  nobodyElse,
  noFailover,
  noOtherOperation,
  noStrangerFirst,
  notPaused,
  oneMaster,
  quorum,
  replicasWithLink,
  UP,
  writable,
  type Condition,
} from "./conditions.ts";
import { cutShort, isGuest } from "./guest.ts";
import { overrule } from "./judge/foreign.ts";
import type { Refusal, View } from "./view.ts";

/** A planned move has time: it waits for a cluster that would take it without a doubt. */
export function switchover(wish: { to: NodeId | null; lastMoveAt: number | null }): Condition[] {
  const { to, lastMoveAt } = wish;
  return [
    nobodyElse,
    noOtherOperation,
    notPaused,
    quorum,
    leavable,
    adoptedWhole,
    oneMaster,
    writable,
    noFailover,
    agreed,
    noStrangerFirst,
    (view) => calmSince(view, lastMoveAt),
    (view) => (to === null ? someCandidate(view) : unfit(view, to)),
  ];
}

/**
 * A foreign master that was promoted can be left: it answers whoever moves on from it, or nothing happens. Not where it would have to
 * be told a password.
 */
function leavable(view: View): Refusal | null {
  const { snapshot, topology } = view;
  const { master } = snapshot;
  if (master === null || master.node !== null) return namedMasterUp(view);
  if (topology.security.auth === "off" || isGuest(snapshot, master)) return null;
  const reason = `the master ${master.host}:${master.port} is not yours, and nobody tells it a password to stop its writes`;
  return { reason, next: overrule(view) };
}

/** Half way in, or out again, its own Sentinels may not know our users, and the note would tell of a way back that is none. */
function adoptedWhole({ snapshot }: View): Refusal | null {
  const { guest, master } = snapshot;
  return guest && master !== null && isGuest(snapshot, master) ? cutShort(guest) : null;
}

function agreed({ snapshot, reachable }: View): Refusal | null {
  const other = reachable.find(
    ({ masterNode, epoch }) => masterNode !== snapshot.master?.node || epoch !== snapshot.epoch,
  );
  if (other === undefined) return null;
  return { reason: `${other.node} does not agree with the others yet`, next: "vedette sentinel-status" };
}

/**
 * How long the Sentinels are left alone after a move until the next one may be asked for: ms. Each waits for four hello periods before it
 * corrects a role that it did not expect (sentinelRefreshInstanceInfo): sooner than that, somebody may still act on the world before the
 * last move.
 */
export function calmMsOf({ sentinel }: Topology): number {
  return 4 * sentinel.periods.publish;
}

/** The time that a node that has just come back or taken over needs until it is whole, beside that calm: ms. */
const WHOLE_MS = 7_000;

/** How long it is worth waiting after a move, or the start of a node, for what the next one needs: ms. */
export function backMsOf(topology: Topology): number {
  return calmMsOf(topology) + WHOLE_MS;
}

function calmSince({ topology, snapshot }: View, lastMoveAt: number | null): Refusal | null {
  const calmMs = calmMsOf(topology);
  const since = lastMoveAt === null ? Infinity : snapshot.observedAt - lastMoveAt;
  if (since < 0 || since >= calmMs) return null;
  const wait = Math.ceil((calmMs - since) / 1000);
  return {
    reason: `the master was moved ${Math.round(since / 100) / 10} s ago, and the Sentinels need ${calmMs / 1000} s to be sure`,
    next: `try again in ${wait} s`,
  };
}

function someCandidate(view: View): Refusal | null {
  return bestCandidate(view) === null
    ? (candidate(view) ?? firstDoubt(view) ?? { reason: "no replica could take over", next: UP })
    : null;
}

function firstDoubt(view: View): Refusal | null {
  const [replica] = replicasWithLink(view);
  return replica === undefined ? null : unfit(view, replica.node);
}
