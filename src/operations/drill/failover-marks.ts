import type { Address } from "../../cluster/snapshot.ts";
import type { ReceivedSentinelEvent } from "../events/sentinel-events.ts";
import type { AcknowledgedWrite } from "./writer.ts";

/** The times of a failover's stages: ms since the fault. Null for a stage that did not happen, or was not heard. */
export interface FailoverTimings {
  /** The first Sentinel held the master for down (s_down). */
  detectedMs: number | null;
  /** Enough of them agreed (o_down). */
  agreedMs: number | null;
  /** One was elected to lead the failover. */
  electedMs: number | null;
  /** The leader has seen the chosen replica answer as master. */
  promotedMs: number | null;
  /** A client that follows the Sentinels had its first write acknowledged by the new master. */
  firstWriteMs: number | null;
  /** A majority of the Sentinels named the new master. */
  switchedMs: number | null;
  /** Every other replica followed the new master, with its link up. */
  reconfiguredMs: number | null;
  /** The old master was back, in sync, and the cluster whole. */
  backMs: number | null;
}

/** The marks that the Sentinels' own events give; `faultAt` is monotonic ms. */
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

/** The event is about this master itself, or about a replica of it that was promoted. */
function isAboutMaster(event: ReceivedSentinelEvent["event"], master: Address): boolean {
  if (event.kind !== "instance") return false;
  const subject = event.channel === "+promoted-slave" ? event.master.address : event.address;
  return subject.host === master.host && subject.port === master.port;
}

export interface WriteGap {
  /** When the old master acknowledged its last write: ms since the fault, negative before it. */
  lastBeforeMs: number | null;
  firstAfterMs: number | null;
  /** Between the two no write was acknowledged. */
  gapMs: number | null;
}

/** How long a client that follows the Sentinels could not write. */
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

/** Every time that is known, by its name in the history: `writeGap` for `writeGapMs`. */
export function toHistoryDurations(metrics: Record<string, number | null>): Record<string, number> {
  const times = Object.entries(metrics).flatMap(([name, ms]): [string, number][] =>
    ms !== null && name.endsWith("Ms") ? [[name.slice(0, -2), ms]] : [],
  );
  return Object.fromEntries(times);
}

export function roundToTenths(ms: number): number {
  return Math.round(ms * 10) / 10;
}
