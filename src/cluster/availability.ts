import prettyMs from "pretty-ms";
import type { NodeId, Topology } from "../config/topology.ts";
import { formatNodeOrAddress, isWritableMaster } from "./cluster-view.ts";
import { describeFailoverPause } from "./failover-pause.ts";
import { findFailoverBlocker } from "./failover-readiness.ts";
import type { Snapshot } from "./snapshot.ts";

/** The answer to one availability question. */
export interface AvailabilityAnswer {
  /** Null if the answer is unknown. */
  ok: boolean | null;
  /** Why the answer is no or unknown, as a clause for use in a sentence. Null if it is yes. */
  reason: string | null;
}

/** Why writes fail. The values are a stable interface: they are labels of a metric and an alert. */
export const WRITE_FAILURE_CAUSES = [
  "no-master",
  "down",
  "unresponsive",
  "maxmemory",
  "min-replicas",
  "persistence",
  "read-only",
  "loading",
  "busy",
] as const;

export type WriteFailureCause = (typeof WRITE_FAILURE_CAUSES)[number];

/** The result of a write probe. */
export interface WriteAvailability extends AvailabilityAnswer {
  /** The probed node, `HOST:PORT` for an external master, or null if there was no master to probe. */
  node: string | null;
  /** Null unless `ok` is false. */
  cause: WriteFailureCause | null;
  /** When writes started to fail (Unix ms), or null if that was not recorded. */
  since: number | null;
  /** Duration of the write probe, in ms, or null if it failed. */
  latencyMs: number | null;
}

/**
 * Three independent answers about a cluster. For example, a master keeps accepting writes after the Sentinels
 * have lost their quorum.
 */
export interface Availability {
  /** Does the master accept writes? */
  writes: WriteAvailability;
  /** Can a new client discover the master through a Sentinel? */
  discovery: AvailabilityAnswer;
  /** Would the Sentinels promote a replica if the master failed now? */
  failover: AvailabilityAnswer;
}

const YES: AvailabilityAnswer = { ok: true, reason: null };

/**
 * Returns the data node to which clients write, or null if there is none or it is ambiguous.
 *
 * Without a majority of Sentinels, connected clients keep using the master that they know. That is the only
 * unfenced master, or else the node that the reachable Sentinel with the highest config epoch reports.
 */
export function findServingMaster({ master, nodes, sentinels }: Snapshot): NodeId | null {
  if (master !== null) return master.node;
  const [only, ...others] = nodes.filter(isWritableMaster);
  if (only !== undefined && others.length === 0) return only.node;
  const newest = sentinels.filter(({ up }) => up).toSorted((a, b) => (b.epoch ?? -1) - (a.epoch ?? -1))[0];
  return newest?.masterNode ?? null;
}

/** Answers whether a new client can discover the master. A client needs a reply from only one Sentinel. */
export function evaluateDiscovery(topology: Topology, snapshot: Snapshot): AvailabilityAnswer {
  const reported = snapshot.sentinels.flatMap(({ up, master }) => (up && master !== null ? [master] : []));
  const names = new Set(reported.map((address) => formatNodeOrAddress(topology, address)));
  if (names.size === 0) return { ok: false, reason: "no Sentinel reports a master" };
  if (names.size > 1) return { ok: false, reason: "the Sentinels report different masters" };
  return YES;
}

/** Answers whether the Sentinels would promote a replica if the master failed now. */
export function evaluateFailover(topology: Topology, snapshot: Snapshot): AvailabilityAnswer {
  if (snapshot.pause !== null)
    return { ok: false, reason: describeFailoverPause(snapshot.pause, snapshot.observedAt) };
  const master = findServingMaster(snapshot);
  if (master === null) return { ok: false, reason: "the cluster has no master" };
  const blocker = findFailoverBlocker(topology, snapshot, master);
  return blocker === null ? YES : { ok: false, reason: blocker };
}

/** Converts write availability to its JSON output form, with times in ISO 8601 (UTC). */
export function toWriteAvailabilityJson({ since, ...writes }: WriteAvailability) {
  return { ...writes, since: since === null ? null : new Date(since).toISOString() };
}

/** Formats write availability as a short label, such as `NO WRITES for 14s`. The label omits the reason. */
export function formatWriteAvailability({ ok, since }: WriteAvailability, now: number): string {
  if (ok === true) return "writes OK";
  if (ok === null) return "writes unknown";
  return since === null
    ? "NO WRITES"
    : `NO WRITES for ${prettyMs(Math.max(0, now - since), { compact: true })}`;
}
