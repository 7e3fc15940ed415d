import type { Address } from "../../cluster/snapshot.ts";
import { isSameAddress } from "../../config/names-and-addresses.ts";
import type { ReceivedSentinelEvent } from "../../engine/sentinel-subscription.ts";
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

/**
 * Returns when a node other than the old master acknowledged its first write, in ms since the fault, or null if
 * none has.
 */
export function findFirstNewMasterWriteMs(
  acknowledged: readonly AcknowledgedWrite[],
  oldMaster: Address,
  faultAt: number,
): number | null {
  const first = acknowledged.find(({ at, master }) => at >= faultAt && !isSameAddress(master, oldMaster));
  return first === undefined ? null : roundToTenths(first.at - faultAt);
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
