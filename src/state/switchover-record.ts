import * as z from "zod";
import type { NodeId } from "../config/topology.ts";
import type { StateRecord } from "./cluster-store.ts";
import type { RecordedPromotionCandidate } from "./history-file.ts";
import { advise, vedette } from "../base/remedy.ts";

/** The result of a requested failover. Durations are in ms since the request. */
export interface RequestedFailoverResult {
  promoted: NodeId;
  epoch: number;
  /** The time of the failover request (Unix time in ms). */
  requestedAt: number;
  durationsMs: { requested: number; promoted: number; propagated: number };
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
  /** True if the Sentinel ran a coordinated failover, and false if Vedette paused writes itself. */
  coordinated: boolean;
  candidates: RecordedPromotionCandidate[];
  /** How long writes were paused on the old master. */
  pausedMs: number;
  /**
   * The replication offset at which writes were paused. `demotionOffset` is the old master's offset at its
   * demotion. Both are in bytes.
   */
  offset: number;
  demotionOffset: number | null;
  /** 0 if the new master had caught up, and no write happened between the pause and the demotion; null if that could not be verified. */
  lost: 0 | null;
  /**
   * The phases in ms: until the candidate caught up, a Sentinel accepted the request, the candidate was
   * promoted, and the other nodes were notified. `caughtUp` is measured from the pause, the others from
   * `requestedAt`. In a coordinated failover, that is when the old master asked the candidate to take over.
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
