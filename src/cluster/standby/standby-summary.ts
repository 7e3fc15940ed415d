import prettyMs from "pretty-ms";
import { formatUtcTime } from "../../base/units.ts";
import { isSourceArchiving, PARKED_ADDRESS, type StandbyStatus } from "./standby-status.ts";
import type { RedisStatus, Snapshot } from "../snapshot.ts";

/** The state of a standby. */
export interface StandbyJson {
  /** The cluster whose archive the standby follows. */
  source: string;
  /** The standby has all writes before this time, by the source's clock. Null until it has loaded the source's data. */
  completeUntil: string | null;
  /** Whether the source is archiving. Null if unknown, for example because the backup store is unreachable. */
  sourceArchiving: boolean | null;
}

/** Returns the `standby` field of `vedette status --json`, which is null for an ordinary cluster. */
export function toStandbyJson({ standby, observedAt }: Snapshot): StandbyJson | null {
  if (standby === undefined) return null;
  const until = standby.progress?.completeUntil ?? null;
  return {
    source: standby.source,
    completeUntil: until === null ? null : new Date(until).toISOString(),
    sourceArchiving: isSourceArchiving(standby, observedAt),
  };
}

/**
 * Returns one line with a standby's source, its lag and whether the source is archiving, such as
 * `standby of shop, complete up to 2026-05-04 12:30:00 UTC (4s ago); the source is archiving`.
 */
export function summarizeStandby(standby: StandbyStatus, now: number): string {
  const until = standby.progress?.completeUntil ?? null;
  const lag =
    until === null
      ? "no data yet"
      : `complete up to ${formatUtcTime(until)} (${prettyMs(Math.max(1, Math.round((now - until) / 1000)) * 1000, { unitCount: 2 })} ago)`;
  const isArchiving = isSourceArchiving(standby, now);
  const source =
    isArchiving === null
      ? "it is unknown whether the source is archiving"
      : `the source is ${isArchiving ? "" : "not "}archiving`;
  return `standby of ${standby.source}, ${lag}; ${source}`;
}

/** Returns true for a standby's node that replicates from nothing, and keeps its data. */
export function isParked({ replicaOf }: RedisStatus): boolean {
  return replicaOf?.port === PARKED_ADDRESS.port;
}
