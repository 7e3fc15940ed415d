import * as z from "zod";
import type { NodeId } from "../config/topology.ts";
import type { StateRecord } from "./cluster-store.ts";
import type { RecordedPromotionCandidate } from "./history-file.ts";
import { advise, vedette } from "../base/remedy.ts";

/** The result of a requested failover. Durations are in ms since the request. */
export interface RequestedFailoverResult {
  /** The node that the Sentinels promoted. */
  promoted: NodeId;
  /** The new config epoch. */
  epoch: number;
  /** The time of the failover request (Unix time in ms). */
  requestedAt: number;
  durationsMs: {
    /** Until a Sentinel accepted the request. */
    requested: number;
    /** Until the promotion. */
    promoted: number;
    /** Until the other Sentinels and replicas knew the new master. */
    propagated: number;
  };
}

/** The original value of a setting that a switchover has changed, or may change. */
export interface OriginalSettingValue {
  node: NodeId;
  name: string;
  previous: string;
  /** The values that the switchover may set. Any other value was set by another process, and is not replaced. */
  temporary: string[];
  /** True if the node's host did not answer when the value was to be restored. Only `restoreLeftoverSettings` retries. */
  isLeftover?: boolean;
}

/**
 * The state of a switchover, written to disk before each change, but never while writes are paused. A process that finds
 * it `running` while no operation holds the lease rolls it back or finishes it.
 */
export interface SwitchoverRecord {
  from: NodeId;
  to: NodeId;
  /** The config epoch before the switchover. */
  epoch: number | null;
  reason: string | null;
  /** The start time (Unix time in ms). */
  startedAt: number;
  state: "running" | "done" | "undone";
  /** The Sentinel that receives the failover request. It is recorded before writes are paused. */
  requestedSentinel: NodeId | null;
  /** True if that request is for a coordinated failover. */
  isCoordinated?: boolean;
  /** The settings that are not restored yet. A concluded switchover keeps only leftovers, which the next one inherits. */
  changed: OriginalSettingValue[];
  moved: MasterMoveMeasurements | null;
}

/** The measurements taken while the master role moved. */
export interface MasterMoveMeasurements extends RequestedFailoverResult {
  /**
   * True for a coordinated failover on Valkey 9, in which `durationsMs.requested` is 0. False if Vedette paused
   * writes itself.
   */
  coordinated: boolean;
  /** The replicas before the promotion. */
  candidates: RecordedPromotionCandidate[];
  /** How long writes were paused on the old master. */
  pausedMs: number;
  /** The old master's replication offset when writes stopped. */
  offset: number;
  /** Its replication offset when it was demoted. */
  demotionOffset: number | null;
  /**
   * 0 if no write was lost, or null if that could not be verified.
   *
   * 0 means that the new master had caught up, and that no write happened between the pause and the demotion.
   */
  lost: 0 | null;
  /**
   * `caughtUp` is the time from the pause until the replica had caught up. The others are measured from
   * `requestedAt`.
   *
   * In a coordinated failover, that is when the old master asked the candidate to take over.
   */
  durationsMs: { caughtUp: number } & RequestedFailoverResult["durationsMs"];
}

/**
 * The fields required to conclude a switchover. Only these are validated, so that an incomplete record can
 * still be used to restore settings.
 */
const requiredFieldsSchema = z.object({
  from: z.string(),
  to: z.string(),
  state: z.string(),
  changed: z.array(z.unknown()),
});

export const SWITCHOVER_RECORD: StateRecord<SwitchoverRecord> = {
  name: "plans/switchover",
  scope: "cluster",
  ifDamaged: {
    description: "the progress of a switchover",
    next: advise`delete that file, and run ${vedette`doctor`}, which reports the settings that an interrupted switchover has left`,
  },
  schema: z.custom<SwitchoverRecord>((value) => requiredFieldsSchema.safeParse(value).success),
};
