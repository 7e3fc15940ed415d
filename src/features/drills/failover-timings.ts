import type { Address } from "../../cluster/snapshot.ts";
import type { ReceivedSentinelEvent } from "../history/sentinel-subscription.ts";
import type { AcknowledgedWrite } from "./drill-writer.ts";

/**
 * The times of a failover's stages, in ms since the fault. Null for a stage that did not happen or was not
 * observed.
 */
export interface FailoverTimings {
  /** The first Sentinel marked the master as subjectively down (`+sdown`). */
  detectedMs: number | null;
  /** A quorum marked the master as objectively down (`+odown`). */
  agreedMs: number | null;
  /** A Sentinel was elected to lead the failover. */
  electedMs: number | null;
  /** The leader saw the selected replica report the master role. */
  promotedMs: number | null;
  /** The new master acknowledged the first write of a Sentinel-aware client. */
  firstWriteMs: number | null;
  /** A majority of the Sentinels reported the new master. */
  switchedMs: number | null;
  /** All other replicas were replicating from the new master with their links up. */
  reconfiguredMs: number | null;
  /** The old master had rejoined and was in sync, and the cluster was healthy. */
  rejoinedMs: number | null;
}

/**
 * Returns the failover timings that come from Sentinel events.
 *
 * @param faultAt the time of the fault on the monotonic clock, in ms
 */
export function getSentinelFailoverTimings(
  events: readonly ReceivedSentinelEvent[],
  master: Address,
  faultAt: number,
): Pick<FailoverTimings, "detectedMs" | "agreedMs" | "electedMs" | "promotedMs"> {
  const findFirstEventMs = (channel: string) => {
    const found = events.find(
      ({ at, event }) => at >= faultAt && event.channel === channel && isAboutMaster(event, master),
    );
    return found === undefined ? null : roundToTenths(found.at - faultAt);
  };
  return {
    detectedMs: findFirstEventMs("+sdown"),
    agreedMs: findFirstEventMs("+odown"),
    electedMs: findFirstEventMs("+elected-leader"),
    promotedMs: findFirstEventMs("+promoted-slave"),
  };
}

/** Returns true if the event is about this master, or about the promotion of one of its replicas. */
function isAboutMaster(event: ReceivedSentinelEvent["event"], master: Address): boolean {
  if (event.kind !== "instance") return false;
  const subject = event.channel === "+promoted-slave" ? event.master.address : event.address;
  return subject.host === master.host && subject.port === master.port;
}

export interface WriteGap {
  /** When the old master acknowledged its last write, in ms since the fault; negative if before it. */
  lastBeforeMs: number | null;
  firstAfterMs: number | null;
  /** The time between the old master's last acknowledged write and the new master's first. */
  gapMs: number | null;
}

/** Measures how long a Sentinel-aware client could not write during a failover. */
export function measureWriteGap(
  acknowledged: readonly AcknowledgedWrite[],
  oldMaster: Address,
  faultAt: number,
): WriteGap {
  const isFromOldMaster = ({ master }: AcknowledgedWrite) =>
    master.host === oldMaster.host && master.port === oldMaster.port;
  const first = acknowledged.find((write) => write.at >= faultAt && !isFromOldMaster(write));
  const last = acknowledged.findLast(
    (write) => isFromOldMaster(write) && (first === undefined || write.number < first.number),
  );
  const getMsSinceFault = (write: AcknowledgedWrite | undefined) =>
    write === undefined ? null : roundToTenths(write.at - faultAt);
  const gap = first === undefined || last === undefined ? null : roundToTenths(first.at - last.at);
  return { lastBeforeMs: getMsSinceFault(last), firstAfterMs: getMsSinceFault(first), gapMs: gap };
}

/**
 * Converts metrics to the durations of a history entry: keeps the non-null ones whose name has the suffix
 * `Ms`, and drops that suffix (`writeGapMs` becomes `writeGap`).
 */
export function toHistoryDurations(metrics: Record<string, number | null>): Record<string, number> {
  const times = Object.entries(metrics).flatMap(([name, ms]): [string, number][] =>
    ms !== null && name.endsWith("Ms") ? [[name.slice(0, -2), ms]] : [],
  );
  return Object.fromEntries(times);
}

/** Rounds a duration in ms to one decimal place. */
export function roundToTenths(ms: number): number {
  return Math.round(ms * 10) / 10;
}
