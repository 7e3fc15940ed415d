import type { Exposure } from "../checker/write-rules.ts";
import type { InjectedEvent } from "./inject-events.ts";
import type { ClusterVariant, EventKind } from "./schedule.ts";

/** These events take no data node away. */
const HARMLESS_KINDS = new Set<EventKind>(["crash-sentinel", "crash-control-plane", "switchover", "backup"]);
/** These events take a data node away in an orderly way. They lose no write, but count as a second failure. */
const ORDERLY_KINDS = new Set<EventKind>(["reboot", "reboot-all", "restart", "reinit", "full-resync"]);
const ALL_HOSTS_KINDS = new Set<EventKind>(["power-cut-all", "reboot-all", "restart"]);
/** How old a write can be that is not yet replicated, or not yet synced to disk. */
const UNSYNCED_MS = 2_000;
/** An isolated master is fenced within 4 s. The rest is the time that the harness takes to cut the links. */
const FENCE_MS = 5_500;

/**
 * Returns the writes that a round may lose according to docs/concepts/durability.md, or null if it may lose none.
 * @param savedAt when every node last had all its data on disk (Unix ms)
 */
export function getAllowedLoss(
  { durability, persistence, hostCount }: ClusterVariant,
  events: readonly InjectedEvent[],
  savedAt: number,
): Exposure | null {
  const failures = events.filter(({ kind }) => !HARMLESS_KINDS.has(kind));
  if (failures.every(({ kind }) => ORDERLY_KINDS.has(kind))) return null;
  const startedAt = Math.min(...failures.map((event) => event.startedAt));
  const onlyKind = failures.length === 1 ? failures[0]!.kind : null;
  const hasOneFailedHost = failures.every(
    ({ kind, target }) => !ALL_HOSTS_KINDS.has(kind) && target === failures[0]!.target,
  );
  const hasTwoIsolatedHosts = hostCount === 5 && failures.some(({ kind }) => kind === "partition-minority");
  const isSingleFailure = hasOneFailedHost && (onlyKind !== null || !hasTwoIsolatedHosts);
  // A switchover can move the master into the partition after it has begun.
  const isFenced =
    (onlyKind === "partition-host" || onlyKind === "partition-minority") &&
    events.every(({ kind }) => kind !== "switchover");
  return {
    from: Math.min(startedAt - UNSYNCED_MS, persistence === "rdb" && !isSingleFailure ? savedAt : Infinity),
    to: isFenced ? startedAt + FENCE_MS : Infinity,
    keepsConfirmed:
      durability === "confirmed" &&
      (isSingleFailure || (onlyKind === "power-cut-all" && persistence === "aof-always")),
  };
}
