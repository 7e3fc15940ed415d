import type { DiskPeriod } from "../checker/disk-history.ts";
import type { Exposure } from "../checker/write-rules.ts";
import type { InjectedEvent } from "./inject-events.ts";
import { countDataNodes, type ClusterVariant, type EventKind } from "./schedule.ts";

/** These events take no data node away. */
const HARMLESS_KINDS = new Set<EventKind>(["crash-sentinel", "crash-control-plane", "switchover", "backup"]);
/** These events take a data node away in an orderly way. They lose no write, but count as a second failure. */
const ORDERLY_KINDS = new Set<EventKind>(["reboot", "reboot-all", "restart", "reinit", "full-resync"]);
/** These events erase data from a disk. */
const ERASING_KINDS = new Set<EventKind>(["power-cut", "power-cut-all", "wipe-data", "wipe-host"]);
/** After these events, a node's files can lack writes that it had in memory. */
const UNSAVED_KINDS = new Set<EventKind>([...ERASING_KINDS, "crash-redis", "full-disk"]);
const ALL_HOSTS_KINDS = new Set<EventKind>(["power-cut-all", "reboot-all", "restart"]);
/** How old a write can be that is not yet replicated, or not yet synced to disk. */
const UNSYNCED_MS = 2_000;
/** An isolated master is fenced within 4 s. The rest is the time that the harness takes to cut the links. */
const FENCE_MS = 5_500;

/**
 * Returns the writes that a round may lose according to docs/concepts/guarantees.md, or null if it may lose none.
 * @param savedAt when every node last had all its data on disk (Unix ms)
 */
export function getAllowedLoss(
  variant: ClusterVariant,
  events: readonly InjectedEvent[],
  savedAt: number,
): Exposure | null {
  const { durability, persistence, hostCount } = variant;
  const nodeCount = countDataNodes(variant);
  const listNodes = (event: InjectedEvent) =>
    listAffectedHosts(event, hostCount).filter((host) => host < nodeCount);
  // The failure of a witness takes only a Sentinel away.
  const failures = events.filter((event) => !HARMLESS_KINDS.has(event.kind) && listNodes(event).length > 0);
  if (failures.every(({ kind }) => ORDERLY_KINDS.has(kind))) return null;
  const startedAt = Math.min(...failures.map((event) => event.startedAt));
  const onlyKind = failures.length === 1 ? failures[0]!.kind : null;
  const hasOneFailedHost = failures.every(
    ({ kind, target }) => !ALL_HOSTS_KINDS.has(kind) && target === failures[0]!.target,
  );
  const hasTwoIsolatedHosts = hostCount === 5 && failures.some(({ kind }) => kind === "partition-minority");
  const isSingleFailure = hasOneFailedHost && (onlyKind !== null || !hasTwoIsolatedHosts);
  // While one node keeps running, the Sentinels can promote it, and no master starts from incomplete files.
  const mayLoseUnsavedWrites =
    persistence !== "aof-always" &&
    failures.some(({ kind }) => UNSAVED_KINDS.has(kind)) &&
    new Set(failures.flatMap(listNodes)).size === nodeCount;
  const isMajoritySafe =
    durability === "confirmed" &&
    (isSingleFailure || (onlyKind === "power-cut-all" && persistence === "aof-always"));
  // A switchover can move the master into the partition after it has begun.
  const isFenced =
    (onlyKind === "partition-host" || onlyKind === "partition-minority") &&
    events.every(({ kind }) => kind !== "switchover");
  return {
    from: Math.min(
      startedAt - UNSYNCED_MS,
      persistence === "rdb" && mayLoseUnsavedWrites ? savedAt : Infinity,
    ),
    to: isFenced ? startedAt + FENCE_MS : Infinity,
    safeReplicas: isMajoritySafe
      ? Math.floor(nodeCount / 2)
      : mayLoseUnsavedWrites
        ? Infinity
        : nodeCount - 1,
  };
}

/**
 * Returns the periods in which the events of a round erase data from a disk.
 * @param hosts the hosts in the order to which `ScheduledEvent.target` refers
 */
export function listErasures(events: readonly InjectedEvent[], hosts: readonly string[]): DiskPeriod[] {
  return events
    .filter(({ kind }) => ERASING_KINDS.has(kind))
    .flatMap((event) =>
      listAffectedHosts(event, hosts.length).map((host) => ({
        disk: hosts[host]!,
        from: event.startedAt,
        to: event.endedAt,
      })),
    );
}

function listAffectedHosts({ kind, target, peer }: InjectedEvent, hostCount: number): number[] {
  if (ALL_HOSTS_KINDS.has(kind)) return Array.from({ length: hostCount }, (_, host) => host);
  const hasPeer = kind === "partition-link" || (kind === "partition-minority" && hostCount === 5);
  return hasPeer ? [target, peer] : [target];
}
